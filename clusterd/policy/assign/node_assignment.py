"""Set or undo a resource's assigned node, and track node capacity.

Scheduler rules: PLC-39..41.
"""

from clusterd.policy.assign.nodes import assigned_nodes, avail_scored
from clusterd.policy.world.enums import Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

_NOT_RUNNING = "7"
_CAPACITY_MAX = 2**31 - 1


def set_assigned_node(
    w: World, resource: Resource, node: Node | None, *, forced: bool, final: bool = True
) -> bool:
    """Assign `resource` to `node`, or to no node; return whether that is a change.

    Unless `forced`, a node that it cannot use counts as None. Unless `final`, a
    resource without a node is not yet stopped.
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
    if node is not None and not forced and not _usable(resource, node):
        node = None
        if final:
            resource.next_role = Role.STOPPED
    unassign(resource)
    resource.assigned = True
    if node is not None:
        resource.assigned_node = node
        own = resource.table.scores.get(node, node.score)
        resource.assigned_score = node.score if forced else own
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


def _usable(resource: Resource, node: Node) -> bool:
    """Return whether the node can be chosen; a guest need not be online yet."""
    scores = resource.table.scores
    if scores.get(node, node.score) < 0:
        return False
    return avail_scored(scores, node) or node.is_guest


def _consume(node: Node, resource: Resource, sign: int) -> None:
    """Take (`sign` 1) or return (-1) the resource's utilization (PLC-141)."""
    for name, need in resource.utilization.items():
        if name in node.free:
            left = node.free[name] - sign * need
            node.free[name] = max(-_CAPACITY_MAX - 1, min(_CAPACITY_MAX, left))


def _block_starts(resource: Resource) -> None:
    """Require existing stops and block starts and monitors (PLC-40)."""
    for action in resource.actions:
        if action.task == "stop":
            action.optional = False
        elif action.task == "start" or (
            action.interval > 0 and action.meta.get("op_target_rc") != _NOT_RUNNING
        ):
            action.runnable = False
