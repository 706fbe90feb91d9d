"""Compare the sides of a RabbitMQ cluster that have run apart. This module does no I/O.

With Mnesia, a node that joins running nodes takes their metadata, and then deletes the
files of each queue that the metadata does not place on it.
"""

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Mapping, Sequence
    from typing import Any


class Queue:
    """A durable queue, named as `orders in /`, and the nodes with its replicas.

    A classic queue has one such node, also if it `is_mirrored`.
    """

    def __init__(
        self, name: str, nodes: "Iterable[str]", *, is_mirrored: bool = False
    ) -> None:
        self.name = name
        self.nodes = frozenset(nodes)
        self.is_mirrored = is_mirrored


class Side:
    """One node's view of its cluster; `running` is empty if it is paused or stopped."""

    def __init__(
        self,
        running: "Sequence[str]",
        members: "Sequence[str]",
        queues: "Sequence[Queue]" = (),
        *,
        pauses_minority: bool = False,
    ) -> None:
        self.running = running
        self.members = members
        self.queues = queues
        self.pauses_minority = pauses_minority


def parse_side(text: str) -> Side:
    """Parse the JSON of `expressions.SIDE`. Raises ValueError."""
    import json  # noqa: PLC0415  # 5 ms; only for a running node.

    fields = json.loads(text)
    return Side(
        fields["running"],
        fields["members"],
        queues_of(fields["queues"]),
        pauses_minority=fields["pauses_minority"],
    )


def queues_of(described: "Iterable[Mapping[str, Any]]") -> list[Queue]:
    """Return the queues that an expression has described."""
    return [Queue(**each) for each in described]


def dropped_queues(own: "Iterable[Queue]", other: Side) -> list[str]:
    """Name the queues whose confirmed messages would be lost by joining `other`.

    A queue that could confirm nothing without that side is not among them. If the side
    lacks it, a client has deleted it there.
    """
    known = {each.name: each.nodes for each in other.queues}
    has_paused_us = other.pauses_minority and _is_majority(other.running, other.members)
    return sorted(
        each.name
        for each in own
        if known.get(each.name) != each.nodes
        and _is_majority(each.nodes - set(other.running), each.nodes)
        # Its mirror on that side has taken over, with all that was confirmed.
        and not (each.is_mirrored and has_paused_us)
    )


def must_give_way(own: Side, other: Side, names: "Sequence[str]") -> bool:
    """Return whether the side `own` is the one to restart and join `other`.

    The smaller side does; in a tie, the one without the earliest of `names`. A single
    node also does if the other side cannot, because that would lose a queue.
    """

    def rank(side: Side) -> tuple[int, list[bool]]:
        return len(side.running), [each in side.running for each in names]

    if len(own.running) == 1 and dropped_queues(other.queues, own):
        return True
    return rank(other) > rank(own)


def queues_needing(node: str, side: Side) -> list[str]:
    """Name the queues that cannot work without the data of `node`."""
    others = set(side.running) - {node}
    return sorted(
        each.name
        for each in side.queues
        if node in each.nodes and not _is_majority(each.nodes & others, each.nodes)
    )


def name_some(names: "Sequence[str]") -> str:
    """List the first three names, and count the others."""
    more = f" and {len(names) - 3} more" if len(names) > 3 else ""
    return ", ".join(names[:3]) + more


def _is_majority(some: "Collection[str]", everyone: "Collection[str]") -> bool:
    return 2 * len(some) > len(everyone)
