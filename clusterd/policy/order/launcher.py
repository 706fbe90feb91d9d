"""Order resources relative to their container or remote connection.

A launcher is the resource that runs a guest node or contains another resource. See also
PLC-133, PLC-164 and PLC-165.

Scheduler rules: ORD-45.
"""

from clusterd.model.score import INFINITY
from clusterd.policy.order.keys import task_key
from clusterd.policy.order.orderings import order, order_resources
from clusterd.policy.unpack.colocations import add_colocation
from clusterd.policy.world.order_flags import (
    FIRST_BLOCKS_THEN,
    FIRST_FORCES_THEN,
    ORDERED,
    THEN_FORCES_FIRST,
)
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.score_label import Label
from clusterd.policy.world.scores import set_score
from clusterd.policy.world.world import World

_BUNDLE_CONNECTION_SCORE = 10000
"""Not infinite: the container may run on a remote node (PLC-133)."""


def ban_remote_nodes(w: World, resource: Resource) -> None:
    """Keep fence devices and connections on full cluster nodes (PLC-164)."""
    if resource.fence_device or resource.remote_connection:
        _ban_remote(w, resource)


def order_with_launcher(w: World, resource: Resource, launcher: Resource) -> None:
    """Order and colocate a resource with its launcher (ORD-45)."""
    if resource.remote_connection:
        _constrain_connection(w, resource, launcher)
    else:
        remote = _connection_within(launcher)
        if remote is not None:
            _bind_to_node_of(w, resource, remote)
            return
    flags = FIRST_FORCES_THEN | FIRST_BLOCKS_THEN
    order_resources(w, launcher, "start", resource, "start", flags, "ORD-45")
    flags = THEN_FORCES_FIRST
    order_resources(w, resource, "stop", launcher, "stop", flags, "ORD-45")
    add_colocation(
        w,
        id=f"{resource.id}-with-{launcher.id}",
        dependent=resource,
        primary=launcher,
        score=_BUNDLE_CONNECTION_SCORE if resource.bundle is not None else INFINITY,
        influence=True,
    )


def _constrain_connection(w: World, connection: Resource, launcher: Resource) -> None:
    """Forbid nested guests; probe the launcher before its connection stops."""
    if connection.bundle is None:
        _ban_remote(w, launcher)
    probe, stop = task_key(launcher, "monitor"), task_key(connection, "stop")
    order(w, launcher, None, probe, connection, None, stop, ORDERED, "ORD-45")


def _connection_within(launcher: Resource) -> Resource | None:
    """Return the connection to the node that `launcher` provides, if any (PLC-165)."""
    if launcher.remote_connection:
        return launcher
    for each in launcher.launched:
        if each.remote_connection:
            return each
    return None


def _bind_to_node_of(w: World, resource: Resource, connection: Resource) -> None:
    scores = resource.table.scores
    for node in scores:
        if node.connection is not connection:
            what = Label(f"must run on node {connection.id}", "PLC-165")
            set_score(w, resource, node, -INFINITY, what)


def _ban_remote(w: World, resource: Resource) -> None:
    """Set the score to -INFINITY on every node that has a connection (PLC-164)."""
    scores = resource.table.scores
    for node in scores:
        if node.connection is not None:
            what = Label("cannot run on remote or guest nodes", "PLC-164")
            set_score(w, resource, node, -INFINITY, what)
