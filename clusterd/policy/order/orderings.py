"""Collect "A before B" rules between actions, to add to the transition graph later.

These orderings become edges once all actions exist.

Scheduler rules: ORD-20.
"""

from clusterd.policy.order.keys import split_key, task_key
from clusterd.policy.world.action import Action, Ordering
from clusterd.policy.world.constraint import Colocation
from clusterd.policy.world.enums import Role
from clusterd.policy.world.order_flags import ANTI_SAME_NODE, ORDERED, UNLESS_MIGRATING
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

_Side = tuple[Resource | None, Action | None, str]
"""One side of an ordering: its resource and key, or an action."""


def order(
    w: World,
    rsc1: Resource | None,
    action1: Action | None,
    key1: str,
    rsc2: Resource | None,
    action2: Action | None,
    key2: str,
    flags: int,
    origin: str = "",
) -> None:
    """Queue an ordering; each side is a resource with an action key, or an action.

    If either resource can migrate, the matching migration orderings are added (ORD-70).
    """
    if action1 is not None:
        rsc1, key1 = action1.resource, action1.key
    if action2 is not None:
        rsc2, key2 = action2.resource, action2.key
    if (rsc1 is None and action1 is None) or (rsc2 is None and action2 is None):
        return
    _queue(w, (rsc1, action1, key1), (rsc2, action2, key2), flags, origin)
    if rsc1 is None or rsc2 is None or rsc1 is rsc2:
        return
    if rsc1.migratable or rsc2.migratable:
        _order_migrations(w, (rsc1, key1), (rsc2, key2), origin)


def _queue(w: World, first: _Side, then: _Side, flags: int, origin: str) -> None:
    number = len(w.orderings) + 1
    w.orderings.append(Ordering(*first, *then, flags, origin, number))


def _order_migrations(
    w: World, first: tuple[Resource, str], then: tuple[Resource, str], origin: str
) -> None:
    """Add the migration orderings that an ordering implies (ORD-70)."""
    a, b = first[0], then[0]
    if a.is_ancestor_of(b) or b.is_ancestor_of(a):
        return
    tasks = (split_key(first[1], a)[0], split_key(then[1], b)[0])
    for task1, task2, flags in _migration_orderings(a, b, tasks):
        side1, side2 = (a, None, task_key(a, task1)), (b, None, task_key(b, task2))
        _queue(w, side1, side2, flags, origin)


def _migration_orderings(
    a: Resource, b: Resource, tasks: tuple[str, str]
) -> list[tuple[str, str, int]]:
    """Return (task of a, task of b, flags) of each ordering to add (ORD-70)."""
    unless = ORDERED | (UNLESS_MIGRATING if a.migratable else 0)
    partial = b.partial_target is not None
    found: list[tuple[str, str, int]] = []
    match tasks:
        case ("start", "start"):
            if a.migratable and b.migratable:
                found.append(("migrate_from", "migrate_to", ORDERED))
            if b.migratable:
                found.append(("start", "migrate_to", unless))
        case ("stop", "stop") if b.migratable:
            found.append(("stop", "migrate_to", unless))
            if partial:
                found.append(("stop", "migrate_from", ORDERED))
        case ("promote", "start") if b.migratable:
            found.append(("promote", "migrate_to", ORDERED))
        case ("demote", "stop") if b.migratable:
            found.append(("demote", "migrate_to", ORDERED))
            if partial:
                found.append(("demote", "migrate_from", ORDERED))
        case _:
            pass
    return found


def order_actions(
    w: World, first: Action, then: Action, flags: int, origin: str = ""
) -> None:
    """Queue an ordering between two actions."""
    order(w, None, first, "", None, then, "", flags, origin)


def order_resources(
    w: World,
    rsc1: Resource,
    task1: str,
    rsc2: Resource,
    task2: str,
    flags: int,
    origin: str = "",
) -> None:
    """Queue an ordering between non-recurring tasks of two resources."""
    key1, key2 = task_key(rsc1, task1), task_key(rsc2, task2)
    order(w, rsc1, None, key1, rsc2, None, key2, flags, origin)


def order_anti_colocation(w: World, colocation: Colocation) -> None:
    """For a -INFINITY colocation, order each stop before the other start (ORD-60)."""
    dependent = (colocation.dependent, colocation.dependent_role)
    primary = (colocation.primary, colocation.primary_role)
    for (leaver, left), (comer, gained) in (
        (dependent, primary),
        (primary, dependent),
    ):
        for losing in _losing(left):
            for gaining in _gaining(gained):
                order_resources(
                    w, leaver, losing, comer, gaining, ANTI_SAME_NODE, colocation.id
                )


def _losing(role: Role) -> tuple[str, ...]:
    """Return the tasks by which a resource loses `role` (ORD-60)."""
    if role is Role.PROMOTED:
        return ("demote",)
    return ("stop", "promote") if role is Role.UNPROMOTED else ("stop",)


def _gaining(role: Role) -> tuple[str, ...]:
    """Return the tasks by which a resource gains `role` (ORD-60)."""
    if role is Role.PROMOTED:
        return ("promote",)
    return ("start", "demote") if role is Role.UNPROMOTED else ("start",)


def side_actions(
    resource: Resource | None, action: Action | None, key: str
) -> list[Action]:
    """Return the actions that one side of an ordering names, newest first (ORD-21).

    If no action has the key as given, the key is rebuilt with the resource's own id.
    """
    if action is not None:
        return [action]
    if resource is None:
        return []
    found = resource.actions_by_key.get(key.lower())
    if found is None and not key.startswith(f"{resource.id}_"):
        task, interval = split_key(key)
        found = resource.actions_by_key.get(f"{resource.id}_{task}_{interval}".lower())
    return [] if found is None else found[::-1]
