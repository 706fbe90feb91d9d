"""Maintain fail counts and their backoff (docs/explanation/failure-recovery.md).

The backoff fields stay at their defaults before log format 2, and those of a failed
stop before format 3.
"""

from dataclasses import replace

from clusterd.model.backoff import (
    is_ignored,
    is_ignored_stop,
    is_missing_software,
    is_ready_for_retry,
    is_refused_probe,
    pause_after,
    retries_enabled,
)
from clusterd.model.clone_timeouts import is_clone_timeout, without_last_timeout
from clusterd.model.format_changes import (
    IGNORED_STOP_BACKOFF_FORMAT,
    OWED_RECOVERY_FORMAT,
)
from clusterd.model.names import InstanceName, NodeName, ResourceName, history_name
from clusterd.model.result import FailCount, OperationResult, Outcome
from clusterd.model.score import INFINITY
from clusterd.model.status import NodeHistory, history_key
from clusterd.state.command import Backoff
from clusterd.state.formats import FORMAT_2, FORMAT_3
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Reply


def count_failure(
    state: Replicated, result: OperationResult, *, is_repeat: bool = False
) -> Replicated:
    """Add a failure to its fail count and streak, and begin the pause.

    `is_repeat`: a repeated probe confirms a counted failure, so only the streak grows.
    """
    name = history_name(result.instance)
    old = state.status.fail_count(result.node, name)
    is_fatal = _is_fatal(state, result, old)
    count = max(1, old.count + (not is_repeat)) if old else 1
    new = FailCount(
        node=result.node,
        instance=InstanceName(name),
        count=INFINITY if is_fatal else min(INFINITY, count),
        last_wall=result.finished_wall,
    )
    if state.format >= OWED_RECOVERY_FORMAT:
        earlier = old.failed_promotions if old else 0
        new = replace(new, failed_promotions=earlier + (result.operation == "promote"))
    if _has_backoff(state, result, old):
        streak = (old.streak if old else 0) + 1
        was_running = result.operation not in ("start", "stop") and not result.is_probe
        new = replace(
            new,
            streak=streak,
            restarts=(old.restarts if old else 0) + was_running,
            pause=pause_after(streak, result, state.format, is_fatal=is_fatal),
        )
    others = (each for each in state.status.fail_counts if each is not old)
    return replace(state, status=replace(state.status, fail_counts=(*others, new)))


def _has_backoff(
    state: Replicated, result: OperationResult, old: FailCount | None
) -> bool:
    """Tell whether a failure extends the streak; any other failure ends it."""
    is_stop = result.operation == "stop"
    if state.format < (FORMAT_3 if is_stop else FORMAT_2):
        return False
    is_in_streak = (
        state.format >= IGNORED_STOP_BACKOFF_FORMAT
        and old is not None
        and old.streak > 0
    )
    if is_stop and is_in_streak and is_ignored_stop(state.configuration, result):
        return True  # It must not cancel the pause of a restart loop.
    return is_missing_software(result) or not is_ignored(state.configuration, result)


def _is_fatal(
    state: Replicated, result: OperationResult, old: FailCount | None
) -> bool:
    """Tell whether this one failure bans the node.

    Besides Pacemaker's cases, that is the failure of a retry: it is a single attempt.
    """
    if old is not None and not old.count and not result.is_probe:
        is_retry = retries_enabled(state.configuration, history_name(result.instance))
        if is_retry and not is_clone_timeout(state.configuration, result):
            return True
    if result.operation == "start":
        return state.configuration.properties.start_failure_is_fatal
    return result.operation == "stop"


def count_success(
    state: Replicated, before: NodeHistory, result: OperationResult
) -> Replicated:
    """Take back a failure that `result` shows to be over without any recovery."""
    name, failure = history_name(result.instance), before.failure
    old = state.status.fail_count(result.node, name)
    is_promoted = result.operation == "promote" and not result.was_interrupted
    if is_promoted and old is not None and old.failed_promotions:
        return _with_count(state, result.node, name, replace(old, failed_promotions=0))
    is_answered = result.is_probe and result.outcome is Outcome.DONE
    was_missing = is_refused_probe(before.last_failure, state.format)
    if state.format >= FORMAT_2 and is_answered and was_missing:
        history = state.status.of(result.node, name)
        assert history is not None, "the result has been recorded"
        status = state.status.with_history(replace(history, last_failure=None))
        left = replace(old, count=0, pause=0.0) if old and old.restarts else None
        return _with_count(replace(state, status=status), result.node, name, left)
    if old is None or not old.streak or result.outcome is not Outcome.DONE:
        return state
    if result.is_probe and not old.count and not old.restarts:
        return _with_count(state, result.node, name, None)
    if (
        failure is not None
        and failure.operation_id == result.operation_id
        and not result.is_failure
        and is_clone_timeout(state.configuration, failure)
    ):
        return _with_count(state, result.node, name, without_last_timeout(old))
    return state


def clear_count(state: Replicated, node: NodeName, name: ResourceName) -> Replicated:
    """Clear an expired fail count.

    With retries its streak remains: a node whose clock is behind has failures that
    expire at once, and would otherwise restart the resource without a pause.
    """
    old = state.status.fail_count(node, name)
    if old is None or not retries_enabled(state.configuration, name):
        return _with_count(state, node, name, None)
    return _with_count(state, node, name, replace(old, count=0))


def end_pauses(state: Replicated) -> Replicated:
    """End all pauses, because the cause of the failures may be gone."""
    counts = tuple(replace(each, pause=0.0) for each in state.status.fail_counts)
    rejoins = tuple(replace(each, pause=0.0) for each in state.status.rejoins)
    status = replace(state.status, fail_counts=counts, rejoins=rejoins)
    return replace(state, status=status)


def advance_backoff(state: Replicated, command: Backoff) -> tuple[Replicated, Reply]:
    """End pauses and streaks, and lift bans; changed fail counts are left alone."""
    expired, retried = set(command.expired), set(command.retried)
    history, counts = dict(state.status.history), []
    view = state.view(has_quorum=True, now_wall=0.0)
    for count in state.status.fail_counts:
        new = count
        if count in expired and count.pause:
            new = replace(count, pause=0.0)
        elif count in expired:
            new = replace(count, streak=0, restarts=0)
        elif count in retried and is_ready_for_retry(view, count):
            new = replace(count, count=0, streak=max(1, count.streak))
            key = history_key(count.node, history_name(count.instance))
            history[key] = replace(history[key], last_failure=None)
        if new.count or new.streak:
            counts.append(new)
    status = replace(state.status, history=history, fail_counts=tuple(counts))
    return replace(state, status=status), Accepted(index=state.index)


def _with_count(
    state: Replicated, node: NodeName, name: ResourceName, new: FailCount | None
) -> Replicated:
    """Replace a fail count, or drop it if nothing is left of it."""
    old = state.status.fail_count(node, name)
    counts = (new if each is old else each for each in state.status.fail_counts)
    kept = tuple(each for each in counts if each and (each.count or each.streak))
    return replace(state, status=replace(state.status, fail_counts=kept))
