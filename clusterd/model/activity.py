"""Decide from one node's operation history if a resource may be active or promoted.

The at-most-once rule (`model.at_most_once`) rests on these checks, so they are
pessimistic: a resource counts as stopped only if the node's last result says so.
"""

from clusterd.model.result import ExitCode, OperationResult, Outcome
from clusterd.model.status import NodeHistory

_SURELY_STOPPED = (
    ExitCode.NOT_RUNNING,
    ExitCode.NOT_INSTALLED,
    ExitCode.BAD_ARGUMENTS,  # As Pacemaker reads a probe (HIS-43).
)

PROMOTED_CODES = (
    ExitCode.PROMOTED,
    ExitCode.PROMOTED_FAILED,
    ExitCode.PROMOTED_DEGRADED,
)


def may_be_active(history: NodeHistory) -> bool:
    """Tell whether the primitive may be active on the node of `history`."""
    if any(each.operation != "monitor" for each in history.pending):
        return True
    # Without a result the state is unknown: either a probe is pending, or a monitor was
    # dispatched by a plan made before the node's history was reset.
    return history.last is None or not proves_stopped(history.last)


def has_never_run(history: NodeHistory) -> bool:
    """Tell whether an exclusive primitive has never been seen running there."""
    record = history.protection
    return record is not None and record.has_never_run and history.started is None


def has_only_failed(history: NodeHistory) -> bool:
    """Tell whether the primitive has failed there without ever being seen running.

    That is how a wrong parameter or a missing program shows.
    """
    failure, record = history.failure, history.protection
    return (
        failure is not None
        and not failure.was_interrupted
        and not shows_activity(failure)
        and history.started is None
        and history.last_start is None
        and (record is None or record.has_never_run)
    )


def shows_activity(result: OperationResult) -> bool:
    """Tell whether a result is evidence that the primitive runs there, or has run."""
    if result.is_probe:
        is_found = result.code is ExitCode.SUCCESS or result.is_degraded
        is_found |= result.code in PROMOTED_CODES
        return result.after_kill or (is_found and result.outcome is Outcome.DONE)
    if result.operation == "stop":
        return bool(result.leftovers)
    return not result.is_failure and not result.was_interrupted


def may_be_promoted(history: NodeHistory | None) -> bool:
    """Tell whether the instance may be promoted on the node of `history`.

    `history` None means that the node was never probed.
    """
    if history is None or history.last is None:
        return True
    changes = any(each.operation in ("promote", "demote") for each in history.pending)
    seen = any(each.code in PROMOTED_CODES for each in history.monitors.values())
    if changes or seen:
        return True
    return _left_promoted(history.last) and not _is_unpromoted_stop(history)


def is_known_unpromoted(history: NodeHistory) -> bool:
    """Tell whether the instance will still count as unpromoted if its stop fails.

    A failed start or probe shows no role, and the demote of a failed primary is not
    trusted.
    """
    last, failure = history.last, history.failure
    if last is None or may_be_promoted(history) or history.demoted_for:
        return False
    if failure is not None and failure.code in PROMOTED_CODES:
        return False
    has_succeeded = last.outcome is Outcome.DONE and last.code is ExitCode.SUCCESS
    return has_succeeded or _is_unpromoted_stop(history)


def _is_unpromoted_stop(history: NodeHistory) -> bool:
    last, stop = history.last, history.unpromoted_stop
    return bool(stop) and last is not None and last.operation_id == stop


def _left_promoted(last: OperationResult) -> bool:
    match last.operation:
        case "start":
            return False  # Even a failed start does not promote.
        case "demote":
            return last.is_failure
        case "monitor" if last.outcome is Outcome.DONE:
            return last.code in PROMOTED_CODES
        case "monitor" | "stop":
            return not proves_stopped(last)
        case _:
            return True


def proves_stopped(last: OperationResult) -> bool:
    """Tell whether a result shows that the primitive is stopped."""
    if last.operation == "monitor" and last.code is ExitCode.NOT_INSTALLED:
        # This includes a missing agent, where nothing was executed: a package that is
        # missing on one node must not stop the resource everywhere.
        return last.outcome in (Outcome.DONE, Outcome.ERROR)
    if last.outcome is not Outcome.DONE:
        return False
    if last.operation == "stop":
        return last.code is ExitCode.SUCCESS
    return last.operation == "monitor" and last.code in _SURELY_STOPPED
