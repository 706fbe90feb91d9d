"""List the colocations that apply to a resource, inherited ones too.

Scheduler rules: PLC-64..68.
"""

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

NO_INFLUENCE = "#no-influence"
"""A meta-attribute that only a live cluster sets: dependents never move this clone."""


def this_with(resource: Resource) -> list[Colocation]:
    """Return the colocations with `resource` as dependent. Do not modify the list."""
    return _collect_this_with(resource, resource, [])


def _collect_this_with(
    resource: Resource, requester: Resource, result: list[Colocation]
) -> list[Colocation]:
    """Add the colocations that `requester` gets from `resource`."""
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


def _merge(
    result: list[Colocation], added: list[Colocation], insert: Insert
) -> list[Colocation]:
    """Add a list: the first as it is, a later one as repeats of its first entry.

    The repetition reproduces a Pacemaker defect that affects scores (PLC-64).
    """
    if not result:
        return added
    if not added:
        return result
    merged = list(result)
    for _ in added:
        insert(merged, added[0])
    return merged


def _group_this_with(
    group: Resource, requester: Resource, result: list[Colocation]
) -> list[Colocation]:
    """Add the group's colocations; later members get only mandatory ones (PLC-66)."""
    if requester is not group and requester is not group.children[0]:
        return _later_member(group, requester, result)
    result = _merge(result, group.this_with, insert_by_primary)
    if group.parent is not None:
        result = _collect_this_with(group.parent, requester, result)
    others = _other_members(group, requester)
    members = [c for each in others for c in each.this_with if c.explicit]
    return _insert_each(result, members, insert_by_primary)


def _later_member(
    group: Resource, requester: Resource, result: list[Colocation]
) -> list[Colocation]:
    """Add the group's mandatory colocations if an earlier member is unmanaged."""
    earlier = group.children[: group.children.index(requester)]
    if all(member.managed for member in earlier):
        return result
    binding = [c for c in group.this_with if c.score >= INFINITY]
    return _insert_each(result, binding, insert_by_primary)


def _insert_each(
    result: list[Colocation], added: list[Colocation], insert: Insert
) -> list[Colocation]:
    """Return `result` with each added colocation inserted in sort order."""
    if not added:
        return result
    merged = list(result)
    for c in added:
        insert(merged, c)
    return merged


def _other_members(group: Resource, requester: Resource) -> list[Resource]:
    """Return the members whose colocations also apply to `requester` (PLC-66)."""
    if not group.collocated:
        return []
    return [member for member in group.children if member is not requester]


def _bundle_contributes(bundle: Resource, requester: Resource) -> bool:
    """Return whether the bundle's colocations apply to `requester` (PLC-68)."""
    if requester is bundle:
        return True
    clone = bundle.bundled_clone
    if requester is clone:
        return clone.promotable and clone.promotion_constrained
    if clone is not None and requester.parent is clone:
        return clone.promotable and requester.assigned
    return requester.replica is not None and requester.replica.container is requester


def with_this(resource: Resource) -> list[Colocation]:
    """Return the colocations with `resource` as primary. Do not modify the list."""
    return _collect_with_this(resource, resource, [])


def _collect_with_this(
    resource: Resource, requester: Resource, result: list[Colocation]
) -> list[Colocation]:
    """Add the colocations that `requester` gets from `resource`."""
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


def has_influence(colocation: Colocation, resource: Resource | None = None) -> bool:
    """Return whether the dependent influences `resource` or the primary (PLC-44)."""
    primary = colocation.primary if resource is None else resource
    dependent = colocation.dependent
    connection = dependent.remote_connection and dependent.bundle is not None
    if connection and not primary.failed and len(primary.active) == 1:
        return False
    if NO_INFLUENCE in primary.top.meta:
        return False
    return colocation.influence or not primary.active
