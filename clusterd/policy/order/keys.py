"""Build and parse action keys of the form `RESOURCE_TASK_INTERVAL`.

Scheduler rules: ACT-1.
"""

from clusterd.policy.world.resource import Resource

INVERSE = {
    "start": "stop",
    "stop": "start",
    "promote": "demote",
    "demote": "promote",
    "running": "stopped",
    "stopped": "running",
    "promoted": "demoted",
    "demoted": "promoted",
}
"""The inverse of each task, for symmetrical orderings (ORD-4)."""

COMPLETION = {
    "start": "running",
    "stop": "stopped",
    "promote": "promoted",
    "demote": "demoted",
}

BASE_TASK = {completed: task for task, completed in COMPLETION.items()}


def task_key(resource: Resource, task: str) -> str:
    """Return the key of a task that does not recur."""
    return f"{resource.id}_{task}_0"


def uncompleted(task: str) -> str:
    """Map a completion to its task, such as "stopped" to "stop" (ORD-41)."""
    return BASE_TASK.get(task, task)


def split_key(key: str, resource: Resource | None = None) -> tuple[str, int]:
    """Return a key's task and interval (ms), or ("", 0) if it is malformed.

    Pass the key's resource to parse ids with underscores reliably.
    """
    rest, _, interval = key.rpartition("_")
    if not interval.isdigit():
        return "", 0
    if resource is not None and rest.startswith(resource.id + "_"):
        return rest[len(resource.id) + 1 :], int(interval)
    return _task_at_end(rest), int(interval)


def _task_at_end(rest: str) -> str:
    for kind in ("confirmed-pre", "confirmed-post", "pre", "post"):
        before, mark, operation = rest.rpartition(f"_{kind}_notify_")
        if mark and before:
            return f"{kind}_notify_{operation}"
    for task in ("migrate_to", "migrate_from", "lrm_delete", "clear_failcount"):
        if rest.endswith("_" + task):
            return task
    return rest.rpartition("_")[2]
