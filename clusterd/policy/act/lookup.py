"""Find a resource's scheduled actions by name (`start`) or key (`db_start_0`).

Scheduler rules: ACT-2.
"""

from collections.abc import Sequence

from clusterd.policy.world.action import Action
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource

_SEVERAL_KEYS = frozenset({"monitor", "notify", "notified", "cancel"})
"""Tasks whose actions do not all have the key `RSC_TASK_0`."""


def find_actions(resource: Resource, key: str, node: Node | None) -> list[Action]:
    """Return the actions with this key, newest first.

    If `node` is given, only those on it are returned, and an action without a node is
    assigned to it as a side effect (ACT-2).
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
    """Return the newest action with this key or task, on `node` if one is given.

    Unlike `find_actions`, this never assigns a node to an action.
    """
    for action in reversed(_candidates(resource, wanted)):
        if node is None or action.node is node:
            return action
    return None


def _candidates(resource: Resource, wanted: str) -> Sequence[Action]:
    """Return the actions for a key (it ends in a digit) or a task, oldest first.

    This is on propagation's hot path, so it uses the index where possible.
    """
    if wanted[-1:].isdigit():
        return resource.actions_by_key.get(wanted.lower(), ())
    if wanted not in _SEVERAL_KEYS:
        return resource.actions_by_key.get(f"{resource.id}_{wanted}_0".lower(), ())
    return [action for action in resource.actions if action.task == wanted]
