"""Assignment of a bundle's containers, connections and instances."""

from clusterd.model.score import INFINITY
from clusterd.policy.assign.assignment import assign
from clusterd.policy.world.enums import Kind, NodeKind
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Replica, Resource
from clusterd.policy.world.world import World
from tests.unit.policy.assign.builders import (
    a_clone,
    a_node,
    a_primitive,
    a_world,
    colocate,
)


def _bundle(w: World, replicas: int) -> Resource:
    """Return a bundle of `replicas` containers with one instance in each."""
    bundle = Resource(id="web", kind=Kind.BUNDLE, cib=None)
    bundle.table.scores = dict.fromkeys(w.nodes, 0)
    bundle.clone_max, bundle.clone_node_max = replicas, 1
    w.resources.append(bundle)
    hosts = list(w.nodes)
    clone = a_clone(w, "app", replicas)
    w.resources.remove(clone)
    clone.parent, clone.bundle, bundle.bundled_clone = bundle, bundle, clone
    for number in range(replicas):
        replica = Replica(number, a_primitive(w, f"web-{number}", parent=bundle))
        replica.container.table.scores = dict.fromkeys(hosts, 0)
        replica.node = _bundle_node(w, f"node-{number}", replica, bundle)
        replica.child = clone.children[number]
        replica.child.table.scores = {replica.node: 500}
        clone.table.scores[replica.node] = -INFINITY
        bundle.replicas.append(replica)
        for part in (replica.container, replica.connection, replica.child):
            assert part is not None
            part.bundle, part.replica = bundle, replica
    bundle.children.append(clone)
    return bundle


def _bundle_node(w: World, name: str, replica: Replica, bundle: Resource) -> Node:
    connection = a_primitive(w, name, parent=bundle)
    connection.remote_connection, connection.launcher = True, replica.container
    connection.node_name, replica.connection = name, connection
    node = Node(id=name, name=name, kind=NodeKind.REMOTE, score=-INFINITY)
    node.connection, node.attributes = connection, {"#uname": name}
    w.nodes.append(node)
    w.nodes_by_name[name] = node
    w.has_remote_nodes = True
    return node


def test_containers_get_hosts_and_instances_their_bundle_nodes() -> None:
    """PLC-130, PLC-131: a guest need not be online yet."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    bundle = _bundle(w, 2)

    assert assign(w, bundle, None, final=True) is None

    containers = [replica.container.assigned_node for replica in bundle.replicas]
    assert containers == [n1, n2]
    for replica in bundle.replicas:
        assert replica.child is not None
        assert replica.child.assigned_node is replica.node


def test_assigned_connection_brings_guest_online() -> None:
    """PLC-31.12."""
    w = a_world(a_node("n1"))
    bundle = _bundle(w, 1)

    assign(w, bundle, None, final=True)

    assert bundle.replicas[0].node is not None
    assert bundle.replicas[0].node.online


def test_bundled_clone_is_allowed_only_on_its_bundle_nodes() -> None:
    """PLC-132."""
    w = a_world(n1 := a_node("n1"))
    bundle = _bundle(w, 1)

    assign(w, bundle, None, final=True)

    assert bundle.bundled_clone is not None
    scores = bundle.bundled_clone.table.scores
    assert scores == {n1: -INFINITY, bundle.replicas[0].node: 0}


def test_mandatory_dependent_follows_a_container() -> None:
    """PLC-135."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    bundle = _bundle(w, 1)
    bundle.replicas[0].container.table.scores[n1] = -INFINITY
    vip = a_primitive(w, "vip", scores={n1: 50, n2: 0})
    colocate(w, vip, bundle, INFINITY)

    assert assign(w, vip, None, final=True) is n2
