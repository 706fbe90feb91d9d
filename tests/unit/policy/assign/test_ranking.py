"""Sorting pair by pair."""

from clusterd.policy.assign.ranking import merge_sorted
from clusterd.policy.world.node import Node
from tests.unit.policy.assign.builders import a_node, names


def test_equal_ones_keep_their_order() -> None:
    """The specification's "stable sort"."""
    nodes = [a_node(name) for name in ("b1", "a1", "b2", "a2", "b3")]

    assert names(merge_sorted(nodes, _by_letter)) == ["a1", "a2", "b1", "b2", "b3"]


def test_the_first_half_is_the_smaller_one() -> None:
    """Which pairs are compared follows from it."""
    compared: list[str] = []

    def watch(first: Node, second: Node) -> int:
        compared.append(first.name + second.name)
        return 0

    merge_sorted([a_node(name) for name in "abc"], watch)

    assert compared == ["bc", "ab"]


def _by_letter(first: Node, second: Node) -> int:
    return ord(first.name[0]) - ord(second.name[0])
