"""Look up the nodes a resource runs on now and those the scheduler chose for it.

Scheduler rules: OVR-11, PLC-38.
"""

from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource


def current_of(resource: Resource) -> Node | None:
    """Return the current node, choosing one if it is active on several (PLC-38)."""
    if not resource.active:
        return None
    if resource.partial_target is not None and resource.partial_source is not None:
        return resource.partial_source
    if not resource.needs_fencing:
        for node in resource.active:
            if node.online and not node.unclean:
                return node
    return resource.active[0]


def active_counts(resource: Resource) -> tuple[int, int]:
    """Return the number of active nodes, and how many of them are online and clean."""
    clean = sum(1 for node in resource.active if node.online and not node.unclean)
    return len(resource.active), clean


def assigned_nodes(resource: Resource) -> list[Node]:
    """Return the assigned nodes; for a collective, those of all its primitives."""
    if not resource.is_collective:
        return [] if resource.assigned_node is None else [resource.assigned_node]
    nodes: dict[Node, None] = {}
    for leaf in resource.leaves():
        if leaf.assigned_node is not None:
            nodes[leaf.assigned_node] = None
    return list(nodes)


def single_assigned(resource: Resource) -> Node | None:
    """Return the assigned node if there is exactly one."""
    nodes = assigned_nodes(resource)
    return nodes[0] if len(nodes) == 1 else None


def assigned_score(resource: Resource) -> int:
    """Return its score on the assigned node, or 0 without a node (OVR-21)."""
    for leaf in resource.leaves():
        if leaf.assigned_node is not None:
            return leaf.assigned_score
    return 0


def any_blocked(resource: Resource) -> bool:
    """Return whether it or anything below it is blocked."""
    return any(each.blocked for each in resource.subtree())


def any_failed(resource: Resource) -> bool:
    """Return whether it or anything below it is marked failed."""
    return any(each.failed for each in resource.subtree())


def any_avail(scores: dict[Node, int]) -> bool:
    """Return whether some node is available with a non-negative score (PLC-13)."""
    return any(score >= 0 and node.avail for node, score in scores.items())


def avail_scored(scores: dict[Node, int], node: Node) -> bool:
    """PLC-11: `node` is available and its entry is not negative."""
    score = scores.get(node)
    return score is not None and score >= 0 and node.avail
