"""Implicit orderings and colocations within a bundle.

Scheduler rules: ORD-15, PLC-133.
"""

from collections.abc import Callable

from clusterd.model.score import INFINITY
from clusterd.policy.order.clone import order_promotable_restart
from clusterd.policy.order.orderings import order_resources
from clusterd.policy.unpack.colocations import add_colocation
from clusterd.policy.world.order_flags import (
    FIRST_BLOCKS_THEN,
    GRAPH_FIRST,
    GRAPH_THEN,
    GUEST_OK,
    THEN_FORCES_FIRST,
)
from clusterd.policy.world.resource import Replica, Resource
from clusterd.policy.world.world import World

_RULE = "ORD-15"


def order_bundle(
    w: World, bundle: Resource, constrain: Callable[[World, Resource], None]
) -> None:
    """Queue the orderings of a bundle; `constrain` does the same for its parts."""
    for replica in bundle.replicas:
        constrain(w, replica.container)
        _order_replica(w, bundle, replica)
        if replica.ip is not None:
            constrain(w, replica.ip)
            _order_address(w, replica.ip, replica.container)
        if replica.connection is not None:
            constrain(w, replica.connection)
    if bundle.bundled_clone is not None:
        _order_bundled(w, bundle, bundle.bundled_clone, constrain)


def _order_replica(w: World, bundle: Resource, replica: Replica) -> None:
    container = replica.container
    flags = FIRST_BLOCKS_THEN | GRAPH_FIRST
    order_resources(w, bundle, "start", container, "start", flags, _RULE)
    if replica.child is not None:
        order_resources(w, bundle, "stop", replica.child, "stop", GRAPH_FIRST, _RULE)
    order_resources(w, bundle, "stop", container, "stop", GRAPH_FIRST, _RULE)
    order_resources(w, container, "start", bundle, "running", GRAPH_THEN, _RULE)
    order_resources(w, container, "stop", bundle, "stopped", GRAPH_THEN, _RULE)


def _order_address(w: World, address: Resource, container: Resource) -> None:
    flags = FIRST_BLOCKS_THEN | GUEST_OK
    order_resources(w, address, "start", container, "start", flags, _RULE)
    flags = THEN_FORCES_FIRST | GUEST_OK
    order_resources(w, container, "stop", address, "stop", flags, _RULE)
    add_colocation(
        w,
        id=f"{address.id}-with-{container.id}",
        dependent=address,
        primary=container,
        score=INFINITY,
        influence=True,
    )


def _order_bundled(
    w: World,
    bundle: Resource,
    clone: Resource,
    constrain: Callable[[World, Resource], None],
) -> None:
    _order_down(w, bundle, clone, "start", "running")
    _order_down(w, bundle, clone, "stop", "stopped")
    constrain(w, clone)
    if clone.promotable:
        order_promotable_restart(w, bundle)
        _order_down(w, bundle, clone, "demote", "demoted")
        _order_down(w, bundle, clone, "promote", "promoted")


def _order_down(
    w: World, bundle: Resource, clone: Resource, task: str, completed: str
) -> None:
    """Order the bundled clone's task between the bundle's task and its completion."""
    order_resources(w, bundle, task, clone, task, GRAPH_FIRST, _RULE)
    order_resources(w, clone, completed, bundle, completed, GRAPH_THEN, _RULE)
