"""Choose a node for each replica of a container bundle and for the replica's parts.

The parts are its container, IP address, Pacemaker Remote connection and bundled
instance.

Scheduler rules: PLC-130..132.
"""

from clusterd.model.score import INFINITY
from clusterd.policy.assign.dispatch import assign
from clusterd.policy.assign.distribution import Limits, distribute
from clusterd.policy.assign.instance_order import sort_instances
from clusterd.policy.assign.migration_threshold import threshold_reached
from clusterd.policy.output.scores import print_scores
from clusterd.policy.unpack.colocations import add_colocation
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Replica, Resource
from clusterd.policy.world.score_label import Label
from clusterd.policy.world.scores import set_score
from clusterd.policy.world.world import World


def assign_bundle(
    w: World, bundle: Resource, prefer: Node | None, *, final: bool
) -> Node | None:
    """Distribute the containers (PLC-130), then assign each replica's other parts.

    If a dependent has already caused the assignment, it runs a second time, as in
    Pacemaker. That run prints the scores again and changes nothing.
    """
    if bundle.assigning:
        return None
    bundle.assigning = True
    print_scores(w, "pcmk__bundle_assign", bundle)
    containers = sort_instances(w, [replica.container for replica in bundle.replicas])
    limits = Limits(total=bundle.clone_max, per_node=bundle.clone_node_max)
    distribute(w, bundle, containers, limits)
    for replica in bundle.replicas:
        _assign_replica(w, bundle, replica, prefer, final=final)
    if bundle.bundled_clone is not None:
        _assign_bundled_clone(w, bundle, bundle.bundled_clone, prefer, final=final)
    bundle.assigning = False
    bundle.assigned = True
    return None


def _assign_replica(
    w: World, bundle: Resource, replica: Replica, prefer: Node | None, *, final: bool
) -> None:
    """Assign address, connection and bundled instance of one replica (PLC-131)."""
    if replica.ip is not None:
        assign(w, replica.ip, prefer, final=final)
    if replica.connection is not None:
        _keep_beside_connection(w, replica, replica.connection)
        assign(w, replica.connection, prefer, final=final)
    clone = bundle.bundled_clone
    if replica.child is None or replica.node is None or clone is None:
        return
    _confine(w, replica.child, replica.node)
    before, clone.assigning = clone.assigning, True
    assign(w, replica.child, replica.node, final=final)
    clone.assigning = before


def _keep_beside_connection(w: World, replica: Replica, connection: Resource) -> None:
    """Colocate a replica's connection with that of the remote node hosting it."""
    host = replica.container.assigned_node
    if host is None or not host.is_remote or host.connection is None:
        return
    add_colocation(
        w,
        id="#replica-remote-with-host-remote",
        dependent=connection,
        primary=host.connection,
        score=INFINITY,
    )


def _confine(w: World, instance: Resource, own: Node) -> None:
    """Restrict a bundled instance to its own bundle node."""
    scores = instance.table.scores
    for node in scores:
        if node is not own:
            why = Label("not its container's node", "PLC-132")
            set_score(w, instance, node, -INFINITY, why)
        elif not threshold_reached(w, instance, node):
            why = Label("its container's node", "PLC-132")
            set_score(w, instance, node, INFINITY, why)


def _assign_bundled_clone(
    w: World, bundle: Resource, clone: Resource, prefer: Node | None, *, final: bool
) -> None:
    """Restrict the bundled clone to the bundle's nodes and assign it (PLC-132)."""
    own = {replica.node for replica in bundle.replicas}
    scores = clone.table.scores
    for node in scores:
        scores[node] = 0 if node in own else -INFINITY
    assign(w, clone, prefer, final=final)
