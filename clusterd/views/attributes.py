"""List node and cluster attributes, including values still delayed by dampening."""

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
    found = {
        (each["node"], each["name"], each["kind"]): each
        for each in _in_precedence_order(state, dampened)
    }
    return [found[key] for key in sorted(found)]


def option_document(name: str, value: str) -> AttributeDocument:
    """Return a cluster option as a cluster attribute."""
    return _document("", name, AttributeKind.CLUSTER, value, CONFIGURATION)


def _document(
    node: str,
    name: str,
    kind: AttributeKind,
    value: str | None,
    author: str = "",
    since_wall: float | None = None,
) -> AttributeDocument:
    return {
        "node": node,
        "name": name,
        "kind": kind.value,
        "value": value,
        "author": author,
        "since_wall": since_wall,
        "pending": False,
    }


def _in_precedence_order(
    state: Replicated, dampened: Iterable[AttributeChange]
) -> Iterator[AttributeDocument]:
    wall = state.versions[-1].wall if state.versions else None
    for node in state.configuration.nodes:
        for kind, table in (
            (AttributeKind.PERMANENT, node.attributes),
            (AttributeKind.UTILIZATION, node.utilization),
        ):
            for name, value in table.items():
                yield _document(node.name, name, kind, value, CONFIGURATION, wall)
    for hold in state.status.holds:
        if hold.kind is HoldKind.STANDBY and hold.node is not None:
            kind = AttributeKind.PERMANENT
            if hold.until_reboot:
                kind = AttributeKind.TRANSIENT
            yield _document(
                hold.node, STANDBY, kind, "on", hold.author, hold.since_wall
            )
    for each in state.status.attributes:
        yield _document(
            each.node, each.name, each.kind, each.value, each.author, each.since_wall
        )
    for change in dampened:
        document = _document(change.node, change.name, change.kind, change.value)
        yield {**document, "pending": True}
