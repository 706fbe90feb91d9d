"""Read colocation constraints and index them by resource.

Scheduler rules: INP-110..114, PLC-42.
"""

from bisect import bisect_left
from dataclasses import dataclass, replace
from itertools import pairwise

from clusterd.model.cib import CibConstraint, ResourceSet
from clusterd.model.score import INFINITY
from clusterd.policy.order.orderings import order_anti_colocation
from clusterd.policy.unpack.lookup import expand_set, find_referenced, named_members
from clusterd.policy.unpack.values import parse_bool, parse_role, parse_score
from clusterd.policy.world.constraint import Colocation
from clusterd.policy.world.enums import Role
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

_OUTSIDE_SETS = ("rsc", "with-rsc", "rsc-role", "with-rsc-role")


@dataclass(frozen=True, slots=True, kw_only=True)
class _ResolvedSet:
    """A resource set with everything resolved."""

    members: tuple[Resource, ...]
    role: Role
    score: int
    sequential: bool
    reverse: bool
    """Legacy `ordering` other than "group": each member depends on the next."""


def unpack_colocation(w: World, constraint: CibConstraint) -> None:
    """Read one `rsc_colocation`. Raises ValueError if it is invalid."""
    constraint = _with_sets_for_tags(w, constraint)
    score = parse_score(w, constraint.get("score"))
    if not constraint.sets:
        _colocate(
            w,
            constraint,
            _end(w, constraint, "rsc"),
            _end(w, constraint, "with-rsc"),
            score,
        )
        return
    sides = [_resolve_set(w, each, score) for each in constraint.sets]
    for resource_set in sides:
        _colocate_within(w, constraint, resource_set)
    for one, other in pairwise(sides):
        _colocate_between(w, constraint, one, other, score)


def _with_sets_for_tags(w: World, constraint: CibConstraint) -> CibConstraint:
    """INP-114: replace templates and tags by their members."""
    if constraint.sets:
        sets = tuple(expand_set(w, each) for each in constraint.sets)
        return replace(constraint, sets=sets)
    dependent, primary = constraint.get("rsc") or "", constraint.get("with-rsc") or ""
    many, others = named_members(w, dependent), named_members(w, primary)
    if many is None and others is None:
        return constraint
    if many is not None and others is not None:
        raise ValueError(
            "only one of the two colocated resources may be a template or tag"
        )
    attributes = {
        name: value
        for name, value in constraint.attributes.items()
        if name not in _OUTSIDE_SETS
    }
    sides = (
        _side(constraint, "rsc-role", dependent, many),
        _side(constraint, "with-rsc-role", primary, others),
    )
    return replace(constraint, attributes=attributes, sets=sides)


def _side(
    constraint: CibConstraint, role: str, name: str, members: tuple[str, ...] | None
) -> ResourceSet:
    attributes = {} if members is None else {"sequential": "false"}
    wanted = constraint.get(role)
    if wanted is not None:
        attributes["role"] = wanted
    return ResourceSet(
        id=constraint.id,
        members=(name,) if members is None else members,
        attributes=attributes,
    )


def _colocate(
    w: World,
    constraint: CibConstraint,
    dependent: tuple[Resource, Role],
    primary: tuple[Resource, Role],
    score: int,
) -> None:
    """Add one colocation; `influence` defaults to `critical` (INP-113, PLC-43)."""
    influence = parse_bool(constraint.get("influence"))
    add_colocation(
        w,
        id=constraint.id,
        dependent=dependent[0],
        primary=primary[0],
        score=score,
        dependent_role=dependent[1],
        primary_role=primary[1],
        attribute=constraint.get("node-attribute") or "#uname",
        influence=dependent[0].critical if influence is None else influence,
        explicit=True,
    )


def _end(w: World, constraint: CibConstraint, name: str) -> tuple[Resource, Role]:
    role = parse_role(constraint.get(f"{name}-role"))
    return _resource(w, constraint.get(name)), role


def _resource(w: World, name: str | None) -> Resource:
    resource = find_referenced(w, name) if name else None
    if resource is None:
        raise ValueError(f"there is no resource {name or '(no name)'}")
    return resource


def _resolve_set(w: World, one: ResourceSet, default: int) -> _ResolvedSet:
    """Resolve a set. Raises ValueError before any colocation is created."""
    return _ResolvedSet(
        members=tuple(_resource(w, name) for name in one.members),
        role=parse_role(one.get("role")),
        score=parse_score(w, one.get("score"), default),
        sequential=parse_bool(one.get("sequential")) is not False,
        reverse=one.get("ordering") not in (None, "group"),
    )


def _colocate_within(
    w: World, constraint: CibConstraint, resource_set: _ResolvedSet
) -> None:
    """INP-111: each with its predecessor; a negative score keeps all apart."""
    if not resource_set.sequential:
        return
    role, score = resource_set.role, resource_set.score
    for index, member in enumerate(resource_set.members):
        if score < 0:
            for earlier in resource_set.members[:index]:
                _colocate(w, constraint, (member, role), (earlier, role), score)
        elif index > 0:
            previous = resource_set.members[index - 1]
            pair = (previous, member) if resource_set.reverse else (member, previous)
            _colocate(w, constraint, (pair[0], role), (pair[1], role), score)


def _colocate_between(
    w: World,
    constraint: CibConstraint,
    one: _ResolvedSet,
    other: _ResolvedSet,
    score: int,
) -> None:
    """INP-112: the set listed first depends on the next one."""
    dependents = one.members[:1] if one.sequential else one.members
    primaries = other.members[-1:] if other.sequential else other.members
    for dependent in dependents:
        for primary in primaries:
            _colocate(
                w, constraint, (dependent, one.role), (primary, other.role), score
            )


def add_colocation(
    w: World,
    *,
    id: str,  # noqa: A002  # Named as in the XML.
    dependent: Resource,
    primary: Resource,
    score: int,
    dependent_role: Role = Role.UNKNOWN,
    primary_role: Role = Role.UNKNOWN,
    attribute: str = "#uname",
    influence: bool = True,
    explicit: bool = False,
) -> None:
    """Colocate `dependent` with `primary`; a score of 0 is dropped (PLC-42).

    The role STARTED means any role. `explicit` marks a constraint from the CIB. A score
    of -INFINITY also orders the stop of each before the start of the other (ORD-60).
    """
    if score == 0:
        return
    colocation = Colocation(
        id=id,
        dependent=dependent,
        primary=primary,
        score=score,
        dependent_role=_filter(dependent_role),
        primary_role=_filter(primary_role),
        attribute=attribute,
        influence=influence,
        explicit=explicit,
    )
    w.colocations.append(colocation)
    insert_by_primary(dependent.this_with, colocation)
    insert_by_dependent(primary.with_this, colocation)
    if score <= -INFINITY:
        order_anti_colocation(w, colocation)


def _filter(role: Role) -> Role:
    return Role.UNKNOWN if role is Role.STARTED else role


def insert_by_primary(colocations: list[Colocation], new: Colocation) -> None:
    """Keep a this-with list sorted by the primaries (PLC-44a)."""
    at = bisect_left(colocations, _rank(new.primary), key=lambda c: _rank(c.primary))
    colocations.insert(at, new)


def _rank(resource: Resource) -> tuple[int, int, bool, str]:
    """Order of PLC-44a: smaller ranks come first."""
    plain_clone = resource.is_clone and not resource.promotable
    return (-resource.priority, -resource.kind, plain_clone, resource.id)


def insert_by_dependent(colocations: list[Colocation], new: Colocation) -> None:
    """Keep a with-this list sorted by the dependents (PLC-44a)."""
    at = bisect_left(
        colocations, _rank(new.dependent), key=lambda c: _rank(c.dependent)
    )
    colocations.insert(at, new)
