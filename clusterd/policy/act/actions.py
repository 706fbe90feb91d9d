"""Find or create an action, and decide whether it is runnable.

Scheduler rules: ACT-2..7.
"""

from clusterd.policy.act.fence import can_fence, fence
from clusterd.policy.act.lookup import find_actions
from clusterd.policy.act.reasons import set_reason
from clusterd.policy.act.registry import new_action
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import QuorumPolicy, Requires, Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


def op_key(resource_id: str, task: str, interval: int = 0) -> str:
    """Return the key of an operation; `interval` in milliseconds (ACT-1)."""
    return f"{resource_id}_{task}_{interval}"


def stop_key(resource: Resource) -> str:
    """Return the key of the resource's stop."""
    return op_key(resource.id, "stop")


def start_key(resource: Resource) -> str:
    """Return the key of the resource's start."""
    return op_key(resource.id, "start")


def demote_key(resource: Resource) -> str:
    """Return the key of the resource's demote."""
    return op_key(resource.id, "demote")


def ensure_action(
    w: World,
    resource: Resource | None,
    key: str,
    task: str,
    node: Node | None,
    optional: bool,  # noqa: FBT001  # mirrors Action.optional
) -> Action:
    """Find the action with that key on that node, or create it (ACT-2).

    A request for an optional action never makes a required one optional.
    """
    action = _existing(w, resource, key, node)
    if action is None:
        action = new_action(w, resource, key, task, node, optional=optional)
    _update_optional(action, optional=optional)
    if resource is not None:
        update_runnable(w, action)
    return action


def _existing(
    w: World, resource: Resource | None, key: str, node: Node | None
) -> Action | None:
    """Return the newest existing action with this key and a matching node."""
    if resource is not None:
        found = find_actions(resource, key, node)
        return found[0] if found else None
    for action in reversed(w.global_actions.get(key, [])):
        if node is None or action.node is None or action.node is node:
            action.node = action.node or node
            return action
    return None


def _update_optional(action: Action, *, optional: bool) -> None:
    """Make it required on request, except for an unmanaged resource (ACT-3)."""
    resource = action.resource
    hands_off = (
        resource is not None
        and not resource.managed
        and action.node is not None
        and not action.pseudo
        and action.interval == 0
    )
    if hands_off:
        action.optional = True
    elif not optional:
        action.optional = False


def update_runnable(w: World, action: Action) -> None:
    """Recompute whether a resource's action is runnable (ACT-5)."""
    if action.pseudo or action.resource is None:
        return
    node = action.node
    if node is None:
        action.runnable = False
    elif _node_is_offline(node, action):
        action.runnable = False
        if action.task == "stop" and action.resource.managed and not node.unclean:
            fence(w, node, "stop is unrunnable")
    elif node.pending and action.task != "lrm_delete":
        action.runnable = False
    elif action.needs is Requires.NOTHING:
        action.reason = ""
        action.runnable = not node.is_guest or can_fence(w, node)
    elif w.quorate:
        action.runnable = True
    else:
        _run_without_quorum(w, action, action.resource)


def _node_is_offline(node: Node, action: Action) -> bool:
    """Return whether an offline node keeps the action from running (ACT-5.2)."""
    if node.online or action.task == "lrm_delete":
        return False
    return not node.is_guest or node.needs_reset


def _run_without_quorum(w: World, action: Action, resource: Resource) -> None:
    """Apply no-quorum-policy to an action that needs quorum (ACT-5.5)."""
    match w.options.no_quorum_policy:
        case QuorumPolicy.STOP:
            _block(action, "no quorum")
        case QuorumPolicy.FREEZE:
            fully_active = all(leaf.active for leaf in resource.leaves())
            if not fully_active or resource.next_role > resource.role:
                _block(action, "quorum freeze")
        case QuorumPolicy.DEMOTE:
            if resource.role in {Role.PROMOTED, Role.UNPROMOTED}:
                resource.next_role = min(resource.next_role, Role.UNPROMOTED)
                action.runnable = True
            else:
                _block(action, "no quorum")
        case QuorumPolicy.IGNORE | QuorumPolicy.FENCE:
            action.runnable = True


def _block(action: Action, why: str) -> None:
    """Make the action unrunnable because quorum is missing."""
    action.runnable = False
    set_reason(action, why, overwrite=True, rule="ACT-5", source="no-quorum-policy")


def stop(w: World, resource: Resource, node: Node | None, *, optional: bool) -> Action:
    """Return the resource's stop on the node."""
    return ensure_action(w, resource, stop_key(resource), "stop", node, optional)


def start(w: World, resource: Resource, node: Node | None, *, optional: bool) -> Action:
    """Return the resource's start on the node."""
    return ensure_action(w, resource, start_key(resource), "start", node, optional)


def demote(w: World, resource: Resource, node: Node, *, optional: bool) -> Action:
    """Return the resource's demote on the node."""
    return ensure_action(w, resource, demote_key(resource), "demote", node, optional)


def required_stop(w: World, resource: Resource, node: Node | None) -> Action:
    """Return the resource's stop on the node, required."""
    return stop(w, resource, node, optional=False)


def pseudo(
    w: World, resource: Resource, task: str, *, optional: bool, runnable: bool
) -> Action:
    """Find or create a collective's pseudo-action (ACT-7)."""
    key = op_key(resource.id, task)
    action = ensure_action(w, resource, key, task, None, optional)
    action.pseudo = True
    if runnable:
        action.runnable = True
    return action


def named_pseudo(w: World, name: str) -> Action:
    """Return the global pseudo-action of that name: optional, runnable (ACT-7)."""
    existing = w.global_actions.get(name)
    if existing:
        return existing[-1]
    action = new_action(w, None, name, name, None, optional=True)
    action.pseudo = True
    return action


def clear_failcount(w: World, resource: Resource, node: Node, reason: str) -> Action:
    """Schedule clearing the resource's fail count on the node (ACT-110)."""
    key = op_key(resource.id, "clear_failcount")
    action = ensure_action(w, resource, key, "clear_failcount", node, optional=False)
    action.meta["op_no_wait"] = "true"
    set_reason(action, reason, rule="ACT-110", source=resource.id)
    return action


def lrm_delete(w: World, resource: Resource, node: Node) -> Action:
    """Schedule deleting a history entry, which the DC does (ACT-110)."""
    key = op_key(resource.id, "lrm_delete")
    return ensure_action(w, resource, key, "lrm_delete", node, optional=False)
