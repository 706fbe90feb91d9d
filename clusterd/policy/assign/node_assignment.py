"""Giving a resource its node, and taking it back (PLC-39 to PLC-41)."""

from clusterd.policy.assign.nodes import assigned_nodes, avail_scored
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

_NOT_RUNNING = "7"
_CAPACITY_MAX = 2**31 - 1


def set_assigned_node(
    w: World,
    resource: Resource,
    node: Node | None,
    *,
    forced: bool,
    final: bool = True,
) -> bool:
    """Assign `resource` to `node` or, with None, to nothing.

    Unless `forced`, a node it may not use counts as None. Not `final`: being without a
    node does not stop it yet. Tell whether its nodes changed.
    """
    before = assigned_nodes(resource)
    if resource.is_collective:
        for child in resource.children:
            set_assigned_node(w, child, node, forced=forced, final=final)
    else:
        _set_primitive_node(w, resource, node, forced=forced, final=final)
    return assigned_nodes(resource) != before


def _set_primitive_node(
    _: World, resource: Resource, node: Node | None, *, forced: bool, final: bool
) -> None:
    """PLC-39, PLC-40."""
    if node is not None and not forced and not _usable(resource, node):
        node = None
        if final:
            resource.next_role = Role.STOPPED
    unassign(resource)
    resource.assigned = True
    if node is not None:
        resource.assigned_node = node
        resource.assigned_score = _entry_score(resource, node, forced=forced)
        node.assigned_count += 1
        _consume(node, resource, 1)
    elif final:
        resource.next_role = Role.STOPPED
        _block_starts(resource)


def unassign(resource: Resource) -> None:
    """Undo an assignment, children included (PLC-41)."""
    for child in resource.children:
        unassign(child)
    resource.assigned = False
    node = resource.assigned_node
    if node is None:
        return
    resource.assigned_node = None
    node.assigned_count -= 1
    _consume(node, resource, -1)


def _entry_score(resource: Resource, node: Node, *, forced: bool) -> int:
    """Return the score it is assigned with.

    Who is forced stays where it is: that node did not come from the table.
    """
    return node.score if forced else resource.table.scores.get(node, node.score)


def _usable(resource: Resource, node: Node) -> bool:
    """Tell whether it may be chosen: a guest may be, although not online yet."""
    scores = resource.table.scores
    if scores.get(node, node.score) < 0:
        return False
    return avail_scored(scores, node) or node.is_guest


def _consume(node: Node, resource: Resource, sign: int) -> None:
    """PLC-141: what the resource needs is no longer (or again) free."""
    for name, need in resource.utilization.items():
        if name in node.free:
            left = node.free[name] - sign * need
            node.free[name] = max(-_CAPACITY_MAX - 1, min(_CAPACITY_MAX, left))


def _block_starts(resource: Resource) -> None:
    """Adjust the actions that exist already, for a resource without a node (PLC-40)."""
    for action in resource.actions:
        if action.task == "stop":
            action.optional = False
        elif action.task == "start" or _keeps_running(action):
            action.runnable = False


def _keeps_running(action: Action) -> bool:
    """Tell whether it is a recurring action that expects a running resource."""
    return action.interval > 0 and action.meta.get("op_target_rc") != _NOT_RUNNING
