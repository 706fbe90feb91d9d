"""Read and update the action flags (optional, runnable, ...) that orderings affect.

The flags are represented as bits, for propagation along ordering edges.

The state of a group's, clone's or bundle's action is derived from its parts.

Scheduler rules: ORD-41.
"""

from clusterd.policy.act.lookup import find_first
from clusterd.policy.act.reasons import set_cause
from clusterd.policy.order.keys import split_key, uncompleted
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Kind
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

OPTIONAL = 1
RUNNABLE = 2
PSEUDO = 4
MIGRATABLE = 8
ALWAYS_IN_GRAPH = 16
EVERYTHING = OPTIONAL | RUNNABLE | PSEUDO | MIGRATABLE | ALWAYS_IN_GRAPH
_OF_BUNDLED = frozenset({"notify", "promote", "promoted", "demote", "demoted"})
"""Bundle tasks that the bundled instances perform, not the containers."""


def state(action: Action) -> int:
    """Return the action's own state bits."""
    return (
        (OPTIONAL if action.optional else 0)
        | (RUNNABLE if action.runnable else 0)
        | (PSEUDO if action.pseudo else 0)
        | (MIGRATABLE if action.migratable else 0)
        | (ALWAYS_IN_GRAPH if action.always_in_graph else 0)
    )


def make_required(action: Action, because: Action, rule: str) -> None:
    """Make an optional action required because of another one."""
    if action.optional:
        action.optional = False
        set_cause(action, because, "required", rule=rule)


def make_unrunnable(action: Action, because: Action, rule: str) -> None:
    """Make an action unrunnable because of another one."""
    if action.runnable:
        action.runnable = False
        set_cause(action, because, "unrunnable", rule=rule)


def make_unmigratable(action: Action, because: Action, rule: str) -> None:
    """Exclude an action from live migration because of another one."""
    if action.migratable:
        action.migratable = False
        set_cause(action, because, "unmigrateable", rule=rule)


def ordering_flags(_: World, action: Action, node: Node | None) -> int:
    """Return the state bits of `action` for an ordering with an action on `node`.

    As a side effect, a collective's action is updated to match its parts.
    """
    resource = action.resource
    if resource is None or resource.kind is Kind.PRIMITIVE:
        return state(action)
    flags = part_flags(action, None)
    if node is None or not resource.is_clone:
        return flags
    return part_flags(action, node) | (flags & RUNNABLE)


def part_flags(action: Action, node: Node | None) -> int:
    """Return an action's state bits, derived from its parts on `node` if it has any."""
    resource = action.resource
    if resource is None or resource.kind is Kind.PRIMITIVE:
        return state(action)
    if resource.kind is Kind.GROUP:
        return _group_flags(resource, action, node)
    return _instances_flags(resource, action, node)


def notified_task(action: Action) -> str:
    """Return the action's task, or for a notification the task it announces."""
    if action.task in {"notify", "notified"}:
        return split_key(action.key, action.resource)[0].rpartition("_")[2]
    return action.task


def _group_flags(group: Resource, action: Action, node: Node | None) -> int:
    flags = OPTIONAL | RUNNABLE | PSEUDO
    task = uncompleted(action.task)
    for member in group.children:
        part = find_first(member, task, node)
        if part is None:
            if task not in {"stop", "demote"}:
                flags &= ~RUNNABLE
            continue
        if not part.optional:
            flags &= ~OPTIONAL
            action.optional = False
        if task != action.task and not part.runnable:
            flags &= ~RUNNABLE
            action.runnable = False
    return flags


def _instances_flags(collective: Resource, action: Action, node: Node | None) -> int:
    flags = OPTIONAL | PSEUDO
    task = notified_task(action)
    for instance in instances_for(collective, action.task):
        part = _instance_action(instance, task, node)
        if part is None:
            continue
        part_bits = part_flags(part, node)
        if not part_bits & OPTIONAL:
            flags &= ~OPTIONAL
            action.optional = False
        flags |= part_bits & RUNNABLE
    if not flags & RUNNABLE and node is None:
        action.runnable = False
    return flags


def _instance_action(instance: Resource, task: str, node: Node | None) -> Action | None:
    if instance.kind is Kind.PRIMITIVE:
        return find_first(instance, uncompleted(task), node)
    return find_first(instance, task, None)


def instances_for(collective: Resource, task: str) -> list[Resource]:
    """Return the parts of a clone or bundle that do `task`."""
    if not collective.is_bundle:
        return collective.children
    if task in _OF_BUNDLED:
        return [each.child for each in collective.replicas if each.child is not None]
    return [each.container for each in collective.replicas]
