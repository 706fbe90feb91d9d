"""Implicit orderings between a clone and its instances.

Scheduler rules: ORD-12..14.
"""

from collections.abc import Callable

from clusterd.policy.order.orderings import order_resources
from clusterd.policy.world.order_flags import (
    FIRST_BLOCKS_THEN,
    GRAPH_FIRST,
    GRAPH_THEN,
    ORDERED,
)
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

_RESTART = (
    ("stopped", "start"),
    ("stopped", "promote"),
    ("demoted", "stop"),
    ("demoted", "start"),
    ("demoted", "promote"),
    ("running", "promote"),
    ("demote", "demoted"),
)
"""The (first, then) task pairs of a promotable clone or bundle (ORD-14)."""


def order_clone(
    w: World, clone: Resource, constrain: Callable[[World, Resource], None]
) -> None:
    """Queue the orderings of a clone; `constrain` does the same for its instances."""
    _order_itself(w, clone)
    if clone.ordered:
        clone.children.sort(key=lambda instance: instance.number)
    for index, instance in enumerate(clone.children):
        constrain(w, instance)
        _order_instance(w, clone, instance)
        if clone.ordered:
            for later in clone.children[index + 1 :]:
                _order_two(w, instance, later)
    if clone.promotable:
        order_promotable_restart(w, clone)
        _order_promotions(w, clone)


def _order_itself(w: World, clone: Resource) -> None:
    order_resources(w, clone, "stopped", clone, "start", ORDERED, "ORD-12")
    order_resources(w, clone, "start", clone, "running", FIRST_BLOCKS_THEN, "ORD-12")
    order_resources(w, clone, "stop", clone, "stopped", FIRST_BLOCKS_THEN, "ORD-12")
    if clone.promotable:
        flags = FIRST_BLOCKS_THEN
        order_resources(w, clone, "demoted", clone, "stop", ORDERED, "ORD-12")
        order_resources(w, clone, "running", clone, "promote", flags, "ORD-12")


def _order_instance(w: World, clone: Resource, instance: Resource) -> None:
    flags = FIRST_BLOCKS_THEN | GRAPH_FIRST
    order_resources(w, clone, "start", instance, "start", flags, "ORD-12")
    order_resources(w, instance, "start", clone, "running", GRAPH_THEN, "ORD-12")
    order_resources(w, clone, "stop", instance, "stop", GRAPH_FIRST, "ORD-12")
    order_resources(w, instance, "stop", clone, "stopped", GRAPH_THEN, "ORD-12")


def _order_two(w: World, earlier: Resource, later: Resource) -> None:
    order_resources(w, earlier, "start", later, "start", ORDERED, "ORD-12")
    order_resources(w, later, "stop", earlier, "stop", ORDERED, "ORD-12")


def order_promotable_restart(w: World, collective: Resource) -> None:
    """Order demote, stop, start and promote of a clone or bundle (ORD-14)."""
    for first, then in _RESTART:
        order_resources(w, collective, first, collective, then, ORDERED, "ORD-14")


def _order_promotions(w: World, clone: Resource) -> None:
    """Order the instances' promotes and demotes within the clone's (ORD-13)."""
    previous: Resource | None = None
    for one in clone.children:
        order_resources(w, one, "demote", one, "promote", ORDERED, "ORD-13")
        order_resources(w, clone, "promote", one, "promote", ORDERED, "ORD-13")
        order_resources(w, one, "promote", clone, "promoted", ORDERED, "ORD-13")
        if clone.ordered and previous is not None:
            order_resources(w, previous, "promote", one, "promote", ORDERED, "ORD-13")
        order_resources(w, clone, "demote", one, "demote", GRAPH_FIRST, "ORD-13")
        order_resources(w, one, "demote", clone, "demoted", GRAPH_THEN, "ORD-13")
        if clone.ordered and previous is not None:
            order_resources(w, one, "demote", previous, "demote", ORDERED, "ORD-13")
        previous = one
