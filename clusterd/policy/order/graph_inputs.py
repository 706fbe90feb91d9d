"""Select the predecessors that each action waits for in the transition graph.

The graph calls these ordering edges the action's inputs.

Scheduler rules: ORD-80..83.
"""

from clusterd.policy.output.eligible import eligible
from clusterd.policy.world.action import Action, Edge
from clusterd.policy.world.order_flags import (
    ANTI_SAME_NODE,
    GRAPH_FIRST,
    GRAPH_THEN,
    GUEST_OK,
    LOAD_SAME_NODE,
    MIG_CHAIN,
    MIN_RUNNABLE,
    ORDERED,
    UNLESS_MIGRATING,
)
from clusterd.policy.world.world import World

_ORDER_ONLY = ORDERED | GRAPH_FIRST | GRAPH_THEN


def inputs(_: World, action: Action) -> list[Edge]:
    """Return the edges that an action waits for, by action number (ORD-82, ORD-83)."""
    _merge(action)
    return [edge for edge in action.before if _is_input(edge)]


def disable_invalid(w: World) -> None:
    """Disable edges that can never be satisfied (ORD-80)."""
    for action in reversed(w.actions):
        for edge in reversed(action.before):
            if _is_inside_out(edge) or _closes_loop(w, edge):
                edge.flags = 0


def _merge(action: Action) -> None:
    """Merge the edges that have the same `first` action, and sort them (ORD-82)."""
    merged: dict[Action, Edge] = {}
    for edge in reversed(action.before):
        kept = merged.setdefault(edge.first, edge)
        if kept is not edge:
            kept.flags |= edge.flags
            edge.flags = 0
    action.before = sorted(merged.values(), key=lambda edge: edge.first.number)


def _is_input(edge: Edge) -> bool:
    """Return whether the edge is an input; a node mismatch disables it (ORD-83)."""
    if _needs_no_wait(edge):
        return False
    first = edge.first
    if edge.flags == LOAD_SAME_NODE:
        return _keep_or_disable(edge, keep=_is_load_input(edge))
    if edge.flags == ANTI_SAME_NODE:
        return _keep_or_disable(edge, keep=_is_anti_input(edge))
    if _is_manual_stop(edge):
        return False
    return first.required or first.always_in_graph or first.in_graph or eligible(first)


def _needs_no_wait(edge: Edge) -> bool:
    """Return whether the flags say that nothing has to be waited for."""
    first, flags = edge.first, edge.flags
    if not flags:
        return True
    if not first.runnable and (
        not flags & ~_ORDER_ONLY or flags & (MIN_RUNNABLE | MIG_CHAIN)
    ):
        return True
    if not first.migratable:
        return False
    return bool(flags & UNLESS_MIGRATING) or (
        flags == ORDERED and first.key.endswith("_stop_0")
    )


def _keep_or_disable(edge: Edge, *, keep: bool) -> bool:
    if not keep:
        edge.flags = 0
    return keep


def _is_load_input(edge: Edge) -> bool:
    first, then = edge.first, edge.then
    if then.task == "migrate_to" and then.resource is not None:
        return first.node is then.resource.assigned_node
    return first.node is then.node and first.required


def _is_anti_input(edge: Edge) -> bool:
    first, then = edge.first, edge.then
    apart = (
        first.node is not None and then.node is not None and first.node is not then.node
    )
    return first.required and not apart


def _is_manual_stop(edge: Edge) -> bool:
    """Return whether a clone would wait for a failed, unmanaged resource to stop."""
    leading, following = edge.first.resource, edge.then.resource
    return (
        leading is not None
        and following is not None
        and leading is not following
        and edge.first.task == "stop"
        and leading.failed
        and not leading.managed
        and following.is_clone
    )


def _is_inside_out(edge: Edge) -> bool:
    """Return whether a launcher would wait for an action inside its own guest."""
    node, launcher = edge.first.node, edge.then.resource
    return (
        not edge.flags & GUEST_OK
        and edge.first.resource is not None
        and node is not None
        and node.connection is not None
        and launcher is not None
        and node.connection.launcher is launcher
    )


def _closes_loop(w: World, edge: Edge) -> bool:
    """Return whether a migration's wait for capacity would form a cycle."""
    if edge.flags != LOAD_SAME_NODE or edge.then.task != "migrate_to":
        return False
    if not _would_be_input(edge):
        return False
    w.visit_mark += 1
    return _waits_for(w, edge.first, edge.then)


def _waits_for(w: World, action: Action, wanted: Action) -> bool:
    """Return whether `action` transitively waits for `wanted`."""
    if action is wanted:
        return True
    if action.visited == w.visit_mark or not eligible(action):
        return False
    action.visited = w.visit_mark
    for edge in reversed(action.before):
        if _would_be_input(edge) and _waits_for(w, edge.first, wanted):
            return True
    return False


def _would_be_input(edge: Edge) -> bool:
    """Like `_is_input`, but without disabling the edge."""
    flags = edge.flags
    result = _is_input(edge)
    edge.flags = flags
    return result
