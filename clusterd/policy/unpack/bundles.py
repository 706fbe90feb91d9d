"""Expand a CIB container bundle into the resources that the scheduler places.

These are the containers, their IP addresses, their Pacemaker Remote connections and the
clone of the bundled primitive.

Scheduler rules: INP-70..73.
"""

from clusterd.model.cib import CibBundle
from clusterd.model.score import INFINITY
from clusterd.policy.unpack.builders import (
    build_clone,
    build_primitive,
    init_score_table,
)
from clusterd.policy.unpack.bundle_settings import BundleSettings, read_settings
from clusterd.policy.unpack.implicit_resources import (
    address_element,
    bundle_connection_element,
    bundled_clone_element,
    container_element,
)
from clusterd.policy.unpack.meta_attributes import apply_meta_attributes, final_meta
from clusterd.policy.unpack.nodes import remote_node
from clusterd.policy.world.enums import Kind, ProbeMode
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Replica, Resource
from clusterd.policy.world.score_label import Label
from clusterd.policy.world.scores import set_score
from clusterd.policy.world.world import World

_OWN_NODE_SCORE = 500
"""A bundled instance's score on its own bundle node (INP-73)."""


def build_bundle(w: World, cib: CibBundle) -> Resource:
    """Build a bundle and its parts. Raises InvalidResourceError."""
    settings = read_settings(cib)
    bundle = Resource(
        id=cib.id,
        kind=Kind.BUNDLE,
        cib=cib,
        base_id=cib.id,
        param_blocks=cib.params,
        clone_max=settings.replicas,
        clone_node_max=settings.per_host,
        unique=settings.per_host > 1,
    )
    bundle.meta = final_meta(w, bundle)
    apply_meta_attributes(w, bundle)
    _build_inside(w, bundle, settings)
    for number in range(settings.replicas):
        _build_replica(w, bundle, settings, number)
    if bundle.bundled_clone is not None:
        bundle.children.append(bundle.bundled_clone)
    init_score_table(w, bundle)
    return bundle


def _build_inside(w: World, bundle: Resource, settings: BundleSettings) -> None:
    """Build the clone of the bundled primitive, if there is one (INP-71)."""
    child = settings.cib.child
    if child is None:
        return
    clone = build_clone(w, bundled_clone_element(settings, child), bundle)
    clone.notify = any(instance.notify for instance in clone.children)
    clone.bundle = bundle
    bundle.bundled_clone = clone
    for instance in clone.children:
        instance.bundle = bundle


def _build_replica(
    w: World, bundle: Resource, settings: BundleSettings, number: int
) -> None:
    """Build container, address and connection of one replica (INP-72)."""
    container = _part(
        bundle, build_primitive(w, container_element(settings, number), bundle)
    )
    replica = Replica(number=number, container=container)
    container.replica = replica
    container.number = number
    bundle.replicas.append(replica)
    if settings.addresses:
        replica.address = settings.addresses[number]
        element = address_element(settings, number)
        replica.ip = _part(bundle, build_primitive(w, element, bundle))
        replica.ip.replica = replica
    if bundle.bundled_clone is not None:
        _connect(w, bundle, settings, replica)


def _part(bundle: Resource, part: Resource) -> Resource:
    part.bundle = bundle
    bundle.children.append(part)
    return part


def _connect(
    w: World, bundle: Resource, settings: BundleSettings, replica: Replica
) -> None:
    """Build the connection and tie the bundle node to its instance (INP-73)."""
    clone = bundle.bundled_clone
    assert clone is not None
    node = _bundle_node(w, settings.node_name(replica.number))
    element = bundle_connection_element(settings, replica.number)
    connection = _part(bundle, build_primitive(w, element, bundle))
    for other in connection.table.scores:
        if other.is_remote:
            what = Label("cannot run on remote or guest nodes", "PLC-164")
            set_score(w, connection, other, -INFINITY, what)
    connection.replica = replica
    connection.launcher = replica.container
    replica.container.launched.append(connection)
    replica.connection = connection
    replica.node = node
    replica.child = next(
        each for each in clone.children if each.number == replica.number
    )
    replica.child.replica = replica
    _confine(replica.child, node)
    if w.trail:
        what = Label("its container's node", "PLC-132")
        replica.child.score_parts = [(node, what, _OWN_NODE_SCORE, bundle.id)]
    clone.table.scores[node] = -INFINITY


def _bundle_node(w: World, name: str) -> Node:
    """Return the bundle node, banned for all but its own instance (INP-73).

    Resources that were read before this bundle may already have a score for it.
    """
    node = remote_node(w, name)
    node.score = -INFINITY
    node.probe_mode = ProbeMode.NEVER
    node.attributes["#kind"] = "container"
    for known in w.by_id.values():
        if node in known.table.scores:
            what = Label("bundle node is reserved for its replica", "INP-73")
            set_score(w, known, node, -INFINITY, what)
            known.table.modes[node] = ProbeMode.NEVER
    return node


def _confine(instance: Resource, node: Node) -> None:
    """Reset the instance's table to its own bundle node."""
    table = instance.table
    table.scores = {node: _OWN_NODE_SCORE}
    table.modes = {node: ProbeMode.EXCLUSIVE}
    table.counts = {}
