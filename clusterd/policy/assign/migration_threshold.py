"""Failures that keep a resource away from a node (PLC-24, PLC-25)."""

from clusterd.model.score import INFINITY
from clusterd.policy.act.lookup import find_first
from clusterd.policy.history.failcount import fail_count
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.scores import add_node_score
from clusterd.policy.world.world import World


def threshold_reached(w: World, leaf: Resource, node: Node) -> bool:
    """Tell whether the resource failed too often there (PLC-24).

    Not if its failures are about to be cleaned up, or do not matter.
    """
    if leaf.failures_ignored or leaf.threshold == 0:
        return False
    launched = leaf.bundle is None
    failures = fail_count(w, leaf, node, effective=True, launched=launched)
    if failures <= 0 or leaf.threshold > failures:
        return False
    return find_first(leaf, f"{leaf.id}_clear_failcount_0", node) is None


def ban_where_failed(w: World, resource: Resource, node: Node) -> None:
    """Ban every leaf, or its anonymous clone, from a node it fails on (PLC-24)."""
    for leaf in resource.leaves():
        if threshold_reached(w, leaf, node):
            banned = leaf if leaf.unique else leaf.top_below_bundle
            add_node_score(w, banned, node, -INFINITY, f"{leaf.id} failed too often")
