"""Ban resources from nodes where they reached `migration-threshold`.

Scheduler rules: PLC-24.
"""

from clusterd.model.score import INFINITY
from clusterd.policy.act.lookup import find_first
from clusterd.policy.history.failcount import fail_count
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.score_label import Label
from clusterd.policy.world.scores import add_node_score
from clusterd.policy.world.world import World


def threshold_reached(w: World, leaf: Resource, node: Node) -> bool:
    """Return whether the fail count has reached `migration-threshold` (PLC-24).

    It has not if failures are ignored or the count is about to be cleared.
    """
    if leaf.failures_ignored or leaf.threshold == 0:
        return False
    launched = leaf.bundle is None
    failures = fail_count(w, leaf, node, effective=True, launched=launched)
    if failures <= 0 or leaf.threshold > failures:
        return False
    return find_first(leaf, f"{leaf.id}_clear_failcount_0", node) is None


def ban_where_failed(w: World, resource: Resource, node: Node) -> None:
    """Ban each primitive at its threshold, or its anonymous clone, from the node."""
    for leaf in resource.leaves():
        if threshold_reached(w, leaf, node):
            banned = leaf if leaf.unique else leaf.top_below_bundle
            why = Label(f"{leaf.id} failed too often", "PLC-24")
            add_node_score(w, banned, node, -INFINITY, why)
