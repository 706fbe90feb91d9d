"""Create the implicit orderings and colocations of every resource.

Scheduler rules: ORD-10, ORD-78.
"""

from clusterd.policy.act.actions import named_pseudo
from clusterd.policy.act.fence import fence_op
from clusterd.policy.order.bundle import order_bundle
from clusterd.policy.order.clone import order_clone
from clusterd.policy.order.group import order_group
from clusterd.policy.order.keys import task_key
from clusterd.policy.order.launcher import ban_remote_nodes, order_with_launcher
from clusterd.policy.order.orderings import order, order_resources
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Kind, Requires, Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.order_flags import (
    CANCELS_FIRST,
    FIRST_BLOCKS_THEN,
    FIRST_FORCES_THEN,
    LOAD_SAME_NODE,
    ORDERED,
    PROMOTED_THEN_FORCES_FIRST,
    SAME_NODE_ONLY,
    STOP_BETWEEN,
    UNFENCE_SAME_NODE,
)
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


def internal_constraints(w: World) -> None:
    """Add the implicit constraints of all resources, in list order (PLC-14.7)."""
    for resource in w.resources:
        constrain(w, resource)


def constrain(w: World, resource: Resource) -> None:
    """Queue the internal orderings and colocations of one resource and its parts."""
    match resource.kind:
        case Kind.PRIMITIVE:
            _constrain_primitive(w, resource)
        case Kind.GROUP:
            order_group(w, resource, constrain)
        case Kind.CLONE:
            order_clone(w, resource, constrain)
        case Kind.BUNDLE:
            order_bundle(w, resource, constrain)


def _constrain_primitive(w: World, resource: Resource) -> None:
    """Add a managed primitive's implicit constraints (ORD-10)."""
    if not resource.managed:
        return
    _order_roles(w, resource)
    if resource.requires is Requires.UNFENCING and not resource.fence_device:
        _order_unfencing(w, resource)
    order_load(w, resource)
    ban_remote_nodes(w, resource)
    if resource.launcher is not None:
        order_with_launcher(w, resource, resource.launcher)


def _order_roles(w: World, resource: Resource) -> None:
    restart = ORDERED | FIRST_FORCES_THEN | STOP_BETWEEN
    order_resources(w, resource, "stop", resource, "start", restart, "ORD-10.1")
    if resource.top_below_bundle.promotable or resource.role > Role.UNPROMOTED:
        flags = PROMOTED_THEN_FORCES_FIRST
        order_resources(w, resource, "demote", resource, "stop", flags, "ORD-10.2")
        flags = FIRST_BLOCKS_THEN
        order_resources(w, resource, "start", resource, "promote", flags, "ORD-10.2")
    flags = SAME_NODE_ONLY | CANCELS_FIRST
    order_resources(w, resource, "lrm_delete", resource, "monitor", flags, "ORD-10.3")


def _order_unfencing(w: World, resource: Resource) -> None:
    """ACT-98: a node is unfenced between a stop and a start there."""
    stop, start = task_key(resource, "stop"), task_key(resource, "start")
    before, after = ORDERED | SAME_NODE_ONLY, UNFENCE_SAME_NODE | SAME_NODE_ONLY
    for node in w.nodes:
        if node in resource.table.scores:
            unfence = fence_op(w, node, "on", optional=True, reason="")
            order(w, resource, None, stop, None, unfence, "", before, "ACT-98")
            order(w, None, unfence, "", resource, None, start, after, "ACT-98")


def order_load(w: World, resource: Resource) -> None:
    """With a placement strategy, free capacity before it is used (ORD-78)."""
    if w.options.placement_strategy == "default" or not resource.utilization:
        return
    stop = task_key(resource, "stop")
    for node in resource.active:
        stopped = _load_stopped(w, node)
        order(w, resource, None, stop, None, stopped, "", LOAD_SAME_NODE, "ORD-78")
    for node in w.nodes:
        if node in resource.table.scores:
            stopped = _load_stopped(w, node)
            for key in (task_key(resource, "start"), task_key(resource, "migrate_to")):
                order(
                    w, None, stopped, "", resource, None, key, LOAD_SAME_NODE, "ORD-78"
                )


def _load_stopped(w: World, node: Node) -> Action:
    """Return the pseudo-action that follows all capacity-freeing stops on `node`."""
    action = named_pseudo(w, f"load_stopped_{node.name}")
    action.node = node
    action.optional = False
    return action
