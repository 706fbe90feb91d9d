"""Which colocations a resource sees: its own and its ancestors' (PLC-64 to PLC-68)."""

from collections.abc import Callable
from typing import TypeAlias

from clusterd.model.score import INFINITY
from clusterd.policy.unpack.colocations import (
    insert_by_dependent,
    insert_by_primary,
)
from clusterd.policy.world.constraint import Colocation
from clusterd.policy.world.enums import Kind
from clusterd.policy.world.resource import Resource

Insert: TypeAlias = Callable[[list[Colocation], Colocation], None]
"""Inserts in the order of PLC-44a."""


def this_with(resource: Resource) -> list[Colocation]:
    """Return the colocations in which `resource` depends on others; do not change."""
    return _collect_this_with(resource, resource, [])


def with_this(resource: Resource) -> list[Colocation]:
    """Return the colocations in which others depend on it; do not change the list."""
    return _collect_with_this(resource, resource, [])


def _merge(
    result: list[Colocation],
    added: list[Colocation],
    insert: Insert,
) -> list[Colocation]:
    """Add a list: the first is taken as it is, a later one as copies of its head.

    The second half is an upstream defect; scores depend on it (PLC-64).
    """
    if not result:
        return added
    if not added:
        return result
    merged = list(result)
    for _ in added:
        insert(merged, added[0])
    return merged


def _collect_this_with(
    resource: Resource, requester: Resource, result: list[Colocation]
) -> list[Colocation]:
    """Add what `resource` contributes for `asker`."""
    match resource.kind:
        case Kind.PRIMITIVE:
            result = _merge(result, resource.this_with, insert_by_primary)
            if resource.parent is not None:
                result = _collect_this_with(resource.parent, requester, result)
        case Kind.GROUP:
            result = _group_this_with(resource, requester, result)
        case Kind.CLONE:
            result = _merge(result, resource.this_with, insert_by_primary)
            if resource.bundle is not None:
                result = _collect_this_with(resource.bundle, requester, result)
        case Kind.BUNDLE:
            if _bundle_contributes(resource, requester):
                result = _merge(result, resource.this_with, insert_by_primary)
    return result


def _collect_with_this(
    resource: Resource, requester: Resource, result: list[Colocation]
) -> list[Colocation]:
    """Add what `resource` contributes for `asker`."""
    match resource.kind:
        case Kind.PRIMITIVE:
            result = _merge(result, resource.with_this, insert_by_dependent)
            if resource.parent is not None:
                result = _collect_with_this(resource.parent, requester, result)
        case Kind.GROUP:
            if requester is resource or requester is resource.children[-1]:
                result = _group_with_this(resource, requester, result)
        case Kind.CLONE:
            result = _merge(result, resource.with_this, insert_by_dependent)
            if resource.bundle is not None:
                result = _collect_with_this(resource.bundle, requester, result)
        case Kind.BUNDLE:
            if _bundle_contributes(resource, requester):
                result = _merge(result, resource.with_this, insert_by_dependent)
    return result


def _group_with_this(
    group: Resource, requester: Resource, result: list[Colocation]
) -> list[Colocation]:
    """PLC-66 for a group itself or its last member."""
    result = _merge(result, group.with_this, insert_by_dependent)
    if group.parent is not None:
        result = _collect_with_this(group.parent, requester, result)
    others = _other_members(group, requester)
    members = [c for each in others for c in each.with_this if c.explicit]
    return _insert_each(result, members, insert_by_dependent)


def _group_this_with(
    group: Resource, requester: Resource, result: list[Colocation]
) -> list[Colocation]:
    """PLC-66: the whole group's for the first member, else only what binds."""
    if requester is not group and requester is not group.children[0]:
        return _later_member(group, requester, result)
    result = _merge(result, group.this_with, insert_by_primary)
    if group.parent is not None:
        result = _collect_this_with(group.parent, requester, result)
    others = _other_members(group, requester)
    members = [c for each in others for c in each.this_with if c.explicit]
    return _insert_each(result, members, insert_by_primary)


def _other_members(group: Resource, requester: Resource) -> list[Resource]:
    """Return the members whose constraints bind `asker` as well (PLC-66)."""
    if not group.collocated:
        return []
    return [member for member in group.children if member is not requester]


def _later_member(
    group: Resource, requester: Resource, result: list[Colocation]
) -> list[Colocation]:
    """After an unmanaged member, which stays anyway, the group's +INF ones count."""
    earlier = group.children[: group.children.index(requester)]
    if all(member.managed for member in earlier):
        return result
    binding = [c for c in group.this_with if c.score >= INFINITY]
    return _insert_each(result, binding, insert_by_primary)


def _insert_each(
    result: list[Colocation],
    added: list[Colocation],
    insert: Insert,
) -> list[Colocation]:
    """Insert every one in its place."""
    if not added:
        return result
    merged = list(result)
    for c in added:
        insert(merged, c)
    return merged


def _bundle_contributes(bundle: Resource, requester: Resource) -> bool:
    """Tell whether `asker`, a part of the bundle, sees its colocations (PLC-68)."""
    if requester is bundle:
        return True
    clone = bundle.bundled_clone
    if requester is clone:
        return clone.promotable and clone.promotion_constrained
    if clone is not None and requester.parent is clone:
        return clone.promotable and requester.assigned
    return requester.replica is not None and requester.replica.container is requester


def has_influence(colocation: Colocation, resource: Resource | None = None) -> bool:
    """Tell whether the dependent influences `resource` (default: its primary)."""
    primary = colocation.primary if resource is None else resource
    dependent = colocation.dependent
    connection = dependent.remote_connection and dependent.bundle is not None
    if connection and not primary.failed and len(primary.active) == 1:
        return False
    return colocation.influence or not primary.active
