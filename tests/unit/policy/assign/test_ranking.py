"""The merge sort that ranks nodes by capacity."""

from clusterd.policy.assign.ranking import merge_sorted
from clusterd.policy.world.node import Node
from tests.unit.policy.assign.builders import a_node, names


def test_merge_sort_is_stable() -> None:
    nodes = [a_node(name) for name in ("b1", "a1", "b2", "a2", "b3")]

    assert names(merge_sorted(nodes, _by_letter)) == ["a1", "a2", "b1", "b2", "b3"]


def test_merge_sort_splits_off_smaller_half_first() -> None:
    """This determines which pairs are compared."""
    compared: list[str] = []

    def watch(first: Node, second: Node) -> int:
        compared.append(first.name + second.name)
        return 0

    merge_sorted([a_node(name) for name in "abc"], watch)

    assert compared == ["bc", "ab"]


def _by_letter(first: Node, second: Node) -> int:
    return ord(first.name[0]) - ord(second.name[0])
