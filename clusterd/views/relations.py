"""List the order and colocation constraints as relations of top-level resources."""

from collections.abc import Iterator, Sequence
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
from clusterd.model.resource import Role
from clusterd.model.score import INFINITY
from clusterd.state.documents import RelationDocument, RelationKind

PAIRS_MAX = 5000
"""Two sets relate every pair of their members, so their number needs a limit."""


class _Link(NamedTuple):
    primary: str
    dependent: str
    kind: RelationKind
    is_mandatory: bool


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
        {
            "primary": link.primary,
            "dependent": link.dependent,
            "kind": link.kind,
            "mandatory": link.is_mandatory,
            "constraint": name,
        }
        for link, name in dict.fromkeys(islice(pairs(), PAIRS_MAX))
        if link.primary != link.dependent
    ]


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
            yield _order(constraint.first, constraint.then, constraint.kind)
        case Colocation():
            yield _colocation(
                constraint.with_resource, constraint.resource, constraint.score
            )
        case SetOrder(sets=sets):
            for each, first, then in _within(sets):
                yield _order(first, then, each.kind or constraint.kind)
            for first, then in _between(sets):
                yield _order(first, then, constraint.kind)
        case SetColocation(sets=sets):
            for each, primary, dependent in _within(sets):
                score = constraint.score if each.score is None else each.score
                yield _colocation(primary, dependent, score)
            for dependent, primary in _between(sets):
                yield _colocation(primary, dependent, constraint.score)
        case _:
            return


def _within(sets: Sequence[ResourceSet]) -> Iterator[tuple[ResourceSet, str, str]]:
    for each in sets:
        if each.sequential is not False:
            yield from ((each, *pair) for pair in pairwise(each.members))


def _between(sets: Sequence[ResourceSet]) -> Iterator[tuple[str, str]]:
    for one, following in pairwise(sets):
        yield from product(one.members, following.members)


def _order(first: str, then: str, kind: OrderKind) -> _Link:
    return _Link(first, then, "order", kind is OrderKind.MANDATORY)


def _colocation(primary: str, dependent: str, score: int) -> _Link:
    kind: RelationKind = "colocation" if score >= 0 else "anti-colocation"
    return _Link(primary, dependent, kind, abs(score) >= INFINITY)
