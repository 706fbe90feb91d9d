"""List the order and colocation constraints as relations of top-level resources."""

from collections.abc import Iterator, Sequence
from functools import partial
from itertools import islice, pairwise, product
from typing import NamedTuple

from clusterd.model.configuration import Configuration
from clusterd.model.constraint import (
    Colocation,
    Constraint,
    Order,
    OrderKind,
    ResourceSet,
    SetColocation,
    SetOrder,
)
from clusterd.model.identity_cache import IdentityCache
from clusterd.model.names import ResourceName
from clusterd.model.resource import Primitive, Resource, Role, primitives_of
from clusterd.model.score import INFINITY
from clusterd.state.documents import RelationDocument, RelationKind

PAIRS_MAX = 5000
"""Two sets relate every pair of their members, so their number needs a limit."""
_STARTS = ("start", "start")


class _Link(NamedTuple):
    primary: str
    dependent: str
    kind: RelationKind
    is_mandatory: bool
    actions: tuple[str, str] = _STARTS


def relation_documents(configuration: Configuration) -> list[RelationDocument]:
    """Return the relations; those within a group or clone are left out."""

    def tops(name: str) -> list[str]:
        found = map(configuration.top_of, configuration.members_of(name))
        return [each.name for each in found if each is not None]

    def pairs() -> Iterator[tuple[_Link, str]]:
        for constraint in configuration.constraints:
            for link in _links(constraint):
                for one, other in product(tops(link.primary), tops(link.dependent)):
                    yield link._replace(primary=one, dependent=other), constraint.name

    return [
        _document(link, name)
        for link, name in dict.fromkeys(islice(pairs(), PAIRS_MAX))
        if link.primary != link.dependent
    ]


def _document(link: _Link, constraint: str) -> RelationDocument:
    document: RelationDocument = {
        "primary": link.primary,
        "dependent": link.dependent,
        "kind": link.kind,
        "mandatory": link.is_mandatory,
        "constraint": constraint,
    }
    if link.actions != _STARTS:
        document["actions"] = [*link.actions]
    return document


@IdentityCache
def prerequisites(configuration: Configuration) -> dict[str, list[str]]:
    """Return for each top-level resource those without which it cannot start."""
    binding = {each.name for each in configuration.constraints if _binds_start(each)}
    found: dict[str, list[str]] = {}
    for each in relation_documents(configuration):
        is_needed = each["mandatory"] and each["kind"] != "anti-colocation"
        if is_needed and each["constraint"] in binding:
            found.setdefault(each["dependent"], []).append(each["primary"])
    return found


def colocation_pairs(constraint: Constraint) -> Iterator[Colocation]:
    """Yield the colocations of two resources that a constraint stands for."""
    if isinstance(constraint, Colocation):
        yield constraint
    if not isinstance(constraint, SetColocation):
        return
    pair = partial(
        Colocation, name=constraint.name, node_attribute=constraint.node_attribute
    )
    for each, primary, dependent in _within(constraint.sets):
        yield pair(
            resource=dependent,
            role=each.role,
            with_resource=primary,
            with_role=each.role,
            score=constraint.score if each.score is None else each.score,
        )
    for one, following in pairwise(constraint.sets):
        for dependent, primary in product(one.members, following.members):
            yield pair(
                resource=dependent,
                role=one.role,
                with_resource=primary,
                with_role=following.role,
                score=constraint.score,
            )


def _binds_start(constraint: Constraint) -> bool:
    """Tell whether every dependent needs every primary to be running."""
    match constraint:
        case Order(first_action="start" | "promote", then_action="start"):
            return True
        case Colocation(role=role):
            return role is not Role.PROMOTED
        case SetOrder(sets=sets) | SetColocation(sets=sets):
            return all(e.require_all and e.action in (None, "start") for e in sets)
        case _:
            return False


def _links(constraint: Constraint) -> Iterator[_Link]:
    match constraint:
        case Order():
            actions = (constraint.first_action, constraint.then_action)
            yield _order(constraint.first, constraint.then, constraint.kind, actions)
        case SetOrder(sets=sets):
            for each, first, then in _within(sets):
                actions = (each.action or "start", each.action or "start")
                yield _order(first, then, each.kind or constraint.kind, actions)
            for one, following in pairwise(sets):
                actions = (one.action or "start", following.action or "start")
                for first, then in product(one.members, following.members):
                    yield _order(first, then, constraint.kind, actions)
        case _:
            yield from map(_colocation, colocation_pairs(constraint))


def _within(
    sets: Sequence[ResourceSet],
) -> Iterator[tuple[ResourceSet, ResourceName, ResourceName]]:
    for each in sets:
        if each.sequential is not False:
            yield from ((each, *pair) for pair in pairwise(each.members))


def _order(first: str, then: str, kind: OrderKind, actions: tuple[str, str]) -> _Link:
    return _Link(first, then, "order", kind is OrderKind.MANDATORY, actions)


def _colocation(pair: Colocation) -> _Link:
    kind: RelationKind = "colocation" if pair.score >= 0 else "anti-colocation"
    return _Link(pair.with_resource, pair.resource, kind, abs(pair.score) >= INFINITY)


def starts_first(
    configuration: Configuration, top: Resource, primitive: Primitive
) -> bool:
    """Tell whether a primitive of `top` starts after no other resource."""
    is_first = primitive is next(iter(primitives_of(top)))
    return is_first and not prerequisites(configuration).get(top.name)
