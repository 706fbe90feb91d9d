"""Ending recurring operations (ACT-58)."""

from clusterd.policy.act.creation import act, op_key, stop_key
from clusterd.policy.act.reason import set_reason
from clusterd.policy.order.orderings import order
from clusterd.policy.world.action import Action
from clusterd.policy.world.flags import ORDERED
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


def cancel(
    w: World, resource: Resource, task: str, interval: int, node: Node
) -> Action:
    """Turn the action of a running recurring operation into its cancel.

    `interval` in milliseconds.
    """
    key = op_key(resource.id, task, interval)
    action = act(w, resource, key, "cancel", node, optional=False)
    action.task = "cancel"
    action.cancel_of = task
    action.meta["operation"] = task
    action.meta["interval"] = str(interval)
    return action


def cancel_recorded(
    w: World,
    resource: Resource,
    task: str,
    interval: int,
    node: Node,
    call_id: str,
    reason: str,
) -> Action:
    """Cancel an operation that history knows, after the resource's stop (ACT-58)."""
    action = cancel(w, resource, task, interval, node)
    action.call_id = call_id
    action.meta["call-id"] = call_id
    set_reason(action, reason, rule="HIS-103", source=action.key)
    order(w, resource, None, stop_key(resource), None, action, "", ORDERED, "ACT-58")
    return action
