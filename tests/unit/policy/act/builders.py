"""Builders for small working sets, for the tests of `policy.act`."""

from clusterd.model.cib import Cib, Op
from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Kind, NodeKind, Requires, Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


def world(*names: str, quorate: bool = True, devices: bool = True) -> World:
    """Return a world of online nodes with those names."""
    w = World(cib=Cib(), now=1_000_000.0, quorate=quorate, fence_devices=devices)
    for name in names:
        add_node(w, name)
    return w


def add_node(w: World, name: str, *, connection: Resource | None = None) -> Node:
    """Add an online, clean node; a remote one if it has a connection."""
    kind = NodeKind.CLUSTER if connection is None else NodeKind.REMOTE
    node = Node(id=name, name=name, kind=kind, score=0, online=True, seen=True)
    node.connection = connection
    w.has_remote_nodes = w.has_remote_nodes or connection is not None
    w.nodes.append(node)
    w.nodes_by_name[name] = node
    w.nodes_by_id[name] = node
    for resource in w.by_id.values():
        resource.table.scores[node] = 0
    return node


def primitive(
    w: World,
    name: str,
    *,
    on: Node | None = None,
    to: Node | None = None,
    parent: Resource | None = None,
    role: Role = Role.STARTED,
    ops: tuple[Op, ...] = (),
    requires: Requires = Requires.FENCING,
) -> Resource:
    """Add a primitive in `role` on the node `on` (or stopped), assigned to `to`."""
    resource = Resource(
        id=name, kind=Kind.PRIMITIVE, cib=None, base_id=name, ops=ops, parent=parent
    )
    resource.standard, resource.provider, resource.type = "ocf", "x", "Dummy"
    resource.requires = requires
    resource.role = Role.STOPPED
    if on is not None:
        resource.role = role
        resource.active = [on]
    resource.assigned, resource.assigned_node = True, to
    resource.probed = set(w.nodes)
    _add(w, resource, parent)
    return resource


def collective(
    w: World, name: str, kind: Kind, parent: Resource | None = None
) -> Resource:
    """Add an empty group, clone or bundle."""
    resource = Resource(id=name, kind=kind, cib=None, base_id=name, parent=parent)
    resource.unique = kind is not Kind.CLONE
    _add(w, resource, parent)
    return resource


def _add(w: World, resource: Resource, parent: Resource | None) -> None:
    for node in w.nodes:
        resource.table.scores[node] = 0
    w.by_id[resource.id] = resource
    if parent is None:
        w.resources.append(resource)
    else:
        parent.children.append(resource)


def op(name: str, interval: str, **more: str) -> Op:
    """Return a configured operation."""
    attributes = {"name": name, "interval": interval, **more}
    return Op(id=f"{name}-{interval}", attributes=attributes)


def remote(
    w: World, name: str, *, on: Node | None = None, to: Node | None = None
) -> tuple[Resource, Node]:
    """Add a remote node and its connection resource."""
    connection = primitive(w, name, on=on, to=to)
    connection.remote_connection = True
    connection.node_name = name
    return connection, add_node(w, name, connection=connection)


def actions(resource: Resource) -> list[str]:
    """Return `task node` of each action; `!`: required, `?`: unrunnable."""
    return [described(action) for action in resource.actions]


def described(action: Action) -> str:
    """Format an action as its task, flags and node."""
    mark = ("" if action.optional else "!") + ("" if action.runnable else "?")
    where = action.node.name if action.node is not None else "-"
    kind = " pseudo" if action.pseudo else ""
    return f"{action.task}{mark} {where}{kind}"


def orderings(w: World) -> set[tuple[str, str, int]]:
    """Return the queued orderings as (first key, then key, flags)."""
    return {(each.key1, each.key2, each.flags) for each in w.orderings}


def edges(w: World) -> set[tuple[str, str, int]]:
    """Return the edges made at once as (first key, then key, flags)."""
    return {
        (edge.first.key, edge.then.key, edge.flags)
        for action in w.actions
        for edge in action.after
    }
