"""Attributes as users and agents see them: those of the log, of the text, and news."""

from collections.abc import Iterable, Iterator

from clusterd.model.attribute import AttributeChange, AttributeKind
from clusterd.model.status import HoldKind
from clusterd.state.documents import AttributeDocument
from clusterd.state.replicated import Replicated

CONFIGURATION = "configuration"
"""The author of what stands in the configuration."""
STANDBY = "standby"
"""The attribute by which the field's tools keep a node empty; here it is a hold."""


def attribute_documents(
    state: Replicated, dampened: Iterable[AttributeChange] = ()
) -> list[AttributeDocument]:
    """Return every attribute once, by node, name and kind.

    What was set outweighs what is configured, and what this node was told last
    outweighs both. `value` None: deleted.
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
    """Return an option of the cluster as one of its attributes."""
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
