"""Report every element and attribute of a CIB that the import does not use.

The tables list what the converters use, so anything new or misspelled is reported by
default. The reader reports unknown elements; the converters report invalid values.
"""

from collections.abc import Collection, Iterator, Mapping

from clusterd.config.cib.convert_values import flag_of
from clusterd.config.cib.document import Element, line_of
from clusterd.config.cib.primitives import OBSOLETE_OP_META, OBSOLETE_RESOURCE_META
from clusterd.config.cib.resources import ENGINES
from clusterd.config.cib.unknown_elements import CHILDREN
from clusterd.config.import_report import ImportReport

_RESOURCES = ("primitive", "template", "group", "clone", "master", "bundle")
_BLOCKS = (
    "cluster_property_set",
    "instance_attributes",
    "meta_attributes",
    "utilization",
)
_COPIED_WHOLE = frozenset(
    {*_RESOURCES, *ENGINES, "op", "network", "duration", "date_spec"}
)
"""Elements whose attributes are all imported, whatever their names."""

USED: Mapping[str, str] = {
    # The version counters and the last writer describe the document, not the cluster.
    "cib": "validate-with crm_feature_set admin_epoch epoch num_updates have-quorum"
    " dc-uuid cib-last-written update-origin update-client update-user execution-date"
    " no-quorum-panic",
    **dict.fromkeys(_BLOCKS, "score"),
    "nvpair": "name value",
    "node": "uname type score",
    "rule": "boolean-op",
    "expression": "attribute operation value type value-source",
    "date_expression": "operation start end",
    "rsc_expression": "class provider type",
    "op_expression": "name interval",
    "port-mapping": "port internal-port range",
    "storage-mapping": "source-dir source-dir-root target-dir options",
    "rsc_location": "score resource-discovery",
    "rsc_colocation": "score node-attribute influence",
    "rsc_order": "kind symmetrical",
    "rsc_ticket": "ticket loss-policy",
    "resource_set": "sequential require-all symmetrical action role score kind"
    " ordering",
    "fencing-level": "index devices target target-pattern target-attribute"
    " target-value",
    "alert": "path",
    "recipient": "value",
}
"""The attributes that are used wherever the element stands, besides its id."""

_USED_WITHOUT_SETS: Mapping[str, str] = {
    "rsc_location": "rsc rsc-pattern",
    "rsc_colocation": "rsc with-rsc rsc-role with-rsc-role",
    "rsc_order": "first then first-action then-action require-all",
    "rsc_ticket": "rsc rsc-role",
}

_ONE_OF: Mapping[str, tuple[tuple[str, ...], ...]] = {
    "cib": (("configuration",), ("status",)),
    "configuration": tuple((each,) for each in CHILDREN["configuration"]),
    "clone": (("primitive", "group"),),
    "master": (("primitive", "group"),),
    "bundle": (("primitive",), ENGINES, ("network",)),
    "date_expression": (("duration",), ("date_spec",)),
    "rsc_location": (("lifetime",),),
}
"""For each parent, the groups of tags of which only the first child is read."""

_REMOTE_PORTS = ("remote-tls-port", "remote-clear-port")
_OBSOLETE = OBSOLETE_OP_META | OBSOLETE_RESOURCE_META
_UNUSED_BY_PACEMAKER = frozenset(
    {"description", "score", "score-attribute", "role", "node", "require-all"}
)
"""Attributes that Pacemaker also ignores in the places where the import does."""


def report_unused(root: Element, kept: Collection[str], report: ImportReport) -> None:
    """Report the unused parts. `kept` has the imported resources and used templates."""
    waiting = [root]
    while waiting:
        element = waiting.pop()
        if element.tag == "status":
            _report_status(element, report)
        elif element.tag == "acls":
            _report_acls(element, report)
        elif element.tag in _RESOURCES and element.get("id") not in kept:
            _report_resource(element, report)
        else:
            _report_attributes(element, report)
            waiting += reversed(list(_used_children(element, report)))


def _describe(element: Element) -> str:
    name = element.get("id")
    return f"`<{element.tag}>` `{name}`" if name else f"`<{element.tag}>`"


def _report_resource(element: Element, report: ImportReport) -> None:
    if element.tag == "template":
        report.ignored(line_of(element), f"unused template `{element.get('id')}`")
    else:
        text = f"{_describe(element)} and everything inside it"
        report.left_behind(line_of(element), text)


def _report_acls(section: Element, report: ImportReport) -> None:
    if len(section):
        text = "ACLs; clusterd manages access with its own users and roles"
        report.left_behind(line_of(section), text)


def _report_status(status: Element, report: ImportReport) -> None:
    if status.find("node_state") is not None:
        text = (
            "the status section is not imported: probes detect running resources, and"
            " fail counts and transient node attributes start empty"
        )
        report.changed(line_of(status), text)
    for each in status.iterfind("tickets/ticket_state"):
        if flag_of(each.get("granted")):
            name = each.get("id")
            text = (
                f"ticket `{name}` is granted; its resources stay stopped until booth or"
                f" `clusterctl ticket grant {name}` grants it again"
            )
            report.review(line_of(each), text)


def _report_attributes(element: Element, report: ImportReport) -> None:
    used = {"id", "id-ref", *_used_attributes(element)}
    for name in map(str, element.keys()):
        if name not in used:
            text = f"attribute `{name}` of {_describe(element)}"
            is_unused = name in _UNUSED_BY_PACEMAKER or name in _OBSOLETE
            (report.ignored if is_unused else report.left_behind)(
                line_of(element), text
            )


def _used_attributes(element: Element) -> Iterator[str]:
    tag = element.tag
    if _is_reference(element):
        yield "name" if tag == "nvpair" else ""
        return
    if tag == "primitive" and element.get("template"):
        yield "template"  # The others come from the template (INP-51).
    elif tag in _COPIED_WHOLE:
        names = map(str, element.keys())
        yield from (e for e in names if e not in _OBSOLETE and not e.startswith("{"))
    yield from USED.get(tag, "").split()
    if tag == "rsc_order" and element.get("kind") is None:
        yield "score"
    if tag == "cib":  # Remote administration is off.
        yield from (e for e in _REMOTE_PORTS if element.get(e) in ("0", "-1"))
    if tag in _USED_WITHOUT_SETS and element.find("resource_set") is None:
        yield from _USED_WITHOUT_SETS[tag].split()
    if tag == "rsc_location" and (_names_node(element) or element.find("rule") is None):
        yield from ("node", "role")
    parent = element.getparent()
    if tag == "rule" and parent is not None and parent.tag == "rsc_location":
        yield from ("score", "score-attribute", "role")


def _is_reference(element: Element) -> bool:
    can_refer = element.tag not in _RESOURCES and not element.tag.startswith("rsc_")
    return can_refer and element.get("id-ref") is not None


def _names_node(location: Element) -> bool:
    """Return whether a node with a score overrides the location's rules (INP-108)."""
    scored = (location, *location.iterchildren("resource_set"))
    has_score = any(each.get("score") is not None for each in scored)
    return location.get("node") is not None and has_score


def _used_children(parent: Element, report: ImportReport) -> Iterator[Element]:
    """Yield the children that are read, and report the known ones that are not."""
    seen: set[object] = set()
    for each in parent:
        if each.tag not in CHILDREN.get(parent.tag, ()):
            continue
        reason = _unused_reason(parent, each, seen)
        if reason is None:
            yield each
        else:
            report.ignored(line_of(each), f"{_describe(each)}: {reason}")


def _unused_reason(parent: Element, child: Element, seen: set[object]) -> str | None:
    """Return why a child is not read, or None. `seen` tracks its earlier siblings."""
    if _is_reference(parent):
        return "its parent is an `id-ref`"
    if child.tag == "nvpair":
        return _unused_pair_reason(parent, child, seen)
    if child.tag == "lifetime" and parent.tag != "rsc_location":
        return "only a location constraint can have a lifetime"
    if child.tag == "rule" and parent.tag == "rsc_location" and _names_node(parent):
        return "the constraint's `node` and `score` override its rule"
    for tags in _ONE_OF.get(parent.tag, ()):
        if child.tag in tags:
            if tags in seen:
                return f"`<{parent.tag}>` can have only one"
            seen.add(tags)
    return None


def _unused_pair_reason(block: Element, pair: Element, seen: set[object]) -> str | None:
    name = pair.get("name")
    if name is None:  # It has the name of its `id-ref`, or the reader has warned.
        return None
    if pair.get("value") is None and not _is_reference(pair):
        return f"`{name}` has no value"
    if name in seen:
        return f"`{name}` is already set in the same attribute set"
    seen.add(name)
    is_obsolete = block.tag == "meta_attributes" and name in _OBSOLETE
    return f"`{name}` is obsolete" if is_obsolete else None
