"""Builders for nodes, actions and graphs, for the tests of `policy.output`."""

from clusterd.model.cib import Cib
from clusterd.policy.output.graph import Graph, Synapse
from clusterd.policy.world.action import Action, Edge
from clusterd.policy.world.enums import Kind, NodeKind
from clusterd.policy.world.node import Node
from clusterd.policy.world.order_flags import ORDERED
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


def world() -> World:
    """Return an empty world."""
    return World(cib=Cib(), now=0.0)


def online(name: str) -> Node:
    """Return a healthy cluster node."""
    return Node(id=name, name=name, kind=NodeKind.CLUSTER, score=0, online=True)


def primitive(name: str, *active: Node) -> Resource:
    """Return a primitive that is active on those nodes."""
    return Resource(id=name, kind=Kind.PRIMITIVE, cib=None, active=list(active))


def add(
    w: World, resource: Resource | None, task: str, node: Node | None, interval: int = 0
) -> Action:
    """Add a required, runnable action of `resource` to the world."""
    name = resource.id if resource is not None else "cluster"
    key = f"{name}_{task}_{interval}"
    number = len(w.actions) + 1
    action = Action(number, resource, key, task, node, interval=interval)
    w.actions.append(action)
    if resource is not None:
        resource.actions.append(action)
        resource.actions_by_key.setdefault(key.lower(), []).append(action)
    return action


def before(first: Action, then: Action, flags: int = ORDERED) -> Edge:
    """Order `first` before `then`."""
    edge = Edge(first, then, flags)
    first.after.append(edge)
    then.before.append(edge)
    return edge


def graph_of(*actions: Action) -> Graph:
    """Return the graph of these actions with all their edges as inputs."""
    done = {
        action: Synapse(
            id=number, action=action, priority=0, inputs=tuple(action.before)
        )
        for number, action in enumerate(actions)
    }
    return Graph(synapses=tuple(done.values()), of_action=done)
