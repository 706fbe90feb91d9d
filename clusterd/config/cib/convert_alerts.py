"""Convert a CIB's `<alerts>` to resources of the agent `clusterd:Alert`."""

import re
import shlex
from collections.abc import Iterator
from dataclasses import replace

from clusterd.config.cib.blocks import read_blocks
from clusterd.config.cib.convert_blocks import merge_blocks
from clusterd.config.cib.convert_values import flag_of
from clusterd.config.cib.document import Document, Element, line_of
from clusterd.config.import_report import ImportReport
from clusterd.config.values import is_name
from clusterd.model.agent import ALERT
from clusterd.model.cib import Expression
from clusterd.model.configuration import Configuration
from clusterd.model.constraint import RuledLocation
from clusterd.model.names import ConstraintName, ResourceName
from clusterd.model.resource import Meta, OperationSpec, Primitive, Role

_EVENTS = {
    "select_nodes": "node-lost node-online",
    "select_fencing": "fenced fencing-failed",
    "select_resources": "started stopped promoted demoted migrated reloaded failed",
}
"""The event kinds of each filter; an alert without `<select>` gets all of them."""

_OPERATIONS = (
    OperationSpec(name="start", timeout=20.0),
    OperationSpec(name="stop", timeout=20.0),
    OperationSpec(name="monitor", interval=30.0, timeout=20.0),
)
_VARIABLE = re.compile(r"[A-Za-z_][A-Za-z0-9_]*")


def add_alerts(
    configuration: Configuration, document: Document, report: ImportReport
) -> Configuration:
    """Add one resource for each recipient, and for each alert that has none."""
    section = document.root.find("configuration/alerts")
    if section is None:
        return configuration
    taken = {each.get("id") for each in document.root.iter()}
    made = []
    for alert in section.iterchildren("alert"):
        recipients: list[Element | None] = [*alert.iterchildren("recipient")]
        for recipient in recipients or [None]:
            found = _resource(document, alert, recipient, report)
            if found is not None and configuration.top_of(found.name) is None:
                made.append(found)
            elif found is not None:
                text = f"alert `{found.name}`: a resource has the same id"
                report.left_behind(line_of(alert), text)
    # An opt-in cluster runs nothing without a constraint.
    locations = () if configuration.properties.symmetric else made
    return replace(
        configuration,
        resources=(*configuration.resources, *made),
        constraints=(
            *(_anywhere(each.name, taken) for each in locations),
            *configuration.constraints,
        ),
    )


def _anywhere(name: ResourceName, taken: set[str | None]) -> RuledLocation:
    own = f"{name}-anywhere"
    while own in taken:
        own += "_"
    return RuledLocation(
        name=ConstraintName(own),
        resource=name,
        when=Expression(attribute="#uname", operation="defined"),
        score=0,
    )


def _resource(
    document: Document, alert: Element, recipient: Element | None, report: ImportReport
) -> Primitive | None:
    owners = [alert] if recipient is None else [alert, recipient]
    name, path = owners[-1].get("id", ""), alert.get("path", "")
    line = line_of(owners[-1])
    events = " ".join(_events(alert, report))
    # `env` would take a path with `=` for a variable.
    if not is_name(name) or not path.startswith("/") or "=" in path or not events:
        text = (
            f"alert `{name}`: it needs a valid id, an absolute script path and at"
            " least one supported event type"
        )
        report.left_behind(line, text)
        return None
    variables = _values(document, owners, "instance_attributes", report)
    for each in [each for each in variables if not _VARIABLE.fullmatch(each)]:
        report.left_behind(line, f"`{each}` of alert `{name}`: invalid variable name")
        del variables[each]
    if recipient is not None:
        variables["CRM_alert_recipient"] = recipient.get("value", "")
    meta = _values(document, owners, "meta_attributes", report)
    is_enabled = flag_of(meta.pop("enabled", None)) is not False
    for each in meta:
        text = f"`{each}` of alert `{name}`: `{ALERT}` has no such setting"
        report.left_behind(line, text)
    text = (
        f"alert `{name}` was converted to a `{ALERT}` resource; `{path}` runs as root"
    )
    report.review(
        line, f"{text} on one node (Pacemaker runs it as hacluster on every node)"
    )
    words = ["env", *(f"{key}={value}" for key, value in variables.items()), path]
    return Primitive(
        name=ResourceName(name),
        agent=ALERT,
        params={"command": shlex.join(words), "events": events},
        operations=_OPERATIONS,
        # Resource defaults do not apply to Pacemaker's alerts.
        meta=Meta(
            target_role=Role.STARTED if is_enabled else Role.STOPPED, is_managed=True
        ),
    )


def _events(alert: Element, report: ImportReport) -> Iterator[str]:
    if alert.find("select") is None:
        yield from _EVENTS.values()
    yield from (kinds for tag, kinds in _EVENTS.items() if alert.findall(f"*/{tag}"))
    for each in alert.iterfind("select/select_attributes"):
        text = f"alert `{alert.get('id')}`: node attribute changes are not reported"
        report.left_behind(line_of(each), text)


def _values(
    document: Document, owners: list[Element], tag: str, report: ImportReport
) -> dict[str, str]:
    """Return the unconditional values; a recipient's override its alert's."""
    values: dict[str, str] = {}
    for owner in owners:
        blocks = read_blocks(document, owner, tag)
        values |= merge_blocks([e for e in blocks if not e.rules], report).plain
        for each in blocks:
            if each.rules:
                report.left_behind(each.line, f"`{each.id}`: alerts cannot have rules")
    return values
