"""Pair a colocated or ordered resource with the clone instance on the same node.

For a bundle, the instances are its containers.

Scheduler rules: PLC-105.
"""

from clusterd.policy.assign.node_attributes import colocation_value
from clusterd.policy.assign.nodes import any_blocked, assigned_nodes
from clusterd.policy.assign.ranking import ranked, tied
from clusterd.policy.world.enums import Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

_NAME = "#uname"


def compatible_instance(
    w: World,
    resource: Resource,
    collective: Resource,
    role: Role,
    *,
    current: bool,
    attribute: str = _NAME,
) -> Resource | None:
    """Return the instance of `collective` on the same node as `resource` (PLC-105).

    `current` compares current nodes and roles instead of assigned ones. The role
    UNKNOWN means any. If the resource is not on exactly one node, its allowed nodes are
    tried, best first.
    """
    candidates = instances_of(collective)
    for node in _places(w, resource, current=current):
        for instance in candidates:
            if matches(instance, node, role, current=current, attribute=attribute):
                return instance
    return None


def instances_of(collective: Resource) -> list[Resource]:
    """Return a clone's instances, or the containers of a bundle, in order."""
    if collective.is_bundle:
        return [replica.container for replica in collective.replicas]
    return collective.children


def matches(
    instance: Resource, node: Node, role: Role, *, current: bool, attribute: str = _NAME
) -> bool:
    """Return whether the instance has `role` and is only on a node matching `node`."""
    its_role = instance.role if current else instance.next_role
    if role not in {Role.UNKNOWN, Role.STARTED, its_role} or any_blocked(instance):
        return False
    places = instance.active if current else assigned_nodes(instance)
    if len(places) != 1:
        return False
    if attribute == _NAME:
        return places[0] is node
    value = colocation_value(instance, places[0], attribute)
    return value == colocation_value(instance, node, attribute)


def _places(w: World, resource: Resource, *, current: bool) -> list[Node]:
    places = resource.active if current else assigned_nodes(resource)
    if len(places) == 1:
        return places
    if tied(resource.table.scores, list(resource.table.scores)):
        w.balanced.add(resource.top)
    return ranked(w, resource.table.scores)
