"""Recorded resource failures, as shown in the status."""

from collections.abc import Iterable
from dataclasses import dataclass

from clusterd.model.names import history_name
from clusterd.model.result import FailCount, OperationResult
from clusterd.model.score import INFINITY
from clusterd.state.documents import FailureDocument
from clusterd.state.replicated import Replicated

OUTPUT_TAIL_MAX = 200
"""Characters of agent output to show when the agent gave no exit reason."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Failure:
    """A fail count and the last failed result behind it."""

    count: FailCount
    result: OperationResult | None
    is_current: bool
    """No later success has cleared it: the resource is still failed on that node."""


def failures(state: Replicated) -> tuple[Failure, ...]:
    """Return the recorded failures, newest first."""
    return latest_first(_failure(each, state) for each in state.status.fail_counts)


def latest_first(found: Iterable[Failure]) -> tuple[Failure, ...]:
    """Sort failures, newest first."""
    return tuple(sorted(found, key=lambda each: -each.count.last_wall))


def _failure(count: FailCount, state: Replicated) -> Failure:
    history = state.status.of(count.node, history_name(count.instance))
    return Failure(
        count=count,
        result=history.last_failure if history else None,
        is_current=bool(history and history.failure),
    )


def failure_document(failure: Failure) -> FailureDocument:
    """Return the document for one failure."""
    result, count = failure.result, failure.count
    return {
        "resource": history_name(count.instance),
        "node": count.node,
        "operation": result.operation if result else "",
        "code": result.code.value if result else 0,
        "reason": _reason(result),
        "at_wall": count.last_wall,
        "count": count.count,
    }


def _reason(result: OperationResult | None) -> str:
    if result is None:
        return ""
    if result.reason:
        return result.reason
    code = result.code
    exit_text = f"exit {code.value} ({code.name.lower().replace('_', ' ')})"
    # Without an OCF exit reason, the last line of output is the best guess.
    last = result.output.strip().rpartition("\n")[2]
    tail = "".join(filter(str.isprintable, last)).strip()[-OUTPUT_TAIL_MAX:]
    return f"{exit_text}: {tail}" if tail else exit_text


def describe_failure(failure: Failure) -> str:
    """Describe a failure (operation, count, node, reason) without the resource name."""
    result = failure.result
    times = failure.count.count
    often = "" if times <= 1 or times >= INFINITY else f" {times} times"
    if result is None:  # The node has rejoined; only the count is left.
        return f"it previously failed{often} on {failure.count.node}"
    where = f"on {failure.count.node}"
    return f"{result.operation} failed{often} {where}: {_reason(result)}"
