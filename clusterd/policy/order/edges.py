"""Add an ordering edge between two actions.

Scheduler rules: ORD-25..27.
"""

from clusterd.policy.world.action import Action, Edge
from clusterd.policy.world.world import World


def add_edge(
    w: World, first: Action, then: Action, flags: int, origin: str = ""
) -> bool:
    """Add an edge and return whether it is new.

    It is dropped if it has no flags (ORD-25), or if an existing edge between the two
    actions shares any flag with it (ORD-26).
    """
    if not flags or _is_known(first, then, flags):
        return False
    edge = Edge(first, then, flags, origin=origin if w.trail else "")
    first.after.append(edge)
    then.before.append(edge)
    return True


def _is_known(first: Action, then: Action, flags: int) -> bool:
    """Search the shorter edge list for a duplicate; collectives have long ones."""
    if len(first.after) <= len(then.before):
        return any(edge.then is then and edge.flags & flags for edge in first.after)
    return any(edge.first is first and edge.flags & flags for edge in then.before)
