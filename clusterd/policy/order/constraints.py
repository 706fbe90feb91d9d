"""Read `rsc_order` constraints, with sets, tags and templates.

Scheduler rules: ORD-1..9.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from enum import Enum
from itertools import pairwise

from clusterd.model.cib import CibConstraint, ResourceSet
from clusterd.policy.act.actions import named_pseudo
from clusterd.policy.order.keys import INVERSE, task_key
from clusterd.policy.order.orderings import order, order_resources
from clusterd.policy.unpack.lookup import expand_set, find_referenced, named_members
from clusterd.policy.unpack.values import parse_bool, parse_int, parse_score
from clusterd.policy.world.order_flags import (
    ASYMMETRIC,
    FIRST_BLOCKS_THEN,
    FIRST_FORCES_THEN,
    GRAPH_THEN,
    MIN_RUNNABLE,
    ORDERED,
    SERIALIZE,
    THEN_FORCES_FIRST,
)
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

_COUNTED = MIN_RUNNABLE | GRAPH_THEN
"""The flags of an edge into a pseudo-action that needs only some of its inputs."""
Getter = Callable[[str], str | None]
"""Reads an XML attribute of a constraint or of a set."""


class OrderKind(Enum):
    """`kind` of an ordering."""

    MANDATORY = "Mandatory"
    OPTIONAL = "Optional"
    SERIALIZE = "Serialize"


@dataclass(frozen=True, slots=True, kw_only=True)
class _Set:
    """A resource set with its members resolved."""

    id: str
    members: tuple[Resource, ...]
    task: str
    sequential: bool | None
    """None if unset, which means true within a set but false between sets (ORD-7)."""
    require_all: bool
    kind: OrderKind
    symmetric: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class _Pair:
    """Two consecutive sets, in the order in which their actions run."""

    id: str
    first: _Set
    first_task: str
    then: _Set
    then_task: str
    flags: int
    inverted: bool


def unpack_order(w: World, constraint: CibConstraint) -> None:
    """Queue the orderings of one `rsc_order` (ORD-1..9)."""
    constraint = _expand_tags(w, constraint)
    if constraint.sets:
        unpack_sets(w, constraint)
        return
    first = _find_constrained(w, constraint, constraint.get("first"))
    then = _find_constrained(w, constraint, constraint.get("then"))
    if first is not None and then is not None:
        _order_simple(w, constraint, first, then)


def _order_simple(
    w: World, constraint: CibConstraint, first: Resource, then: Resource
) -> None:
    """Queue an `rsc_order` without sets, and its inverse (ORD-4, ORD-5)."""
    name, kind = constraint.id, order_kind(w, constraint.get)
    first_task = constraint.get("first-action") or "start"
    then_task = constraint.get("then-action") or first_task
    symmetric = is_symmetric(kind, constraint.get("symmetrical"))
    flags = forward_flags(kind, first_task, symmetric=symmetric)
    if needed := _needed_instances(constraint, first):
        enough = named_pseudo(w, f"clone-one-or-more:{name}")
        enough.required_runnable = needed
        for instance in first.children:
            key = task_key(instance, first_task)
            order(w, instance, None, key, None, enough, "", _COUNTED, name)
        key = task_key(then, then_task)
        order(w, None, enough, "", then, None, key, flags | FIRST_BLOCKS_THEN, name)
    else:
        order_resources(w, first, first_task, then, then_task, flags, name)
    if symmetric:
        undo_then = inverse_task(w, then_task, name)
        undo_first = inverse_task(w, first_task, name)
        if undo_then is not None and undo_first is not None:
            flags = inverse_flags(kind)
            order_resources(w, then, undo_then, first, undo_first, flags, name)


def _expand_tags(w: World, constraint: CibConstraint) -> CibConstraint:
    """Replace templates and tags by their members, using sets if needed (ORD-8)."""
    if constraint.sets:
        sets = tuple(expand_set(w, each) for each in constraint.sets)
        return replace(constraint, sets=sets)
    first, then = constraint.get("first"), constraint.get("then")
    if first is None or then is None:
        return constraint
    if named_members(w, first) is None and named_members(w, then) is None:
        return constraint
    sets = (_side(w, constraint, "first", first), _side(w, constraint, "then", then))
    return replace(constraint, sets=sets)


def _side(w: World, constraint: CibConstraint, side: str, name: str) -> ResourceSet:
    """Make a set of one side of a simple ordering."""
    attributes: dict[str, str] = {}
    members = named_members(w, name)
    if members is not None:
        attributes["sequential"] = "false"
    action = constraint.get(f"{side}-action")
    if action is not None:
        attributes["action"] = action
    return ResourceSet(
        id=f"{constraint.id}-{side}",
        members=(name,) if members is None else members,
        attributes=attributes,
    )


def unpack_sets(w: World, constraint: CibConstraint) -> None:
    """Queue the orderings within and between the sets."""
    kind = order_kind(w, constraint.get)
    sets: list[_Set] = []
    for each in constraint.sets:
        found = _read_set(w, constraint, each, kind)
        if found is None:
            return
        sets.append(found)
    previous: _Set | None = None
    for one in sets:
        _order_within(w, constraint.id, one)
        if previous is not None:
            _order_between(w, constraint, kind, previous, one)
        previous = one


def order_kind(w: World, get: Getter) -> OrderKind:
    """Read `kind`, falling back to the legacy `score` (ORD-1)."""
    written = get("kind")
    if written is not None:
        return _named_kind(w, written)
    score = get("score")
    if score is not None and parse_score(w, score) == 0:
        return OrderKind.OPTIONAL
    return OrderKind.MANDATORY


def _named_kind(w: World, written: str) -> OrderKind:
    for kind in OrderKind:
        if written.lower() == kind.value.lower():
            return kind
    w.notices.append(
        f"ordering kind '{written}' is not Optional, Mandatory or Serialize;"
        " using Mandatory"
    )
    return OrderKind.MANDATORY


def _read_set(
    w: World, constraint: CibConstraint, one: ResourceSet, kind: OrderKind
) -> _Set | None:
    """Find the members; None if one of them is unknown (ORD-9)."""
    members: list[Resource] = []
    for name in one.members:
        resource = _find_constrained(w, constraint, name)
        if resource is None:
            return None
        members.append(resource)
    own_kind = kind_of_set(w, one.get, kind)
    own, common = one.get("symmetrical"), constraint.get("symmetrical")
    return _Set(
        id=one.id,
        members=tuple(members),
        task=one.get("action") or "start",
        sequential=_flag(one, "sequential"),
        require_all=_flag(one, "require-all") is not False,
        kind=own_kind,
        symmetric=is_symmetric(own_kind, own, common),
    )


def _find_constrained(
    w: World, constraint: CibConstraint, name: str | None
) -> Resource | None:
    """Find the named resource; an instance stands for its clone (ORD-9).

    If there is none, add a notice and return None.
    """
    found = find_referenced(w, name) if name else None
    if found is None:
        w.notices.append(
            f"ordering '{constraint.id}' (line {constraint.line}) ignored:"
            f" there is no resource '{name or ''}'"
        )
    return found


def kind_of_set(w: World, get: Getter, default: OrderKind) -> OrderKind:
    """Read a set's own `kind` (ORD-6)."""
    written = get("kind")
    return default if written is None else _named_kind(w, written)


def _flag(one: ResourceSet, name: str) -> bool | None:
    written = one.get(name)
    return None if written is None else parse_bool(written)


def is_symmetric(kind: OrderKind, *written: str | None) -> bool:
    """Return whether the inverse ordering also applies (ORD-2).

    `written` holds the applicable `symmetrical` values, the most specific first.
    """
    if kind is OrderKind.SERIALIZE:
        return False
    for text in written:
        if text is not None and (value := parse_bool(text)) is not None:
            return value
    return True


def _order_within(w: World, constraint_id: str, one: _Set) -> None:
    """Order the members of one set (ORD-6)."""
    flags = forward_flags(one.kind, one.task, symmetric=one.symmetric)
    if one.kind is OrderKind.SERIALIZE:
        for index, first in enumerate(one.members):
            for then in one.members[index + 1 :]:
                order_resources(
                    w, first, one.task, then, one.task, flags, constraint_id
                )
        return
    if one.sequential is False or len(one.members) <= 1:
        return
    inverse = inverse_task(w, one.task, constraint_id) if one.symmetric else None
    for first, then in pairwise(one.members):
        order_resources(w, first, one.task, then, one.task, flags, constraint_id)
        if inverse is not None:
            backward = inverse_flags(one.kind)
            order_resources(w, then, inverse, first, inverse, backward, constraint_id)


def forward_flags(kind: OrderKind, first_task: str, *, symmetric: bool) -> int:
    """Return the flags for the ordering's configured direction (ORD-3)."""
    match kind:
        case OrderKind.OPTIONAL:
            return ORDERED
        case OrderKind.SERIALIZE:
            return ORDERED | SERIALIZE
        case OrderKind.MANDATORY:
            if not symmetric:
                return ORDERED | ASYMMETRIC
            if first_task in {"start", "promote", "migrate_from"}:
                return ORDERED | FIRST_FORCES_THEN | FIRST_BLOCKS_THEN
            return ORDERED | FIRST_FORCES_THEN


def inverse_task(w: World, task: str, constraint_id: str) -> str | None:
    """Return the task that undoes `task`; None, with a notice, if there is none."""
    found = INVERSE.get(task)
    if found is None:
        w.notices.append(
            f"ordering '{constraint_id}': action '{task}' has no inverse,"
            " so the reverse ordering is skipped"
        )
    return found


def inverse_flags(kind: OrderKind) -> int:
    """Return the flags of the inverse of a symmetric ordering (ORD-3)."""
    if kind is OrderKind.MANDATORY:
        return ORDERED | THEN_FORCES_FIRST
    return ORDERED


def _order_between(
    w: World, constraint: CibConstraint, kind: OrderKind, first: _Set, then: _Set
) -> None:
    """ORD-7: kind and symmetry are the constraint's; the inverse swaps the sets."""
    symmetric = is_symmetric(kind, constraint.get("symmetrical"))
    forward = _Pair(
        id=constraint.id,
        first=first,
        first_task=first.task,
        then=then,
        then_task=then.task,
        flags=forward_flags(kind, first.task, symmetric=symmetric),
        inverted=False,
    )
    _order_pair(w, forward)
    if not symmetric:
        return
    first_task = inverse_task(w, then.task, constraint.id)
    then_task = inverse_task(w, first.task, constraint.id)
    if first_task is None or then_task is None:
        return
    backward = _Pair(
        id=constraint.id,
        first=then,
        first_task=first_task,
        then=first,
        then_task=then_task,
        flags=inverse_flags(kind),
        inverted=True,
    )
    _order_pair(w, backward)


def _order_pair(w: World, pair: _Pair) -> None:
    if _one_is_enough(pair):
        _order_after_one(w, pair)
        return
    firsts, thens = pair.first.members, pair.then.members
    if pair.first.sequential:
        firsts = firsts[:1] if pair.inverted else firsts[-1:]
    if pair.then.sequential:
        thens = thens[-1:] if pair.inverted else thens[:1]
    for first in firsts:
        for then in thens:
            order_resources(
                w, first, pair.first_task, then, pair.then_task, pair.flags, pair.id
            )


def _one_is_enough(pair: _Pair) -> bool:
    """Return whether `require-all=false` applies; it does not to stops (ORD-7)."""
    ending = {"stop", "demote"}
    return not pair.first.require_all and ending.isdisjoint(
        (pair.first.task, pair.first_task)
    )


def _order_after_one(w: World, pair: _Pair) -> None:
    enough = named_pseudo(w, f"one-or-more:{pair.first.id}")
    enough.required_runnable = 1
    for first in pair.first.members:
        key = task_key(first, pair.first_task)
        order(w, first, None, key, None, enough, "", _COUNTED, pair.id)
    for then in pair.then.members:
        key = task_key(then, pair.then_task)
        flags = pair.flags | FIRST_BLOCKS_THEN
        order(w, None, enough, "", then, None, key, flags, pair.id)


def _needed_instances(constraint: CibConstraint, first: Resource) -> int:
    """Return how many instances of the first resource suffice; 0: all (ORD-5)."""
    if not first.is_clone:
        return 0
    minimum = first.meta.get("clone-min")
    if minimum is not None and (number := parse_int(minimum)) is not None:
        return max(number, 0)
    written = constraint.get("require-all")
    if written is not None and parse_bool(written) is False:
        return 1
    return 0
