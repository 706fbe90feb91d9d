"""Build the transition graph from the scheduled actions.

Scheduler rules: OUT-2, OUT-3.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field

from clusterd.policy.act.actions import named_pseudo
from clusterd.policy.order.action_state import ordering_flags
from clusterd.policy.order.graph_inputs import inputs
from clusterd.policy.output.eligible import eligible
from clusterd.policy.output.notify import create_notifications
from clusterd.policy.world.action import Action, Edge
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Synapse:
    """An action in the graph, with the inputs that it waits for (OUT-2)."""

    id: int
    """From 0 in order of emission."""
    action: Action
    priority: int
    """0: none. Compared with the priority of an abort (OUT-21)."""
    inputs: tuple[Edge, ...]
    """Sorted by the number of the `first` action (OUT-11)."""


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Graph:
    """Synapses in the order of emission (OUT-3)."""

    synapses: tuple[Synapse, ...]
    of_action: dict[Action, Synapse]


def build_graph(w: World) -> Graph:
    """Put every eligible action into the graph, in the order of OUT-3."""
    emission = _Emission(w)
    for resource in w.resources:
        emission.resource(resource)
    if _maintenance_changed(w):
        maintenance = named_pseudo(w, "maintenance_nodes")
        maintenance.optional = False
        emission.action(maintenance)
    for action in reversed(list(w.actions)):
        emission.action(action)
    return Graph(synapses=tuple(emission.done.values()), of_action=emission.done)


@dataclass(slots=True)
class _Emission:
    w: World
    done: dict[Action, Synapse] = field(default_factory=dict)

    def resource(self, resource: Resource) -> None:
        """Emit the actions of a resource and its descendants (OUT-3)."""
        if resource.is_bundle:
            for part in bundle_parts(resource):
                self.resource(part)
            return
        if resource.is_clone:
            for action in resource.actions[::-1]:  # Refresh them from the instances.
                ordering_flags(self.w, action, None)
            create_notifications(self.w, resource)
            for child in resource.children:
                self.resource(child)
        for action in reversed(list(resource.actions)):
            self.action(action)
        if not resource.is_clone:
            for child in resource.children:
                self.resource(child)

    def action(self, action: Action) -> None:
        """Emit `action`, if it is eligible and not in the graph yet."""
        if action.in_graph or not eligible(action):
            return
        action.in_graph = True
        used = inputs(self.w, action)
        for edge in used:
            edge.used = True
        self.done[action] = Synapse(
            id=len(self.done),
            action=action,
            priority=_priority(action),
            inputs=tuple(used),
        )


def bundle_parts(bundle: Resource) -> Iterator[Resource]:
    """Yield the bundled clone, then per replica address, container, connection."""
    if bundle.bundled_clone is not None:
        yield bundle.bundled_clone
    for replica in bundle.replicas:
        for part in (replica.ip, replica.container, replica.connection):
            if part is not None:
                yield part


def _priority(action: Action) -> int:
    of_resource = action.resource.priority if action.resource is not None else 0
    return max(of_resource, action.priority, 0)


def _maintenance_changed(w: World) -> bool:
    """Return whether a remote node's maintenance state has changed (HIS-114)."""
    return any(
        _in_maintenance(node) != node.remote_maintenance
        for node in w.states
        if node.is_remote
    )


def _in_maintenance(node: Node) -> bool:
    """Return whether the node is in maintenance or its connection is unmanaged."""
    unmanaged = node.connection is not None and not node.connection.managed
    return node.maintenance or unmanaged
