"""Schedule, keep or cancel recurring operations such as monitors.

Scheduler rules: ACT-50..59.
"""

from collections import Counter
from dataclasses import dataclass

from clusterd.model.cib import Op
from clusterd.policy.act.actions import (
    ensure_action,
    op_key,
    start,
    start_key,
    stop_key,
)
from clusterd.policy.act.lookup import find_actions
from clusterd.policy.act.reasons import set_reason
from clusterd.policy.order.keys import task_key
from clusterd.policy.order.orderings import order, order_actions
from clusterd.policy.unpack.operations import op_interval
from clusterd.policy.unpack.values import parse_bool, parse_role
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.order_flags import (
    FIRST_BLOCKS_THEN,
    FIRST_FORCES_THEN,
    ORDERED,
)
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

_NEVER_RECUR = frozenset(
    {"start", "stop", "promote", "demote", "reload-agent", "migrate_to", "migrate_from"}
)
_FOLLOWS = FIRST_FORCES_THEN | FIRST_BLOCKS_THEN


@dataclass(frozen=True, slots=True, kw_only=True)
class RecurringOp:
    """One enabled recurring operation (`interval` in ms); role UNKNOWN: any."""

    name: str
    interval: int
    role: Role


def create_recurring(w: World, resource: Resource) -> None:
    """Create, keep or cancel the recurring operations of a primitive (ACT-50)."""
    if resource.blocked or resource.in_maintenance:
        return
    ops = recurring_ops(resource)
    start_action = _start_if_active(w, resource)
    for op in ops:
        if op.role is Role.STOPPED:
            if resource.unique:
                _schedule_for_stopped(w, resource, op)
        elif start_action is not None:
            _schedule_for_active(w, resource, op, start_action)


def recurring_ops(resource: Resource) -> list[RecurringOp]:
    """Return the recurring operations in document order (ACT-51).

    Operations with the same name and interval are all ignored, because the history
    could not tell them apart.
    """
    if not resource.ops:
        return []
    intervals = [(op, op_interval(op)) for op in resource.ops]
    seen = Counter((op.get("name"), interval) for op, interval in intervals)
    found = []
    for op, interval in intervals:
        if interval > 0 and seen[op.get("name"), interval] == 1:
            recurring = _recurring(op, interval)
            if recurring is not None:
                found.append(recurring)
    return found


def _recurring(op: Op, interval: int) -> RecurringOp | None:
    """Return the operation if it may recur, is enabled and names a known role."""
    name = op.get("name")
    if not op.id or not name or name in _NEVER_RECUR:
        return None
    if parse_bool(op.get("enabled") or "") is False:
        return None
    try:
        role = parse_role(op.get("role"))
    except ValueError:
        return None
    return RecurringOp(name=name, interval=interval, role=role)


def _start_if_active(w: World, resource: Resource) -> Action | None:
    """Return the start on the assigned node if operations may run there (ACT-50)."""
    node = resource.assigned_node
    if node is None or node.maintenance:
        return None
    if resource.next_role is Role.STOPPED and resource.managed:
        return None
    return start(w, resource, node, optional=True)


def _schedule_for_stopped(w: World, resource: Resource, op: RecurringOp) -> None:
    """Schedule a Stopped-role monitor on all but the assigned node (ACT-56)."""
    for node in w.nodes:
        if node is resource.assigned_node:
            _cancel_before_start(w, resource, op, node)
        else:
            _create_stopped(w, resource, op, node)


def _cancel_before_start(
    w: World, resource: Resource, op: RecurringOp, node: Node
) -> None:
    """Cancel a Stopped-role monitor before the resource starts there (ACT-56)."""
    if not _existing(resource, op, node):
        return
    action = cancel(w, resource, op.name, op.interval, node)
    if resource.next_role in {Role.STARTED, Role.UNPROMOTED}:
        key = start_key(resource)
        order(w, None, action, "", resource, None, key, FIRST_BLOCKS_THEN, "ACT-56")


def _existing(resource: Resource, op: RecurringOp, node: Node) -> list[Action]:
    """Return the operation's actions on exactly that node."""
    key = op_key(resource.id, op.name, op.interval).lower()
    found = resource.actions_by_key.get(key, ())
    return [action for action in found if action.node is node]


def cancel(
    w: World, resource: Resource, task: str, interval: int, node: Node
) -> Action:
    """Turn the action of a running recurring operation into its cancel.

    `interval` in milliseconds.
    """
    key = op_key(resource.id, task, interval)
    action = ensure_action(w, resource, key, "cancel", node, optional=False)
    action.task = "cancel"
    action.cancel_of = task
    action.meta["operation"] = task
    action.meta["interval"] = str(interval)
    return action


def _create_stopped(w: World, resource: Resource, op: RecurringOp, node: Node) -> None:
    """Create a Stopped-role monitor on one node (ACT-56)."""
    running = bool(_existing(resource, op, node))
    key = op_key(resource.id, op.name, op.interval)
    action = ensure_action(w, resource, key, op.name, node, optional=running)
    action.meta["op_target_rc"] = "7"
    if resource.managed:
        for probe in find_actions(resource, op_key(resource.id, "monitor"), node):
            order_actions(w, probe, action, FIRST_BLOCKS_THEN, "ACT-56")
    _follow_stops(w, resource, action, node)
    if _is_unreachable(node):
        action.runnable = False


def _follow_stops(w: World, resource: Resource, action: Action, node: Node) -> None:
    """Order the monitor after the resource's stops on that node (ACT-56)."""
    for stop in find_actions(resource, stop_key(resource), node):
        if stop.required and action.required and not resource.managed:
            action.optional = True
        if not stop.runnable:
            action.runnable = False
        if resource.managed:
            order_actions(w, stop, action, _FOLLOWS, "ACT-56")


def _is_unreachable(node: Node | None) -> bool:
    return node is None or not node.online or node.unclean


def _schedule_for_active(
    w: World, resource: Resource, op: RecurringOp, start_action: Action
) -> None:
    """Create or cancel an operation configured for an active role (ACT-52..55)."""
    node = resource.assigned_node
    assert node is not None
    running = start_action.optional and _is_recorded(resource, op, node)
    if op.role is Role.UNKNOWN:
        matches = resource.next_role is not Role.PROMOTED
    else:
        matches = op.role is resource.next_role
    if matches:
        _create_active(w, resource, op, start_action, running=running)
    elif running:
        _cancel_other_role(w, resource, op, node)


def _is_recorded(resource: Resource, op: RecurringOp, node: Node) -> bool:
    """Return whether it is running on the node and needs no reschedule (ACT-53)."""
    found = _existing(resource, op, node)
    return bool(found) and not any(action.reschedule for action in found)


def _create_active(
    w: World,
    resource: Resource,
    op: RecurringOp,
    start_action: Action,
    *,
    running: bool,
) -> None:
    """Create the operation on the assigned node (ACT-55)."""
    node = start_action.node
    key = op_key(resource.id, op.name, op.interval)
    action = ensure_action(w, resource, key, op.name, node, optional=running)
    if not start_action.runnable or _is_unreachable(node):
        action.runnable = False
    if resource.next_role is Role.PROMOTED:
        action.meta["op_target_rc"] = "8"
    if resource.managed:
        _order_after_role(w, resource, action)


def _order_after_role(w: World, resource: Resource, action: Action) -> None:
    """Order the operation after the action that reaches its role (ACT-55)."""
    for task in ("start", "reload-agent"):
        _order_after(w, resource, task, action, _FOLLOWS)
    if resource.next_role is Role.PROMOTED:
        _order_after(w, resource, "promote", action, ORDERED | FIRST_BLOCKS_THEN)
    elif resource.role is Role.PROMOTED:
        _order_after(w, resource, "demote", action, ORDERED | FIRST_BLOCKS_THEN)


def _order_after(
    w: World, resource: Resource, task: str, action: Action, flags: int
) -> None:
    """Order the resource's `task` before the action."""
    key = task_key(resource, task)
    order(w, resource, None, key, None, action, "", flags, "ACT-55")


def _cancel_other_role(
    w: World, resource: Resource, op: RecurringOp, node: Node
) -> None:
    """Cancel an operation of another role before the role changes (ACT-54)."""
    action = cancel(w, resource, op.name, op.interval, node)
    then = ""
    match resource.role, resource.next_role:
        case Role.STARTED | Role.UNPROMOTED, Role.PROMOTED:
            then = "promote"
        case Role.STARTED | Role.UNPROMOTED, Role.STOPPED:
            then = "stop"
        case Role.PROMOTED, _:
            then = "demote"
        case _:
            pass
    if then:
        key = task_key(resource, then)
        order(w, None, action, "", resource, None, key, FIRST_BLOCKS_THEN, "ACT-54")


def cancel_recorded(
    w: World,
    resource: Resource,
    task: str,
    interval: int,
    node: Node,
    call_id: str,
    reason: str,
) -> Action:
    """Cancel an operation from the history, after the resource's stop (ACT-58)."""
    action = cancel(w, resource, task, interval, node)
    action.call_id = call_id
    action.meta["call-id"] = call_id
    set_reason(action, reason, rule="HIS-103", source=action.key)
    order(w, resource, None, stop_key(resource), None, action, "", ORDERED, "ACT-58")
    return action
