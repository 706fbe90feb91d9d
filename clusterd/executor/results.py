"""Convert an agent's exit, timeout or failure to start into an `OperationResult`."""

from dataclasses import replace

from clusterd.agent_calls.invocation import interpret_exit
from clusterd.agent_calls.ocf import AgentResult, log_lines, not_started, timed_out
from clusterd.executor.inputs import AgentExited
from clusterd.executor.job import Job
from clusterd.model.backoff import ON_FAIL_WITHOUT_KILL
from clusterd.model.names import NodeName
from clusterd.model.result import ExitCode, OperationResult, Outcome, exit_code
from clusterd.model.secrets import mask_agent_output
from clusterd.model.status import Operation

OUTPUT_MAX = 1024
"""Characters of a failed agent's output to store in the replicated log."""
_DEGRADED = (ExitCode.DEGRADED, ExitCode.PROMOTED_DEGRADED)
WARNINGS_MAX = 10
"""Lines of one agent call that reach the journal."""
_WARNING = "WARNING: "


def result_of(
    operation: Operation, node: NodeName, exited: AgentExited
) -> OperationResult:
    """Return the result of an operation whose agent has ended."""
    if exited.too_late:
        outcome = Outcome.LOST if exited.was_started else Outcome.CANCELLED
        what = (
            "agent killed right after launch" if exited.was_started else "not started"
        )
        why = f"{what}: the node's lease (permission to run resources) had ended"
        return result_without_exit(operation, node, outcome, why, exited.wall)
    exited = replace(
        exited,
        stdout=mask_output(operation, exited.stdout),
        stderr=mask_output(operation, exited.stderr),
    )
    found = _verdict(operation, exited)
    is_expected = found.code == operation.expected
    reason = exited.error or found.reason
    return replace(
        result_without_exit(operation, node, found.outcome, reason, exited.wall),
        code=found.code,
        output="" if is_expected and not operation.command else _output_tail(exited),
        duration=exited.duration,
        evidence=exited.evidence,
        evidence_detail=exited.evidence_detail,
        leftovers=exited.leftovers,
    )


def annotate_forced_stop(
    result: OperationResult, job: Job, removed: tuple[str, ...] | None
) -> OperationResult:
    """Add to a repeated stop's result what force achieved, and the first stop's time.

    Any other result is unchanged. `removed` is as in `AgentExited`.
    """
    if not (why := job.forced_by):
        return result
    if removed is None:
        force = "tried to kill the resource's processes"
    elif removed:
        force = f"ended {', '.join(removed)} by force"
    elif result.leftovers:
        force = "failed to kill the resource"
    else:
        force = "found nothing to kill"
    duration = job.forced_after + result.duration
    result = replace(result, after_kill=removed != (), duration=duration)
    if not result.is_failure:
        reason = f"the stop succeeded after the node {force}; it had failed: {why}"
        return replace(result, reason=reason)
    cause = result.reason or f"exit {result.code.value}"
    reason = f"{cause}; the stop still fails after the node {force}"
    if unnamed := [each for each in result.leftovers or () if each not in cause]:
        reason += f"; still present: {', '.join(unnamed)}"
    return replace(result, reason=reason)


def result_without_agent(
    operation: Operation, node: NodeName, code: ExitCode, wall: float
) -> OperationResult:
    """Return the result of an operation that needs no agent call."""
    return OperationResult(
        operation_id=operation.operation_id,
        node=node,
        instance=operation.instance,
        operation=operation.operation,
        code=code,
        expected=exit_code(operation.expected),
        finished_wall=wall,
        digest=operation.digest,
    )


def result_without_exit(
    operation: Operation, node: NodeName, outcome: Outcome, why: str, wall: float
) -> OperationResult:
    """Return the result of an operation for which no agent exit is known."""
    return OperationResult(
        operation_id=operation.operation_id,
        node=node,
        instance=operation.instance,
        operation=operation.operation,
        interval=operation.interval,
        outcome=outcome,
        code=ExitCode.GENERIC_ERROR,
        expected=exit_code(operation.expected),
        reason=why,
        finished_wall=wall,
        digest=operation.digest,
        peer=operation.peer,
    )


def agent_warnings(operation: Operation, exited: AgentExited) -> list[str]:
    """Return what an agent has logged as a warning, such as that it killed a process.

    A recurring monitor has none, because it would repeat them.
    """
    if operation.interval or _WARNING not in exited.stderr:
        return []
    lines = mask_output(operation, exited.stderr).splitlines()
    found = (e.removeprefix(_WARNING) for e in lines if e.startswith(_WARNING))
    return [each[:OUTPUT_MAX] for each in dict.fromkeys(found)][:WARNINGS_MAX]


def mask_output(operation: Operation, text: str) -> str:
    """Mask the secrets in an agent's output, which reaches the status and the journal.

    The runner has already masked the values of `secret:NAME`.
    """
    params = {**operation.params, "rejoin-command": operation.command}
    return mask_agent_output(text, operation.agent, params, operation.private)


def _verdict(operation: Operation, exited: AgentExited) -> AgentResult:
    if exited.timed_out:
        return timed_out(operation.timeout)
    if exited.errno is not None:
        return not_started(exited.errno, operation.agent)
    if exited.signal is not None:
        return interpret_exit(operation, -exited.signal, exited.stderr)
    status = exited.status if exited.status is not None else 1
    found = interpret_exit(operation, status, exited.stderr)
    if operation.operation == "stop" and found.code in _DEGRADED:
        # Elsewhere these codes count as success, but a stop must not leave it running.
        reason = f"exit {status}: the agent reports that the resource is still running"
        reason += f" ({found.reason})" if found.reason else ""
        return replace(found, code=ExitCode.GENERIC_ERROR, reason=reason)
    return found


def _output_tail(exited: AgentExited) -> str:
    text = "\n".join(log_lines(exited.stderr)).strip() or exited.stdout.strip()
    return text[-OUTPUT_MAX:]


def may_be_forced(job: Job, result: OperationResult) -> bool:
    """Tell whether to kill the resource and retry a failed stop."""
    operation = job.operation
    return (
        operation.operation == "stop"
        and result.is_failure
        and not job.forced_by
        and operation.meta.get("on_fail") not in ON_FAIL_WITHOUT_KILL
        and result.outcome in (Outcome.DONE, Outcome.TIMEOUT)
    )
