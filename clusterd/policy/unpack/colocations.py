"""Colocation constraints and the two lists each is kept in (PLC-42, PLC-44a)."""

from bisect import bisect_left

from clusterd.model.score import INFINITY
from clusterd.policy.order.orderings import order_anti_colocation
from clusterd.policy.world.constraint import Colocation
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.role import Role
from clusterd.policy.world.world import World


def add_colocation(
    w: World,
    *,
    id: str,  # noqa: A002  # The field's own word, as in the XML.
    dependent: Resource,
    primary: Resource,
    score: int,
    dependent_role: Role = Role.UNKNOWN,
    primary_role: Role = Role.UNKNOWN,
    attribute: str = "#uname",
    influence: bool = True,
    explicit: bool = False,
) -> None:
    """Add "`dependent` goes where `primary` is"; a score of 0 says nothing (PLC-42).

    The role STARTED means any. `explicit`: written in the CIB. -INFINITY also orders
    the stop of one before the start of the other (ORD-60).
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


def insert_by_primary(colocations: list[Colocation], new: Colocation) -> None:
    """Keep a this-with list sorted by the primaries (PLC-44a)."""
    at = bisect_left(colocations, _rank(new.primary), key=lambda c: _rank(c.primary))
    colocations.insert(at, new)


def insert_by_dependent(colocations: list[Colocation], new: Colocation) -> None:
    """Keep a with-this list sorted by the dependents (PLC-44a)."""
    at = bisect_left(
        colocations, _rank(new.dependent), key=lambda c: _rank(c.dependent)
    )
    colocations.insert(at, new)


def _filter(role: Role) -> Role:
    return Role.UNKNOWN if role is Role.STARTED else role


def _rank(resource: Resource) -> tuple[int, int, bool, str]:
    """Order of PLC-44a: smaller ranks come first."""
    plain_clone = resource.is_clone and not resource.promotable
    return (-resource.priority, -resource.kind, plain_clone, resource.id)
