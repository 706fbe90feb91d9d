"""Implicit orderings and colocations between group members.

Scheduler rules: ORD-11, PLC-71.
"""

from collections.abc import Callable
from dataclasses import dataclass

from clusterd.model.score import INFINITY
from clusterd.policy.order.orderings import order_resources
from clusterd.policy.unpack.colocations import add_colocation
from clusterd.policy.world.order_flags import (
    FIRST_BLOCKS_THEN,
    FIRST_FORCES_THEN,
    GRAPH_FIRST,
    GRAPH_THEN,
    ORDERED,
    STOP_BETWEEN,
    THEN_FORCES_FIRST,
)
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

_FORCE = FIRST_FORCES_THEN | FIRST_BLOCKS_THEN
_RULE = "ORD-11"


@dataclass(frozen=True, slots=True, kw_only=True)
class _Position:
    """A group member and its predecessors."""

    group: Resource
    member: Resource
    previous: Resource | None
    last_active: Resource | None
    """The nearest earlier member that is active."""
    promotable: bool


def order_group(
    w: World, group: Resource, constrain: Callable[[World, Resource], None]
) -> None:
    """Queue the orderings of a group; `constrain` does the same for its members."""
    order_resources(w, group, "stop", group, "stopped", FIRST_BLOCKS_THEN, _RULE)
    order_resources(w, group, "stopped", group, "start", ORDERED, _RULE)
    order_resources(w, group, "start", group, "running", FIRST_BLOCKS_THEN, _RULE)
    promotable = group.top_below_bundle.promotable
    previous: Resource | None = None
    last_active: Resource | None = None
    for member in group.children:
        constrain(w, member)
        place = _Position(
            group=group,
            member=member,
            previous=previous,
            last_active=last_active,
            promotable=promotable,
        )
        _order_member(w, place)
        previous = member
        if member.active:
            last_active = member


def _order_member(w: World, place: _Position) -> None:
    group, member, previous = place.group, place.member, place.previous
    if group.collocated and previous is not None:
        add_colocation(
            w,
            id=f"{group.id}-members",
            dependent=member,
            primary=previous,
            score=INFINITY,
            influence=member.critical,
        )
    _order_with_group(w, place)
    if not group.ordered:
        _order_start_with_group(w, place)
    elif previous is not None:
        _order_with_previous(w, place, previous)
        _order_with_last_active(w, place, previous)


def _order_with_group(w: World, place: _Position) -> None:
    """ORD-11.1 to 11.3: the group's own actions enclose those of its members."""
    group, member = place.group, place.member
    down, done = GRAPH_FIRST, GRAPH_THEN
    if group.ordered and place.previous is None:
        down, done = GRAPH_FIRST | ORDERED, FIRST_FORCES_THEN
    up = _FORCE | GRAPH_THEN
    if place.promotable:
        order_resources(w, group, "demote", member, "demote", down, _RULE)
        order_resources(w, member, "demote", group, "demoted", done, _RULE)
        order_resources(w, member, "promote", group, "promoted", up, _RULE)
        order_resources(w, group, "promote", member, "promote", GRAPH_FIRST, _RULE)
    order_resources(w, group, "stop", member, "stop", down, _RULE)
    order_resources(w, member, "stop", group, "stopped", done, _RULE)
    order_resources(w, group, "start", member, "start", GRAPH_FIRST, _RULE)
    order_resources(w, member, "start", group, "running", up, _RULE)


def _order_start_with_group(w: World, place: _Position) -> None:
    """Tie an unordered group's member to the group's start (ORD-11.4)."""
    flags = _FORCE | GRAPH_FIRST
    tasks = ("start", "promote") if place.promotable else ("start",)
    for task in tasks:
        order_resources(w, place.group, task, place.member, task, flags, _RULE)


def _order_with_previous(w: World, place: _Position, previous: Resource) -> None:
    """Order a member relative to the previous one (ORD-11.4)."""
    member = place.member
    order_resources(w, previous, "start", member, "start", _FORCE, _RULE)
    between = ORDERED | STOP_BETWEEN
    order_resources(w, member, "stop", previous, "stop", between, _RULE)
    if member.active and not previous.active:
        flags = THEN_FORCES_FIRST | FIRST_BLOCKS_THEN
        order_resources(w, member, "stop", previous, "start", flags, _RULE)
    if place.promotable:
        order_resources(w, previous, "promote", member, "promote", _FORCE, _RULE)
        order_resources(w, member, "demote", previous, "demote", ORDERED, _RULE)


def _order_with_last_active(w: World, place: _Position, previous: Resource) -> None:
    """Keep the stop order across inactive members (ORD-11.5)."""
    member, earlier = place.member, place.last_active
    if member.active and not previous.active and earlier is not None:
        order_resources(w, member, "stop", earlier, "stop", ORDERED, "ORD-11.5")
