"""Remove resources from an imported configuration, with all references to them."""

from collections.abc import Set
from dataclasses import replace

from clusterd.model.configuration import Configuration
from clusterd.model.constraint import (
    Colocation,
    Constraint,
    Location,
    Order,
    SetColocation,
    SetOrder,
)
from clusterd.model.names import ResourceName
from clusterd.model.resource import Clone, Group, Resource, names_within


def remove_primitives(
    old: Configuration, names: Set[ResourceName]
) -> tuple[Configuration, list[Constraint]]:
    """Return the configuration without them, and the constraints that named them.

    A group, clone or tag that becomes empty is removed too.
    """
    resources = [kept for e in old.resources if (kept := _without_members(e, names))]
    gone: set[str] = {name for each in old.resources for name in names_within(each)}
    gone -= {name for each in resources for name in names_within(each)}
    tags = [
        replace(each, members=tuple(e for e in each.members if e not in gone))
        for each in old.tags
    ]
    gone |= {each.name for each in tags if not each.members}
    pairs = [(each, _without(each, gone)) for each in old.constraints]
    new = replace(
        old,
        resources=tuple(resources),
        constraints=tuple(kept for _, kept in pairs if kept),
        tags=tuple(each for each in tags if each.members),
    )
    return new, [each for each, kept in pairs if kept != each]


def _without_members(resource: Resource, names: Set[ResourceName]) -> Resource | None:
    match resource:
        case Group():
            members = tuple(e for e in resource.members if e.name not in names)
            return replace(resource, members=members) if members else None
        case Clone():
            child = _without_members(resource.child, names)
            if isinstance(child, Group):
                return replace(resource, child=child)
            return resource if child else None
        case _:
            return None if resource.name in names else resource


def _without(constraint: Constraint, gone: set[str]) -> Constraint | None:
    """Return a constraint without these resources; None if nothing is left of it."""
    match constraint:
        case (
            Colocation(resource=one, with_resource=other) | Order(first=one, then=other)
        ):
            return constraint if gone.isdisjoint((one, other)) else None
        case SetColocation() | SetOrder():
            pass
        case _ if constraint.resource in gone:
            return None
        case _:
            pass
    if isinstance(constraint, Location) or not constraint.sets:
        return constraint
    sets = (
        replace(each, members=tuple(e for e in each.members if e not in gone))
        for each in constraint.sets
    )
    left = tuple(each for each in sets if each.members)
    return replace(constraint, sets=left) if left else None
