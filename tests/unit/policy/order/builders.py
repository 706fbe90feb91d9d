"""Builders for small working sets, for the tests of `policy.order`."""

from clusterd.model.cib import Cib
from clusterd.policy.act.actions import ensure_action, pseudo
from clusterd.policy.world.action import Action, Edge, Ordering
from clusterd.policy.world.enums import Kind, NodeKind, Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


def a_node(name: str, *, online: bool = True) -> Node:
    """Return a healthy cluster node."""
    return Node(id=name, name=name, kind=NodeKind.CLUSTER, score=0, online=online)


def a_world(*nodes: Node) -> World:
    """Return a quorate cluster without fencing."""
    w = World(cib=Cib(), now=1000.0, quorate=True, nodes=list(nodes))
    w.options.fencing_enabled = False
    return w


def a_primitive(w: World, name: str, *active: Node) -> Resource:
    """Return a top-level primitive, active on the given nodes."""
    resource = Resource(id=name, kind=Kind.PRIMITIVE, cib=None, base_id=name)
    resource.active = list(active)
    resource.role = Role.STARTED if active else Role.STOPPED
    w.by_id[name] = resource
    w.resources.append(resource)
    return resource


def a_collective(w: World, name: str, kind: Kind, *parts: Resource) -> Resource:
    """Return a group or clone of `parts`, which move below it."""
    resource = Resource(id=name, kind=kind, cib=None, base_id=name)
    resource.ordered = kind is Kind.GROUP
    for number, part in enumerate(parts):
        part.parent = resource
        part.number = number
        resource.children.append(part)
        w.resources.remove(part)
    w.by_id[name] = resource
    w.resources.append(resource)
    return resource


def an_action(
    w: World,
    resource: Resource,
    task: str,
    node: Node | None = None,
    *,
    optional: bool = True,
) -> Action:
    """Return an action of a primitive or, without node, of a collective."""
    if resource.is_collective:
        return pseudo(w, resource, task, optional=optional, runnable=True)
    return ensure_action(w, resource, f"{resource.id}_{task}_0", task, node, optional)


def edge_between(first: Action, then: Action) -> Edge | None:
    """Return the oldest enabled edge between two actions."""
    for edge in first.after:
        if edge.then is then and edge.flags:
            return edge
    return None


def asked(w: World) -> list[tuple[str, str, int]]:
    """Return the orderings as (first key, then key, flags)."""
    return [(_side(each, 1), _side(each, 2), each.flags) for each in w.orderings]


def _side(ordering: Ordering, which: int) -> str:
    return ordering.key1 if which == 1 else ordering.key2
