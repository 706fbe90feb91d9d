"""Show the scheduler those failures differently that the cluster retries by itself.

See docs/explanation/failure-recovery.md. Only the scheduler's input changes: the log's
at-most-once check still reads the real results.
"""

from dataclasses import replace

from clusterd.model.activity import has_never_run
from clusterd.model.backoff import (
    has_failed_stop,
    is_ignored_stop,
    is_unconfigured_probe,
    retries_enabled,
)
from clusterd.model.cluster import ClusterState
from clusterd.model.format_changes import WIDER_RETRIES_FORMAT
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.protection import Suspension
from clusterd.model.resource import Clone
from clusterd.model.result import ExitCode, OperationResult, Outcome
from clusterd.model.status import NodeHistory
from clusterd.policy.live.cib_rollouts import with_histories, without_fatal_errors


def with_passing_failures(state: ClusterState) -> ClusterState:
    """Keep "not configured" to its node, and a failed stop until it is over."""
    if state.log_format < WIDER_RETRIES_FORMAT:
        return state
    changed: dict[str, NodeHistory] = {}
    ignored: set[tuple[NodeName, ResourceName]] = set()
    for key, history in state.status.history.items():
        if (failure := history.last_failure) is None:
            continue
        if has_failed_stop(history) and is_blocked_before_start(state, history):
            changed[key] = _never_expiring(_as_refused_probe(history, failure))
            continue
        if failure.operation == "stop" and _has_stopped_since(history, failure):
            # It would get the node fenced as soon as fencing becomes possible.
            changed[key] = replace(history, last_failure=None)
            if is_ignored_stop(state.configuration, failure):
                # Its count would ban the node where it has just started again.
                ignored.add((history.node, history_name(history.instance)))
        elif is_probe_repeated(state, history):
            masked = replace(failure, code=ExitCode.BAD_ARGUMENTS)  # HIS-43, HIS-53
            changed[key] = with_only_result(history, masked)
        elif failure.code is ExitCode.NOT_CONFIGURED and retries_enabled(
            state.configuration, history_name(history.instance)
        ):
            changed[key] = without_fatal_errors(history)
        if has_failed_stop(history) and _is_counted(state, history):
            # It blocks until the log has cleared its count and asks for a probe.
            changed[key] = _never_expiring(changed.get(key, history))
    if ignored:
        counts = tuple(
            each
            for each in state.status.fail_counts
            if (each.node, history_name(each.instance)) not in ignored
        )
        state = replace(state, status=replace(state.status, fail_counts=counts))
    return with_histories(state, changed)


def is_blocked_before_start(state: ClusterState, history: NodeHistory) -> bool:
    """Tell whether a primitive is blocked there without ever having run.

    The scheduler is not told that it may be active, or its prerequisites would wait for
    its stop. `exclusion` and `fencing` still keep it from starting elsewhere.
    """
    record = history.protection
    top = state.configuration.top_of(history_name(history.instance))
    return (
        record is not None
        and record.suspension is Suspension.BLOCKED
        and has_never_run(history)
        and top is not None
        and not isinstance(top, Clone)
    )


def _as_refused_probe(history: NodeHistory, stop: OperationResult) -> NodeHistory:
    probe = replace(
        stop,
        operation="monitor",
        outcome=Outcome.DONE,
        code=ExitCode.BAD_ARGUMENTS,  # HIS-43, HIS-53
        expected=ExitCode.NOT_RUNNING,
    )
    return with_only_result(replace(history, pending=()), probe)


def is_probe_repeated(state: ClusterState, history: NodeHistory) -> bool:
    """Tell whether a "not configured" probe is repeated instead of recovered from.

    The recovery would restart an instance that is healthy on another node.
    """
    name = history_name(history.instance)
    if not is_unconfigured_probe(history.last, state.log_format) or history.started:
        return False
    if history.failure != history.last or _is_changing(history):
        return False
    online = (e.name for e in state.members if e.state is MemberState.ONLINE)
    others = filter(None, (state.status.of(node, name) for node in online))
    return retries_enabled(state.configuration, name) and any(
        each.started is not None
        and each.last is not None
        and each.failure is None
        and not any(e.operation == "stop" for e in each.pending)
        for each in others
    )


def with_only_result(history: NodeHistory, failure: OperationResult) -> NodeHistory:
    """Return the history with `failure` in place of its current failure."""
    return replace(history, last=failure, failure=failure, last_failure=failure)


def _is_counted(state: ClusterState, history: NodeHistory) -> bool:
    count = state.status.fail_count(history.node, history_name(history.instance))
    return count is not None and count.count > 0


def _never_expiring(history: NodeHistory) -> NodeHistory:
    """Remove the time of the failure, so that the scheduler keeps it (HIS-44)."""
    assert history.failure is not None, "its stop has failed"
    return with_only_result(history, replace(history.failure, finished_wall=-1.0))


def _has_stopped_since(history: NodeHistory, failure: OperationResult) -> bool:
    return failure not in (history.failure, history.last)


def _is_changing(history: NodeHistory) -> bool:
    return any(each.operation != "monitor" for each in history.pending)
