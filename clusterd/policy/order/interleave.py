"""Order interleaved clones instance by instance on each node.

Scheduler rules: ORD-44.
"""

from clusterd.policy.act.lookup import find_first
from clusterd.policy.assign.instance_matching import compatible_instance, instances_of
from clusterd.policy.assign.node_assignment import set_assigned_node
from clusterd.policy.assign.nodes import assigned_nodes
from clusterd.policy.order.action_state import notified_task, part_flags
from clusterd.policy.order.edges import add_edge
from clusterd.policy.order.keys import uncompleted
from clusterd.policy.order.propagation_types import (
    FIRST_CHANGED,
    THEN_CHANGED,
    EdgeEffect,
    Propagation,
)
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Kind, Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.order_flags import FIRST_BLOCKS_THEN, FIRST_FORCES_THEN
from clusterd.policy.world.resource import Resource

_BUNDLED_TASKS = frozenset({"promote", "promoted", "demote", "demoted"})


def interleave(p: Propagation, first: Action, then: Action, effect: EdgeEffect) -> int:
    """Order the instances of two interleaved collectives pairwise."""
    leading, following = first.resource, then.resource
    if leading is None or following is None:
        return 0
    current = first.key.endswith(("_stopped_0", "_demoted_0"))
    changed = 0
    for instance in instances_of(following):
        partner = compatible_instance(
            p.w, instance, leading, Role.UNKNOWN, current=current
        )
        if partner is None:
            if not current:
                changed |= _without_partner(p, instance, leading, effect)
        else:
            changed |= _pair(p, (partner, first), (instance, then), effect)
            if first.task == "promoted" and _waits_in_vain(instance, partner):
                text = f"no promoted instance of {leading.id} on the same node"
                _note_unusable_node(p, instance, text)
    return changed


def _without_partner(
    p: Propagation, instance: Resource, leading: Resource, effect: EdgeEffect
) -> int:
    """Unassign an instance that has no partner on its node (TRP-20)."""
    if not effect.type & (FIRST_BLOCKS_THEN | FIRST_FORCES_THEN):
        return 0
    text = f"no instance of {leading.id} on the same node"
    _note_unusable_node(p, instance, text)
    if not set_assigned_node(p.w, instance, None, forced=True):
        return 0
    if p.w.trail:
        for leaf in instance.leaves():
            leaf.notes.append((text, "TRP-20", leading.id))
    return THEN_CHANGED


def _waits_in_vain(instance: Resource, partner: Resource) -> bool:
    """Tell whether an instance cannot start because its partner is not promoted."""
    start = find_first(next(iter(instance.leaves())), "start", None)
    return (
        start is not None
        and not (start.optional or start.runnable)
        and partner.replica is None
        and all(each.next_role is not Role.PROMOTED for each in partner.leaves())
    )


def _note_unusable_node(p: Propagation, instance: Resource, why: str) -> None:
    """Record where a live cluster's clone cannot run; see `World.without_partner`."""
    if p.w.cib.is_live and instance.managed and instance.top.is_clone:
        for node in assigned_nodes(instance):
            p.w.without_partner.setdefault((instance.top.id, node.name), why)


def _pair(
    p: Propagation,
    leading: tuple[Resource, Action],
    following: tuple[Resource, Action],
    effect: EdgeEffect,
) -> int:
    """Order the actions of one pair of instances."""
    first = _first_action(*leading, effect.node)
    then = _then_action(*following, effect.node)
    if first is None or then is None:
        return 0
    changed = 0
    if add_edge(p.w, first, then, effect.type, "ORD-44"):
        changed = FIRST_CHANGED | THEN_CHANGED
    own = effect._replace(flags=part_flags(first, effect.node))
    return changed | p.apply_effect(following[0], first, then, own)


def _first_action(
    instance: Resource, outer: Action, node: Node | None
) -> Action | None:
    task = notified_task(outer)
    if instance.kind is not Kind.PRIMITIVE:
        return find_first(instance, task, node)
    task = uncompleted(task)
    inside = _bundled(instance)
    if inside is not None and task != "stop":
        return find_first(inside, task, None)
    return find_first(instance, task, node)


def _then_action(instance: Resource, outer: Action, node: Node | None) -> Action | None:
    task = notified_task(outer)
    if instance.kind is not Kind.PRIMITIVE:
        return find_first(instance, task, node)
    inside = _bundled(instance)
    if inside is not None and task in _BUNDLED_TASKS:
        return find_first(inside, uncompleted(task), None)
    return find_first(instance, uncompleted(task), node)


def _bundled(instance: Resource) -> Resource | None:
    """Return the bundled instance if `instance` is a bundle's container."""
    replica = instance.replica
    if replica is None or replica.container is not instance:
        return None
    return replica.child
