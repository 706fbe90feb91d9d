"""Propagate an ordering on a group, clone or bundle to its members.

Scheduler rules: ORD-42, ORD-43.
"""

from clusterd.policy.act.lookup import find_first
from clusterd.policy.assign.instance_matching import instances_of
from clusterd.policy.order.action_state import RUNNABLE, part_flags
from clusterd.policy.order.edge_effects import apply_to_actions
from clusterd.policy.order.interleave import interleave
from clusterd.policy.order.propagation_types import (
    THEN_CHANGED,
    EdgeEffect,
    Propagation,
)
from clusterd.policy.unpack.values import is_true
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Kind
from clusterd.policy.world.resource import Resource


def apply_to_group(
    p: Propagation, group: Resource, first: Action, then: Action, effect: EdgeEffect
) -> int:
    """Apply an effect to the group's action and to its members' (ORD-42)."""
    changed = apply_to_actions(p, first, then, effect)
    for member in group.children:
        part = find_first(member, then.task, effect.node)
        if part is not None:
            changed |= p.apply_effect(member, first, part, effect)
    return changed


def apply_to_instances(
    p: Propagation,
    collective: Resource,
    first: Action,
    then: Action,
    effect: EdgeEffect,
) -> int:
    """Apply an effect to a clone's or bundle's action and its instances' (ORD-43)."""
    if then.resource is None:
        return 0
    if _interleaved(first.resource, then.resource, then):
        return interleave(p, first, then, effect)
    changed = apply_to_actions(p, first, then, effect)
    for instance in instances_of(collective):
        part = find_first(instance, then.task, effect.node)
        if part is None or not part_flags(part, effect.node) & RUNNABLE:
            continue
        changed_there = p.apply_effect(instance, first, part, effect)
        changed |= changed_there
        if changed_there & THEN_CHANGED:
            update_after(p, part)
    return changed


def update_after(p: Propagation, action: Action) -> None:
    """Update all successors of an action, newest edge first."""
    after = action.after
    for index in range(len(after) - 1, -1, -1):
        p.update(after[index].then)


def _interleaved(first: Resource | None, then: Resource, action: Action) -> bool:
    """Return whether instances wait for their own partner only."""
    if first is None or first is then:
        return False
    if first.kind < Kind.CLONE or then.kind < Kind.CLONE:
        return False
    stopping = action.key.endswith(("_stop_0", "_demote_0"))
    return is_true((first if stopping else then).meta.get("interleave"))
