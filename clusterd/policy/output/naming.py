"""Format action and resource names for the transition graph and transition summary.

Scheduler rules: OUT-12, OUT-13.
"""

import re

from clusterd.policy.world.action import Action
from clusterd.policy.world.resource import Resource

_KEY_WORDS = ("type", "operation")
_INSTANCE_NUMBER = re.compile(r":\d+$")


def printed_id(resource: Resource) -> str:
    """Return the resource id that agents see (OUT-13).

    Anonymous clone instances share one id, and so do the instances of a removed clone.
    """
    if resource.removed and resource.history_id:
        return resource.history_id
    if resource.removed and resource.parent is None:
        return _INSTANCE_NUMBER.sub("", resource.id)
    return resource.id if resource.unique else resource.base_id


def is_notification(action: Action) -> bool:
    """Return whether it is a clone notification, not a recurring op named "notify"."""
    return action.task in ("notify", "notified") and "notify_key_type" in action.meta


def printed_key(action: Action) -> str:
    """Return the key, built from the history name where the resource has one."""
    resource = action.resource
    if resource is None or not resource.history_id:
        return action.key
    name = resource.history_id
    if is_notification(action):
        type_, kind = (action.meta[f"notify_key_{each}"] for each in _KEY_WORDS)
        return f"{name}_{type_}_notify_{kind}_0"
    task = action.cancel_of or action.task
    return f"{name}_{task}_{action.interval}"


def display_name(action: Action) -> str:
    """Return the name in dot output, such as "KEY NODE" or "stonith 'off' NODE"."""
    if action.task == "stonith" and action.node is not None:
        return f"stonith '{action.fence_mode}' {action.node.name}"
    if action.task == "do_shutdown" and action.node is not None:
        return f"do_shutdown {action.node.name}"
    head = "Cancel " if action.task == "cancel" else ""
    name = f"{head}{printed_key(action)}"
    if action.node is not None:
        return f"{name} {action.node.name}"
    return name if action.pseudo else f"{name} <none>"
