"""Rank nodes by score, free capacity, load and name.

Comparing free capacity is not transitive, so the result depends on the input order and
on which pairs are compared. To match Pacemaker, this module reproduces the iteration
order of GLib's hash table (OUT-62) and uses its own merge sort.

Scheduler rules: PLC-33, PLC-142.
"""

from collections.abc import Callable, Iterable, Sequence

from clusterd.model.score import INFINITY
from clusterd.policy.world.node import Node
from clusterd.policy.world.world import World

_PRIMES = (1, 2, 3, 7, 13, 31, 61, 127, 251, 509, 1021, 2039, 4093, 8191, 16381, 32749)
"""The largest prime below each power of two."""
_SMALLEST = 3
"""The smallest table has 2**_SMALLEST slots."""
_FIRST_HASH = 2
"""Lower hash values are reserved for marking free slots."""
Compare = Callable[[Node, Node], int]


def ranked(
    w: World, scores: dict[Node, int], preferred: Node | None = None
) -> list[Node]:
    """Return the nodes of a table, the best first (PLC-33)."""
    strategy = w.options.placement_strategy
    if strategy == "balanced":
        return _by_capacity(scores, preferred)
    if strategy == "minimal":
        return sorted(scores, key=lambda node: (-effective(scores, node), node.name))
    return sorted(
        scores,
        key=lambda node: (
            -effective(scores, node),
            node.assigned_count,
            node is not preferred,
            node.name,
        ),
    )


def _by_capacity(scores: dict[Node, int], preferred: Node | None) -> list[Node]:
    """Rank for the `balanced` strategy: by score, then by free capacity.

    The sort starts from reverse hash table order, as Pacemaker's does.
    """

    def compare(first: Node, second: Node) -> int:
        mine, others = effective(scores, first), effective(scores, second)
        if mine != others:
            return -1 if mine > others else 1
        tally = compare_capacity(first, second)
        if tally:
            return -tally
        key = (first.assigned_count, first is not preferred, first.name)
        other = (second.assigned_count, second is not preferred, second.name)
        return -1 if key < other else int(key > other)

    return merge_sorted(hash_order(scores)[::-1], compare)


def merge_sorted(nodes: Sequence[Node], compare: Compare) -> list[Node]:
    """Sort `nodes` with a stable merge sort whose first half is the smaller one."""
    if len(nodes) < 2:
        return list(nodes)
    middle = len(nodes) // 2
    first = merge_sorted(nodes[:middle], compare)
    second = merge_sorted(nodes[middle:], compare)
    merged: list[Node] = []
    i = j = 0
    while i < len(first) and j < len(second):
        if compare(first[i], second[j]) <= 0:
            merged.append(first[i])
            i += 1
        else:
            merged.append(second[j])
            j += 1
    return merged + first[i:] + second[j:]


def hash_order(nodes: Iterable[Node]) -> list[Node]:
    """Return `nodes` in the iteration order of a GLib hash table keyed by id."""
    power = _SMALLEST
    slots: list[Node | None] = [None] * (1 << power)
    for count, node in enumerate(nodes, 1):
        _place(slots, power, node)
        if len(slots) <= count + count // 16:
            power = max(_SMALLEST, int(count * 1.333).bit_length())
            old, slots = slots, [None] * (1 << power)
            for each in filter(None, old):
                _place(slots, power, each)
    return [node for node in slots if node is not None]


def _place(slots: list[Node | None], power: int, node: Node) -> None:
    """Put the node into the first free slot of its probe sequence."""
    index = _hash(node.id) * 11 % 2**32 % _PRIMES[power]
    step = 0
    while slots[index] is not None:
        step += 1
        index = (index + step) % len(slots)
    slots[index] = node


def _hash(text: str) -> int:
    value = 0
    for byte in text.encode():
        value = (31 * value + byte - (256 if byte > 127 else 0)) % 2**32
    return max(value, _FIRST_HASH)


def tied(scores: dict[Node, int], nodes: Sequence[Node]) -> bool:
    """Return whether some nodes have equal scores, so that their load decides."""
    return len({effective(scores, node) for node in nodes}) < len(nodes)


def effective(scores: dict[Node, int], node: Node) -> int:
    """Return the node's score, or -INFINITY if it is unavailable (PLC-33.1)."""
    return scores[node] if node.avail else -INFINITY


def compare_capacity(first: Node, second: Node) -> int:
    """Count the attributes in which `first` has more free, minus less (PLC-142)."""
    tally = 0
    names: Iterable[str] = dict.fromkeys((*first.free, *second.free))
    for name in names:
        mine, others = first.free.get(name, 0), second.free.get(name, 0)
        tally += (mine > others) - (mine < others)
    return tally
