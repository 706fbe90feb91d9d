"""List attributes for users and agents: configured, committed and dampened."""

from collections.abc import Iterable, Iterator

from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.model.status import HoldKind
from clusterd.state.documents import AttributeDocument
from clusterd.state.replicated import Replicated

CONFIGURATION = "configuration"
"""The author shown for attributes that come from the configuration."""
STANDBY = "standby"
"""The attribute that Pacemaker's tools use for standby; here it reflects a hold."""


def attribute_documents(
    state: Replicated, dampened: Iterable[AttributeChange] = ()
) -> list[AttributeDocument]:
    """Return every attribute once, sorted by node, name and kind.

    A committed value overrides a configured one, and a dampened value that this node
    has not yet proposed overrides both. `value` None means deleted.
    """
    found: dict[tuple[str, str, str], AttributeDocument] = {}
    for each in (
        *_configured(state),
        *_in_standby(state),
        *_committed(state),
        *_dampened(dampened),
    ):
        found[each["node"], each["name"], each["kind"]] = each
    return [found[key] for key in sorted(found)]


def option_document(name: str, value: str) -> AttributeDocument:
    """Return a cluster option as a cluster attribute."""
    return {
        "node": "",
        "name": name,
        "kind": AttributeKind.CLUSTER.value,
        "value": value,
        "author": CONFIGURATION,
        "since_wall": None,
        "pending": False,
    }


def _configured(state: Replicated) -> Iterator[AttributeDocument]:
    version = state.versions[-1] if state.versions else None
    for settings in state.configuration.nodes:
        tables = (
            (AttributeKind.PERMANENT, settings.attributes),
            (AttributeKind.UTILIZATION, settings.utilization),
        )
        for kind, table in tables:
            for name, value in table.items():
                yield {
                    "node": settings.name,
                    "name": name,
                    "kind": kind.value,
                    "value": value,
                    "author": CONFIGURATION,
                    "since_wall": version.wall if version is not None else None,
                    "pending": False,
                }


def _in_standby(state: Replicated) -> Iterator[AttributeDocument]:
    for hold in state.status.holds:
        if hold.kind is HoldKind.STANDBY and hold.node is not None:
            kind = AttributeKind.PERMANENT
            if hold.until_reboot:
                kind = AttributeKind.TRANSIENT
            yield {
                "node": hold.node,
                "name": STANDBY,
                "kind": kind.value,
                "value": "on",
                "author": hold.author,
                "since_wall": hold.since_wall,
                "pending": False,
            }


def _committed(state: Replicated) -> Iterator[AttributeDocument]:
    for each in state.status.attributes:
        yield {
            "node": each.node,
            "name": each.name,
            "kind": each.kind.value,
            "value": each.value,
            "author": each.author,
            "since_wall": each.since_wall,
            "pending": False,
        }


def _dampened(dampened: Iterable[AttributeChange]) -> Iterator[AttributeDocument]:
    for each in dampened:
        yield {
            "node": each.node,
            "name": each.name,
            "kind": each.kind.value,
            "value": each.value,
            "author": "",
            "since_wall": None,
            "pending": True,
        }
