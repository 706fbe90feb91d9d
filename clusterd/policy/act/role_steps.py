"""Schedule the start, stop, promote and demote actions that change a resource's role.

Scheduler rules: ACT-12, ACT-26..30.
"""

from enum import Enum

from clusterd.policy.act.actions import (
    demote,
    ensure_action,
    op_key,
    start,
    start_key,
    stop,
)
from clusterd.policy.act.fence import fence_op, order_unfence
from clusterd.policy.act.lookup import find_actions
from clusterd.policy.act.reasons import NODE_AVAILABILITY, set_reason
from clusterd.policy.order.edges import add_edge
from clusterd.policy.world.enums import Requires, Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.order_flags import FIRST_FORCES_THEN, THEN_FORCES_FIRST
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


class Step(Enum):
    """The action that takes a resource to an adjacent role."""

    START = "start"
    STOP = "stop"
    PROMOTE = "promote"
    DEMOTE = "demote"
    NOTHING = "nothing"


_TO_STOPPED = (Role.STOPPED, Step.STOP)
_TO_UNPROMOTED = (Role.UNPROMOTED, Step.DEMOTE)
_TO_PROMOTED = (Role.PROMOTED, Step.PROMOTE)
_UP = (Role.UNPROMOTED, Step.START)
_STEPS: dict[tuple[Role, Role], tuple[Role, Step]] = {
    (Role.STOPPED, Role.STARTED): (Role.STARTED, Step.START),
    (Role.STOPPED, Role.UNPROMOTED): _UP,
    (Role.STOPPED, Role.PROMOTED): _UP,
    (Role.STARTED, Role.STOPPED): _TO_STOPPED,
    (Role.STARTED, Role.UNPROMOTED): (Role.UNPROMOTED, Step.NOTHING),
    (Role.STARTED, Role.PROMOTED): _TO_PROMOTED,
    (Role.UNPROMOTED, Role.STOPPED): _TO_STOPPED,
    (Role.UNPROMOTED, Role.STARTED): _TO_STOPPED,
    (Role.UNPROMOTED, Role.PROMOTED): _TO_PROMOTED,
    (Role.PROMOTED, Role.STOPPED): _TO_UNPROMOTED,
    (Role.PROMOTED, Role.STARTED): _TO_UNPROMOTED,
    (Role.PROMOTED, Role.UNPROMOTED): _TO_UNPROMOTED,
}


def next_step(role: Role, target: Role) -> tuple[Role, Step]:
    """Return the next role on the way to `target`, and the step to it (ACT-12).

    `target` must be a known role other than `role`.
    """
    if role is Role.UNKNOWN:
        return _TO_STOPPED
    return _STEPS[role, target]


def create_step(w: World, resource: Resource, step: Step, *, optional: bool) -> None:
    """Create the actions for one step.

    Stops and demotes go to every active node, starts and promotes to the assigned node.
    """
    match step:
        case Step.STOP:
            _stop_everywhere(w, resource, optional=optional)
        case Step.DEMOTE:
            for node in resource.active:  # ACT-29
                if not _is_expected(resource, node):
                    demote(w, resource, node, optional=optional)
        case Step.START:
            _start(w, resource, resource.assigned_node, optional=optional)
        case Step.PROMOTE:
            _promote(w, resource, resource.assigned_node, optional=optional)
        case Step.NOTHING:
            pass


def _is_expected(resource: Resource, node: Node | None) -> bool:
    """Return whether `multiple-active=stop_unexpected` spares this node."""
    return (
        resource.stop_unexpected
        and resource.restarting
        and resource.next_role > Role.STOPPED
        and node is not None
        and node is resource.assigned_node
    )


def _stop_everywhere(w: World, resource: Resource, *, optional: bool) -> None:
    """Stop the resource on every active node (ACT-26)."""
    target = resource.partial_target
    for node in resource.active:
        if _is_expected(resource, node):
            continue
        if target is not None:
            if node is target and node is resource.assigned_node:
                continue
            optional = False
        action = stop(w, resource, node, optional=optional)
        why = (
            "being multiply active"
            if resource.stop_unexpected and resource.restarting
            else ""
        )
        if resource.assigned_node is None:
            why = NODE_AVAILABILITY
        if why:
            set_reason(action, why, overwrite=True, rule="ACT-26", source=resource.id)
        if not resource.managed:
            action.runnable = False
        if resource.requires is Requires.UNFENCING:
            unfence = fence_op(w, node, "on", optional=True, reason="")
            add_edge(w, action, unfence, THEN_FORCES_FIRST, "unfencing")


def _start(w: World, resource: Resource, node: Node | None, *, optional: bool) -> None:
    """Create the start, which stays optional if it is unrunnable (ACT-27).

    An unmanaged resource's start is also made required, because it still affects the
    enclosing group or clone.
    """
    action = start(w, resource, node, optional=True)
    if node is not None:
        order_unfence(w, resource, node, action, FIRST_FORCES_THEN)
    if action.runnable and not optional:
        action.optional = False
    if _is_expected(resource, node):
        action.pseudo = True


def _promote(
    w: World, resource: Resource, node: Node | None, *, optional: bool
) -> None:
    """Promote the resource unless it cannot be started first (ACT-28)."""
    key = op_key(resource.id, "promote")
    starts = find_actions(resource, start_key(resource), node)
    if all(action.runnable for action in starts):
        action = ensure_action(w, resource, key, "promote", node, optional)
        if _is_expected(resource, node):
            action.pseudo = True
        return
    for action in find_actions(resource, key, node):
        action.runnable = False
