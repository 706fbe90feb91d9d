"""Estimate how long planned actions will take from the durations of past operations.

The measurements come from the operation history and the cluster history.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field

from clusterd.model.cib import Cib, HistoryOp
from clusterd.model.cluster import ClusterState
from clusterd.model.history import HistoryEntry
from clusterd.model.names import InstanceName, history_name
from clusterd.model.result import OperationResult
from clusterd.model.status import NodeHistory
from clusterd.policy.unpack.values import parse_int
from clusterd.policy.world.action import Action

_KINDS = {
    "started": "start",
    "stopped": "stop",
    "promoted": "promote",
    "demoted": "demote",
}
"""The operation behind each kind of history entry."""


@dataclass(frozen=True, slots=True)
class Durations:
    """The longest measured duration, in seconds, by (resource, operation).

    `waits` gives the seconds until a lost node has released a resource, by (node,
    resource); None if unknown. If present, these replace the duration of fencing.
    On the `unfenceable` nodes, only an operator can end a wait of unknown length.
    """

    measured: Mapping[tuple[str, str], float]
    waits: Mapping[tuple[str, str], float | None] = field(default_factory=dict)
    unfenceable: frozenset[str] = frozenset()

    def of(self, action: Action) -> float | None:
        """Return the expected duration of an action; None if it was never measured."""
        if action.pseudo or (action.task == "stonith" and self.waits):
            return 0.0
        known = (self.measured.get((name, action.task)) for name in _names(action))
        return next((each for each in known if each is not None), None)

    def earliest_end(self, action: Action) -> float | None:
        """Return the earliest end of an action, in seconds after the event.

        A stop on a lost node completes when its lease wait ends. None if that is
        unknown.
        """
        node = action.node
        if action.task != "stop" or node is None or not node.unclean:
            return 0.0
        places = [(node.name, name) for name in _names(action)]
        waits = [self.waits[each] for each in places if each in self.waits]
        known = [each for each in waits if each is not None]
        return max(known, default=0.0) if len(known) == len(waits) else None

    def confirmations(self, action: Action) -> frozenset[str]:
        """Return the action's node if an operator must confirm that it is off."""
        if action.node is None or self.earliest_end(action) is not None:
            return frozenset()
        return self.unfenceable & {action.node.name}


def _names(action: Action) -> tuple[str, ...]:
    """Return the names under which the action's resource may appear in histories."""
    resource = action.resource
    if resource is None:
        return ()
    return resource.history_id, resource.id, resource.base_id


def durations_of_cib(cib: Cib) -> Durations:
    """Return the durations from the `exec-time` values in a CIB."""
    found: dict[tuple[str, str], float] = {}
    for state in cib.node_states:
        for resource in state.resources:
            for op in resource.operations:
                _note(found, resource.id, op.get("operation") or "", _seconds(op))
    return Durations(found)


def durations_of_state(
    state: ClusterState, entries: Iterable[HistoryEntry] = ()
) -> Durations:
    """Return the durations from the live cluster's results and history."""
    found: dict[tuple[str, str], float] = {}
    for entry in entries:
        task = _KINDS.get(entry.kind)
        if task is not None:
            name = history_name(InstanceName(entry.resource))
            _note(found, name, task, entry.duration)
    for history in state.status.history.values():
        name = history_name(history.instance)
        for result in _results(history):
            _note(found, name, result.operation, result.duration)
    return Durations(found)


def _results(history: NodeHistory) -> Iterator[OperationResult]:
    for result in (history.last, history.last_start, *history.monitors.values()):
        if result is not None and not result.is_failure:
            yield result


def _seconds(op: HistoryOp) -> float:
    failed = op.get("op-status") not in (None, "0")
    return 0.0 if failed else (parse_int(op.get("exec-time")) or 0) / 1000


def _note(
    found: dict[tuple[str, str], float], name: str, task: str, seconds: float
) -> None:
    if seconds > 0:
        key = (str(name), task)
        found[key] = max(found.get(key, 0.0), seconds)
