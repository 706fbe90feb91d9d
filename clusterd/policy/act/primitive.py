"""Create a primitive's start, stop, promote and demote actions.

Scheduler rules: ACT-13..25.
"""

from dataclasses import dataclass

from clusterd.policy.act.actions import required_stop, start
from clusterd.policy.act.migration import can_migrate, create_migration
from clusterd.policy.act.recurring import create_recurring
from clusterd.policy.act.role_steps import Step, create_step, next_step
from clusterd.policy.assign.nodes import active_counts, current_of
from clusterd.policy.world.enums import MultipleActive, Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


@dataclass(slots=True, kw_only=True)
class _Movement:
    """A resource's current and assigned nodes, and the steps it needs."""

    current: Node | None
    assigned: Node | None
    moving: bool
    migrating: bool = False
    """Whether live migration is possible."""
    need_stop: bool = False
    need_promote: bool = False


def create_primitive(w: World, resource: Resource) -> None:
    """Create every action of a primitive (ACT-13 to ACT-25)."""
    if resource.next_role is Role.UNKNOWN:
        placed = resource.assigned_node is not None
        resource.next_role = Role.STARTED if placed else Role.STOPPED
    for node in resource.dangling:
        action = required_stop(w, resource, node)
        action.migration_abort = action.dangling = True
    movement = _plan_movement(w, resource)
    _check_activity(w, resource, movement)
    if resource.start_pending:
        start(w, resource, movement.assigned, optional=True).always_in_graph = True
    if not movement.moving:
        _check_state(w, resource, movement)
    _chain_restart(w, resource, movement)
    _chain_transition(w, resource)
    create_recurring(w, resource)
    if movement.migrating and movement.current and movement.assigned:
        create_migration(w, resource, movement.current, movement.assigned)


def _plan_movement(w: World, resource: Resource) -> _Movement:
    """Compare the current node with the assigned node (ACT-14, ACT-16)."""
    current, assigned = current_of(resource), resource.assigned_node
    moving = (
        current is not None
        and assigned is not None
        and current is not assigned
        and resource.next_role >= Role.STARTED
    )
    return _Movement(
        current=current,
        assigned=assigned,
        moving=moving,
        migrating=moving and can_migrate(resource, current, assigned),
        need_stop=moving,
    )


def _check_activity(w: World, resource: Resource, movement: _Movement) -> None:
    """Handle a partial migration or a multiply active resource (ACT-17..20)."""
    total, clean = active_counts(resource)
    source, target = resource.partial_source, resource.partial_target
    multiply_active = False
    if source is None and target is None:
        multiply_active = (total if resource.needs_fencing else clean) > 1
    elif not (
        movement.migrating
        and total == 2
        and movement.current is source
        and movement.assigned is target
    ):
        movement.need_stop, movement.migrating = True, False
        resource.partial_source = resource.partial_target = None
    if not multiply_active:
        resource.stop_unexpected = False
    elif resource.multiple_active is MultipleActive.STOP_START:
        movement.need_stop = True
    elif resource.multiple_active is MultipleActive.STOP_UNEXPECTED:
        # Pacemaker skips a due restart there, and then monitors the new definition.
        kept = movement.assigned
        is_changed = kept is not None and kept.name in resource.redefined_on
        movement.need_stop = True
        resource.stop_unexpected = not (w.cib.is_live and is_changed)


def _check_state(w: World, resource: Resource, movement: _Movement) -> None:
    """Decide whether a resource that stays must restart or re-promote (ACT-22)."""
    if resource.failed:
        if resource.must_stop:
            movement.need_stop = True
        else:
            movement.need_promote = resource.next_role is Role.PROMOTED
    elif resource.blocked:
        movement.need_stop = True
    elif resource.role > Role.STARTED and movement.current and movement.assigned:
        action = start(w, resource, movement.assigned, optional=True)
        movement.need_stop = movement.need_stop or not action.optional


def _chain_restart(w: World, resource: Resource, movement: _Movement) -> None:
    """Create the steps down to Stopped and back up to the current role (ACT-23).

    They are optional for a resource that needs no restart; orderings may require them.
    """
    resource.restarting = True
    role = resource.role
    while role is not Role.STOPPED:
        role, step = next_step(role, Role.STOPPED)
        create_step(w, resource, step, optional=not movement.need_stop)
    while role is not resource.role and _may_return(resource):
        role, step = next_step(role, resource.role)
        wanted = movement.need_stop or (step is Step.PROMOTE and movement.need_promote)
        create_step(w, resource, step, optional=not wanted)
    resource.restarting = False


def _may_return(resource: Resource) -> bool:
    """Return whether the resource may return to its current role (ACT-23).

    Checked before every step, because without quorum a step can lower the next role
    (ACT-5).
    """
    known = resource.role is not Role.UNKNOWN
    return known and resource.role <= resource.next_role and not resource.blocked


def _chain_transition(w: World, resource: Resource) -> None:
    """Create the steps from the current role to the next role (ACT-24)."""
    role = resource.role
    while role is not resource.next_role:
        role, step = next_step(role, resource.next_role)
        if step is Step.NOTHING:
            break
        create_step(w, resource, step, optional=False)
