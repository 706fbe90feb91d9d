"""Finding actions of a resource again by key, task and node (ACT-2)."""

from collections.abc import Sequence

from clusterd.policy.world.action import Action
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource

_SEVERAL_KEYS = frozenset({"monitor", "notify", "notified", "cancel"})
"""Tasks whose actions do not all have the key `RSC_TASK_0`."""


def find_actions(resource: Resource, key: str, node: Node | None) -> list[Action]:
    """Return the actions with that key, newest first.

    With a node: those on it; an action whose node is still unset gets it (ACT-2).
    """
    found = resource.actions_by_key.get(key.lower())
    if not found:
        return []
    if node is None:
        return found[::-1]
    matching = []
    for action in reversed(found):
        if action.node is None:
            action.node = node
        if action.node is node:
            matching.append(action)
    return matching


def find_first(resource: Resource, wanted: str, node: Node | None) -> Action | None:
    """Return the newest action with that key or task, on `node` if one is given.

    An action without a node is on no node here, and is left alone.
    """
    for action in reversed(_candidates(resource, wanted)):
        if node is None or action.node is node:
            return action
    return None


def _candidates(resource: Resource, wanted: str) -> Sequence[Action]:
    """Return the actions by key (it ends in the interval), else by task, oldest first.

    Asked very often while orderings spread, so no list is made where an index serves.
    """
    if wanted[-1:].isdigit():
        return resource.actions_by_key.get(wanted.lower(), ())
    if wanted not in _SEVERAL_KEYS:
        return resource.actions_by_key.get(f"{resource.id}_{wanted}_0".lower(), ())
    return [action for action in resource.actions if action.task == wanted]
