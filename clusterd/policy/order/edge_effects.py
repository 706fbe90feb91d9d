"""Make actions required or unrunnable according to one ordering.

Scheduler rules: ORD-32, ORD-35.
"""

from collections.abc import Callable

from clusterd.policy.order.action_state import (
    MIGRATABLE,
    OPTIONAL,
    RUNNABLE,
    make_required,
    make_unmigratable,
    make_unrunnable,
    state,
)
from clusterd.policy.order.propagation_types import (
    FIRST_CHANGED,
    THEN_CHANGED,
    EdgeEffect,
    Propagation,
)
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Role
from clusterd.policy.world.order_flags import (
    ASYMMETRIC,
    ELSE_REAL,
    FIRST_BLOCKS_THEN,
    FIRST_FORCES_THEN,
    MIG_CHAIN,
    PROMOTED_THEN_FORCES_FIRST,
    STOP_BETWEEN,
    THEN_FORCES_FIRST,
)


def apply_to_actions(
    p: Propagation, first: Action, then: Action, effect: EdgeEffect
) -> int:
    """Apply one effect and return the `*_CHANGED` bits (ORD-32)."""
    apply = _EFFECTS.get(effect.type)
    if apply is None:
        return 0
    then_before, first_before = state(then), state(first)
    apply(first, then, effect)
    changed = 0
    if state(then) != then_before:
        changed = THEN_CHANGED
        if then.resource is not None and then.resource.parent is not None:
            p.update(then)
    if state(first) != first_before:
        changed |= FIRST_CHANGED
    return changed


def _asymmetric(first: Action, then: Action, _: EdgeEffect) -> None:
    """Block `then` if `first` is unrunnable, unless it changes nothing (ORD-32.1)."""
    if then.resource is None or first.runnable:
        return
    if then.optional and _is_in_place(then):
        return
    make_required(then, first, "ORD-32.1")
    make_unrunnable(then, first, "ORD-32.1")


def _is_in_place(then: Action) -> bool:
    """Return whether an optional action would change nothing."""
    resource = then.resource
    if resource is None:
        return False
    role = resource.highest_role
    if then.task == "stop":
        return role is Role.STOPPED
    alone = len(resource.active) == 1 and resource.active[0] is then.node
    return then.task == "start" and role >= Role.STARTED and alone


def _then_forces_first(first: Action, then: Action, effect: EdgeEffect) -> None:
    """Pass a required `then` back to a collective `first` (ORD-32.2, ORD-33)."""
    if then.optional:
        return
    if effect.filter & OPTIONAL and not effect.flags & OPTIONAL:
        make_required(first, then, "ORD-32.2")
    if effect.flags & MIGRATABLE and not then.migratable:
        make_unmigratable(first, then, "ORD-32.2")


def _promoted_then_forces_first(
    first: Action, then: Action, effect: EdgeEffect
) -> None:
    """Require the demote of a promoted resource that must stop (ORD-32.3)."""
    promoted = then.resource is not None and then.resource.role is Role.PROMOTED
    if promoted and effect.filter & OPTIONAL and not then.optional:
        make_required(first, then, "ORD-32.3")
        if not then.migratable:
            make_unmigratable(first, then, "ORD-32.3")


def _migration_chain(first: Action, then: Action, effect: EdgeEffect) -> None:
    """ORD-32.4: a migration works as a whole or not at all."""
    if not effect.filter & OPTIONAL:
        return
    if not (then.migratable and then.runnable):
        make_unrunnable(first, then, "ORD-32.4")
    if not then.optional:
        make_required(first, then, "ORD-32.4")


def _else_real(first: Action, then: Action, effect: EdgeEffect) -> None:
    """Make the start real if the migration is unrunnable (ORD-32.5)."""
    if effect.filter & OPTIONAL and not first.runnable:
        make_unmigratable(then, first, "ORD-32.5")
        then.pseudo = False


def _first_blocks_then(first: Action, then: Action, effect: EdgeEffect) -> None:
    """Make `then` unrunnable if `first` is (ORD-32.6)."""
    if effect.filter & RUNNABLE and then.runnable and not effect.flags & RUNNABLE:
        make_unrunnable(then, first, "ORD-32.6")
        make_unmigratable(then, first, "ORD-32.6")


def _first_forces_then(first: Action, then: Action, effect: EdgeEffect) -> None:
    """Require `then` if `first` is required and not migrating (ORD-32.7, ORD-71)."""
    required = effect.filter & OPTIONAL and not effect.flags & OPTIONAL
    if required and not first.migratable:
        make_required(then, first, "ORD-32.7")


def _stop_between(first: Action, then: Action, effect: EdgeEffect) -> None:
    """Require the stop if the resource must restart or cannot start (ORD-35)."""
    restarts = effect.filter & OPTIONAL and not then.optional
    if not (restarts or _cannot_start(first, then, effect)):
        return
    if first.runnable or not then.optional:
        make_required(first, then, "ORD-35")
    if not then.migratable:
        make_unmigratable(first, then, "ORD-35")
    if not first.optional and not first.runnable:
        make_unrunnable(then, first, "ORD-35")


def _cannot_start(first: Action, then: Action, effect: EdgeEffect) -> bool:
    resource = then.resource
    return (
        bool(effect.filter & RUNNABLE)
        and not then.runnable
        and resource is not None
        and resource.managed
        and resource is first.resource
    )


_EFFECTS: dict[int, Callable[[Action, Action, EdgeEffect], None]] = {
    ASYMMETRIC: _asymmetric,
    THEN_FORCES_FIRST: _then_forces_first,
    PROMOTED_THEN_FORCES_FIRST: _promoted_then_forces_first,
    MIG_CHAIN: _migration_chain,
    ELSE_REAL: _else_real,
    FIRST_BLOCKS_THEN: _first_blocks_then,
    FIRST_FORCES_THEN: _first_forces_then,
    STOP_BETWEEN: _stop_between,
}
