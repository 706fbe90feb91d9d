"""Builders for small working sets, for the tests of `policy.assign`."""

from collections.abc import Mapping, Sequence

from clusterd.model.cib import Cib
from clusterd.policy.unpack.colocations import add_colocation
from clusterd.policy.world.constraint import Colocation
from clusterd.policy.world.enums import Kind, NodeKind, Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


def a_node(name: str, *, online: bool = True) -> Node:
    """Return a healthy cluster node."""
    return Node(
        id=name,
        name=name,
        kind=NodeKind.CLUSTER,
        score=0,
        online=online,
        attributes={"#uname": name},
    )


def a_world(*nodes: Node) -> World:
    """Return a quorate cluster without fencing."""
    w = World(cib=Cib(), now=1000.0, quorate=True, nodes=list(nodes))
    w.options.fencing_enabled = False
    w.score_lines = []
    w.nodes_by_name = {node.name: node for node in nodes}
    return w


def a_primitive(
    w: World,
    name: str,
    *,
    scores: Mapping[Node, int] | None = None,
    active: Sequence[Node] = (),
    parent: Resource | None = None,
) -> Resource:
    """Return a primitive that may run anywhere, top level unless it has a parent."""
    resource = _resource(w, name, Kind.PRIMITIVE, scores, parent)
    resource.active = list(active)
    resource.probed = set(w.nodes)
    resource.role = Role.STARTED if active else Role.STOPPED
    return resource


def a_group(
    w: World, name: str, members: int, *, parent: Resource | None = None
) -> Resource:
    """Return a group of `members` primitives, each with its predecessor (PLC-71)."""
    group = _resource(w, name, Kind.GROUP, None, parent)
    group.ordered = True
    for number in range(1, members + 1):
        a_primitive(w, f"{name}-{number}", parent=group)
    for before, member in zip(group.children, group.children[1:], strict=False):
        colocate(w, member, before, 1_000_000, explicit=False)
    return group


def a_clone(
    w: World, name: str, instances: int, *, promotable: bool = False
) -> Resource:
    """Return an anonymous clone of a primitive."""
    clone = _resource(w, f"{name}-clone", Kind.CLONE, None, None)
    clone.clone_max, clone.clone_node_max = instances, 1
    clone.promoted_max = clone.promoted_node_max = 1
    clone.unique, clone.promotable = False, promotable
    for number in range(instances):
        instance = a_primitive(w, f"{name}:{number}", parent=clone)
        instance.base_id, instance.number = name, number
        instance.unique, instance.promotable = False, promotable
    return clone


def colocate(
    w: World,
    dependent: Resource,
    primary: Resource,
    score: int,
    *,
    explicit: bool = True,
    attribute: str = "#uname",
    roles: tuple[Role, Role] = (Role.UNKNOWN, Role.UNKNOWN),
) -> Colocation:
    """Put `dependent` with `primary`; return the constraint."""
    add_colocation(
        w,
        id=f"{dependent.id}-with-{primary.id}",
        dependent=dependent,
        primary=primary,
        score=score,
        explicit=explicit,
        attribute=attribute,
        dependent_role=roles[0],
        primary_role=roles[1],
    )
    return w.colocations[-1]


def names(nodes: Sequence[Node]) -> list[str]:
    """Return the names of nodes."""
    return [node.name for node in nodes]


def _resource(
    w: World,
    name: str,
    kind: Kind,
    scores: Mapping[Node, int] | None,
    parent: Resource | None,
) -> Resource:
    resource = Resource(id=name, kind=kind, cib=None, base_id=name, parent=parent)
    table = dict.fromkeys(w.nodes, 0) if scores is None else dict(scores)
    resource.table.scores = table
    w.by_id[name] = resource
    (w.resources if parent is None else parent.children).append(resource)
    return resource
