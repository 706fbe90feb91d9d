"""Where a resource is and where it shall be (OVR-11, PLC-38)."""

from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


def current_node(_: World, resource: Resource) -> Node | None:
    """Return the node that counts as the current one of several (PLC-38)."""
    return current_of(resource)


def current_of(resource: Resource) -> Node | None:
    """PLC-38, for callers without a world."""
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
    """Return the nodes it shall be on: of a collective, the union over its leaves."""
    if not resource.is_collective:
        return [] if resource.assigned_node is None else [resource.assigned_node]
    nodes: dict[Node, None] = {}
    for leaf in resource.leaves():
        if leaf.assigned_node is not None:
            nodes[leaf.assigned_node] = None
    return list(nodes)


def single_assigned(resource: Resource) -> Node | None:
    """Return the node it shall be on, if that is exactly one."""
    nodes = assigned_nodes(resource)
    return nodes[0] if len(nodes) == 1 else None


def assigned_score(resource: Resource) -> int:
    """Return the score of the entry it was assigned with (OVR-21), 0 without a node."""
    for leaf in resource.leaves():
        if leaf.assigned_node is not None:
            return leaf.assigned_score
    return 0


def any_blocked(resource: Resource) -> bool:
    """Tell whether it or anything below it is blocked."""
    return any(each.blocked for each in resource.subtree())


def any_failed(resource: Resource) -> bool:
    """Tell whether it or anything below it is marked failed."""
    return any(each.failed for each in resource.subtree())


def any_avail(scores: dict[Node, int]) -> bool:
    """PLC-13 for plain scores."""
    return any(score >= 0 and node.avail for node, score in scores.items())


def avail_scored(scores: dict[Node, int], node: Node) -> bool:
    """PLC-11: `node` is available and its entry is not negative."""
    score = scores.get(node)
    return score is not None and score >= 0 and node.avail
