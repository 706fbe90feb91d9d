"""Defer the restart of clone instances whose monitors time out.

Under overload all instances are slow at once. They are restarted one at a time, and the
last one is kept. See docs/explanation/failure-recovery.md.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto

from clusterd.model.backoff import on_fail_values
from clusterd.model.cluster import ClusterState
from clusterd.model.configuration import Configuration
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.remote_placement import RemotePlacement
from clusterd.model.resource import Clone, primitives_of
from clusterd.model.result import ExitCode, FailCount, OperationResult, Outcome
from clusterd.model.score import INFINITY
from clusterd.model.status import RESTART_ASKED, NodeHistory, Status, history_key

_NO_RESPONSE = re.compile(r"timed out|\b(respond|response|answer) within ")
"""Exit reasons by which an agent reports that its own health check timed out."""
_RUNNING = (ExitCode.SUCCESS, ExitCode.PROMOTED, ExitCode.DEGRADED)


@dataclass(frozen=True, slots=True, kw_only=True)
class DeferredRestart:
    """A timed-out instance that keeps running for now."""

    node: NodeName
    name: ResourceName
    is_last: bool
    """No healthy instance is left; otherwise it waits for another one's restart."""

    @property
    def text(self) -> str:
        """Return why the instance is not restarted."""
        if self.is_last:
            return (
                "it is kept running because no other instance of the clone is healthy"
            )
        return (
            "its restart is waiting, because the clone's instances restart one at a"
            " time"
        )


class _Condition(Enum):
    HEALTHY = auto()
    SLOW = auto()
    CHANGING = auto()
    DOWN = auto()
    UNUSED = auto()
    """The clone has never run there."""


def is_clone_timeout(configuration: Configuration, result: OperationResult) -> bool:
    """Tell whether a result is a monitor timeout whose recovery may be deferred."""
    name = history_name(result.instance)
    top = configuration.top_of(name)
    if not isinstance(top, Clone) or top.maximum == 1 or not result.interval:
        return False
    if result.expected is ExitCode.PROMOTED and (top.promoted_maximum or 1) == 1:
        return False
    is_slow = result.outcome is Outcome.TIMEOUT or (
        result.outcome is Outcome.DONE
        and result.code is ExitCode.GENERIC_ERROR
        and _NO_RESPONSE.search(result.reason) is not None
    )
    return is_slow and not on_fail_values(configuration, name, result)


def deferred_restarts(
    state: ClusterState, counts: Iterable[FailCount] | None = None
) -> list[DeferredRestart]:
    """Return the timed-out clone instances that must not be restarted now.

    `counts` limits the result to the clones that have a timeout among them.
    """
    clones: dict[ResourceName, Clone] = {}
    for count in state.status.fail_counts if counts is None else counts:
        name = history_name(count.instance)
        top = state.configuration.top_of(name)
        if isinstance(top, Clone) and _is_slow(
            state, state.status.of(count.node, name)
        ):
            clones[top.name] = top
    return [each for name in sorted(clones) for each in _deferred(state, clones[name])]


def without_deferred_timeouts(state: ClusterState) -> ClusterState:
    """Return the state as the scheduler sees it: deferred timeouts did not happen."""
    if state.scope is None:
        deferred = {(each.node, each.name) for each in deferred_restarts(state)}
    else:
        deferred = {
            e for e in state.scope.deferred if _is_slow(state, state.status.of(*e))
        }
    if not deferred:
        return state
    history = dict(state.status.history)
    for node, name in deferred:
        key = history_key(node, name)
        monitors = {
            label: replace(each, outcome=Outcome.PENDING) if each.is_failure else each
            for label, each in history[key].monitors.items()
        }
        history[key] = replace(
            history[key], failure=None, last_failure=None, monitors=monitors
        )
    counts = tuple(
        each
        for each in state.status.fail_counts
        if (each.node, history_name(each.instance)) not in deferred
    )
    status = replace(state.status, history=history, fail_counts=counts)
    return replace(state, status=status)


def without_last_timeout(count: FailCount) -> FailCount:
    """Take back a timeout after which the instance responded again."""
    return replace(
        count,
        count=count.count if count.count >= INFINITY else max(0, count.count - 1),
        streak=max(0, count.streak - 1),
        restarts=max(0, count.restarts - 1),
        pause=0.0,
    )


def _deferred(state: ClusterState, clone: Clone) -> Iterator[DeferredRestart]:
    names = [each.name for each in primitives_of(clone)]
    instances = [[each] for each in names] if clone.copies else [names]
    found: list[_Condition] = []
    slow: list[tuple[NodeName, list[ResourceName]]] = []
    placement = RemotePlacement(state.configuration, state.status)
    for member in state.members:
        if member.state is not MemberState.ONLINE:
            if not member.is_remote or clone.name in placement.resources_on(
                member.name
            ):
                found.append(_Condition.DOWN)
            continue
        for parts in instances:
            found.append(_condition(state, member.name, parts))
            if found[-1] is _Condition.SLOW:
                slow.append((member.name, parts))
    is_last = _Condition.HEALTHY not in found and _Condition.DOWN in found
    may_restart_one = not is_last and _Condition.CHANGING not in found
    for node, parts in slow[1 if may_restart_one else 0 :]:
        for name in parts:
            if _is_slow(state, state.status.of(node, name)):
                yield DeferredRestart(node=node, name=name, is_last=is_last)


def _condition(
    state: ClusterState, node: NodeName, parts: Sequence[ResourceName]
) -> _Condition:
    """Classify the instance on `node` that consists of these primitives."""
    known = [h for name in parts if (h := state.status.of(node, name)) is not None]
    if any(_is_changing(state, each) for each in known):
        return _Condition.CHANGING
    running = [each for each in known if _is_running(each)]
    failed = [each for each in running if each.failure is not None]
    if len(running) == len(parts) and all(_is_slow(state, each) for each in failed):
        return _Condition.SLOW if failed else _Condition.HEALTHY
    has_run = any(
        each.last_start or _fail_count(state.status, each) is not None for each in known
    )
    return _Condition.DOWN if has_run else _Condition.UNUSED


def _is_changing(state: ClusterState, history: NodeHistory) -> bool:
    """Tell whether it is starting, stopping, or between the two after a timeout."""
    if any(each.operation in ("start", "stop", "demote") for each in history.pending):
        return True
    last, failure = history.last, history.last_failure
    count = _fail_count(state.status, history)
    return (
        last is not None
        and last.operation in ("stop", "demote")
        and not last.is_failure
        and count is not None
        and count.streak > 0
        and failure is not None
        and is_clone_timeout(state.configuration, failure)
    )


def _is_running(history: NodeHistory) -> bool:
    last = history.last
    if last is None or last.outcome is not Outcome.DONE:
        return False
    return last.operation != "stop" and last.code in _RUNNING


def _is_slow(state: ClusterState, history: NodeHistory | None) -> bool:
    """Tell whether only timeouts are wrong, and nobody has asked for a restart."""
    if history is None or history.failure is None:
        return False
    if history.last_start is not None and history.last_start.digest == RESTART_ASKED:
        return False
    failures = [
        history.failure,
        *(e for e in history.monitors.values() if e.is_failure),
    ]
    return all(is_clone_timeout(state.configuration, each) for each in failures)


def _fail_count(status: Status, history: NodeHistory) -> FailCount | None:
    return status.fail_count(history.node, history_name(history.instance))
