"""Find the recurring monitors still active on a node, from its operation history.

Other recurring operations are treated in the same way.

Scheduler rules: HIS-80, HIS-81.
"""

from collections.abc import Sequence

from clusterd.policy.act.actions import ensure_action, op_key
from clusterd.policy.history.record import Rc, Record, Status
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

_STARTS = frozenset({"start", "migrate_from"})
_ROLE_CHANGES = frozenset({"promote", "demote"})
_FOUND_RUNNING = frozenset({Rc.OK, Rc.PROMOTED})


def start_and_stop(records: Sequence[Record]) -> tuple[int, int]:
    """Return the indexes of the effective last start and stop; -1 for none."""
    start = stop = change = found = -1
    for position, record in enumerate(records):
        if record.task == "stop" and record.status == Status.DONE:
            stop = position
        elif record.task in _STARTS:
            start = position
        elif record.task in _ROLE_CHANGES:
            change = position
        elif record.task == "monitor" and found <= stop:
            found = position if record.rc in _FOUND_RUNNING else found
    if start != -1:
        return start, stop
    return (found if change == -1 else change), stop


def create_running_recurring(
    w: World, resource: Resource, node: Node, records: Sequence[Record]
) -> None:
    """Create an optional action for each running recurring operation (HIS-81)."""
    if not node.online:
        return
    start, stop = start_and_stop(records)
    first = stop + 1 if start < stop else start
    for record in records[max(first, 0) :]:
        if record.interval > 0 and record.status != Status.PENDING:
            key = op_key(resource.id, record.task, record.interval)
            ensure_action(w, resource, key, record.task, node, optional=True)
