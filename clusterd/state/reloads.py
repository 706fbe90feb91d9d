"""Record a resource's `reload` result so that a rejected reload causes no restart.

A reload that the agent refuses must not stop a healthy service: the restart would load
the same invalid file and fail, on every node. Such a result is recorded for display
only, and the recurring monitor decides whether the service needs recovery.
"""

from dataclasses import replace

from clusterd.model.agent import RELOAD
from clusterd.model.result import ExitCode, OperationResult, Outcome
from clusterd.model.status import NodeHistory
from clusterd.state.formats import FORMAT_2

_DOWN = (ExitCode.NOT_RUNNING, ExitCode.PROMOTED_FAILED)


def is_refused_reload(
    history: NodeHistory, result: OperationResult, log_format: int
) -> bool:
    """Tell whether a reload had no effect and calls for no recovery.

    An agent says so by reporting degraded. Any other error counts too if a monitor
    watches the resource and no parameter changed, since a restart has nothing to apply.
    """
    if result.operation != RELOAD or result.outcome is not Outcome.DONE:
        return False
    if log_format < FORMAT_2:
        return False  # All members must reach the same state as those of format 1.
    if result.is_degraded:
        return True
    if not result.is_failure or result.code in _DOWN:
        return False
    is_monitored = any(e.operation == "monitor" for e in history.recurring.values())
    started = history.started
    return (
        is_monitored
        and started is not None
        and any(
            each.operation_id == result.operation_id and each.params == started.params
            for each in history.pending
        )
    )


def after_reload(
    history: NodeHistory,
    result: OperationResult,
    refusal: OperationResult | None = None,
) -> NodeHistory:
    """Complete a pending reload and record its parameters, so it is not repeated."""
    operation = next(
        p for p in history.pending if p.operation_id == result.operation_id
    )
    last, start, started = history.last, history.last_start, history.started
    return replace(
        history,
        pending=tuple(p for p in history.pending if p is not operation),
        last=last and replace(last, digest=result.digest),
        last_start=start and replace(start, digest=result.digest),
        started=started
        and replace(started, params=operation.params, digest=operation.digest),
        refused_reload=refusal,
    )
