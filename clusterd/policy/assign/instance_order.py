"""Decide the order in which clone instances and bundle containers are given nodes.

Scheduler rules: PLC-85.
"""

from functools import cmp_to_key

from clusterd.model.score import INFINITY
from clusterd.policy.assign.colocation_lists import has_influence, this_with, with_this
from clusterd.policy.assign.colocation_scores import (
    Merge,
    MergeMode,
    Scores,
    factor_of,
    merge_scores,
)
from clusterd.policy.assign.nodes import any_failed, current_of
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


def sort_instances(w: World, instances: list[Resource]) -> list[Resource]:
    """Return the instances in the order in which they are assigned (PLC-85)."""
    comparison = InstanceComparator(w)
    return sorted(instances, key=cmp_to_key(comparison.compare))


class InstanceComparator:
    """Compares instances. It caches colocation scores: use it for one sort only."""

    def __init__(self, w: World) -> None:
        self._w = w
        self._colocated: dict[Resource, int] = {}

    def compare(self, a: Resource, b: Resource) -> int:
        """Return a negative number if `a` comes first (PLC-85)."""
        if a.active and b.active and len(a.active) != len(b.active):
            return len(a.active) - len(b.active)
        node_a, node_b = current_of(a), current_of(b)
        fits_a, fits_b = _fits(a, node_a), _fits(b, node_b)
        if fits_a is not fits_b:
            return -1 if fits_a else 1
        if not fits_a:
            node_a = node_b = None
        if a.priority != b.priority:
            return b.priority - a.priority
        if node_a is None or node_b is None:
            return (node_a is None) - (node_b is None)
        return self._compare_active(a, node_a, b, node_b)

    def _compare_active(
        self, a: Resource, node_a: Node, b: Resource, node_b: Node
    ) -> int:
        """Compare two active instances (PLC-85.5 to PLC-85.10)."""
        if node_a.avail is not node_b.avail:
            return -1 if node_a.avail else 1
        table_a, table_b = (a.parent or a).table, (b.parent or b).table
        known_a, known_b = node_a in table_a.scores, node_b in table_b.scores
        if not known_a or not known_b:
            return known_b - known_a
        counts = table_a.count(node_a) - table_b.count(node_b)
        if counts:
            return counts
        failed = any_failed(a) - any_failed(b)
        if failed:
            return failed
        attraction = self._colocation(b, node_b) - self._colocation(a, node_a)
        return attraction or a.number - b.number

    def _colocation(self, instance: Resource, node: Node) -> int:
        """Return the instance's colocation score on its node (PLC-85.9)."""
        known = self._colocated.get(instance)
        if known is None:
            known = _colocation_score(self._w, instance, node)
            self._colocated[instance] = known
        return known


def _fits(instance: Resource, node: Node | None) -> bool:
    """Return whether the instance is inactive or allowed on its current node."""
    return node is None or instance.table.scores.get(node, -INFINITY) >= 0


def _colocation_score(w: World, instance: Resource, node: Node) -> int:
    scores: Scores = {node: node.score}
    merge = Merge(w=w, target=instance, mode=MergeMode.NONE)
    for c in this_with(instance):
        scores = merge_scores(merge, c.primary, scores, c, factor_of(c.score))
    merge = Merge(w=w, target=instance, mode=MergeMode.NONNEG)
    for c in with_this(instance):
        if has_influence(c, instance):
            scores = merge_scores(merge, c.dependent, scores, c, factor_of(c.score))
    return scores[node]
