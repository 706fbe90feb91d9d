"""Compute where resources are active before and after a transition.

Scheduler rules: OUT-25.
"""

from collections.abc import Iterable
from typing import TypeAlias

from clusterd.policy.world.action import Action
from clusterd.policy.world.enums import Role
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

Locations: TypeAlias = dict[Resource, dict[Node, Role]]
"""For each primitive, its active nodes and its role on each."""


def current_locations(w: World) -> Locations:
    """Return the current location of every primitive."""
    return {
        leaf: {node: max(leaf.role, Role.STARTED) for node in leaf.active}
        for resource in w.resources
        for leaf in resource.leaves()
    }


def locations_after(before: Locations, done: Iterable[Action]) -> Locations:
    """Return the locations after the actions in `done` have run, in order."""
    after = {leaf: dict(roles) for leaf, roles in before.items()}
    for action in done:
        if action.node is None:
            continue
        if action.task == "stonith":
            if action.fence_mode != "on":
                _clear_node(after, action.node)
        elif action.resource in after:
            _apply_task(
                after[action.resource], action.task, action.node, action.resource
            )
    return after


def _apply_task(
    roles: dict[Node, Role], task: str, node: Node, resource: Resource
) -> None:
    match task:
        case "start" | "migrate_from":
            roles.setdefault(node, _lowest(resource))
        case "promote":
            roles[node] = Role.PROMOTED
        case "demote":
            if node in roles:
                roles[node] = _lowest(resource)
        case "stop":
            roles.pop(node, None)
        case _:
            pass


def _lowest(resource: Resource) -> Role:
    return Role.UNPROMOTED if resource.promotable else Role.STARTED


def _clear_node(after: Locations, node: Node) -> None:
    """Remove all resources from a fenced node and from the guests it hosted."""
    lost = [leaf for leaf, roles in after.items() if roles.pop(node, None) is not None]
    ended = {leaf for leaf in lost if not after[leaf]}
    orphaned = dict.fromkeys(
        guest
        for roles in after.values()
        for guest in roles
        if guest.connection is not None and guest.connection.launcher in ended
    )
    for guest in orphaned:
        _clear_node(after, guest)
