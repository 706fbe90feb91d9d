"""Resend operation results until they are committed to the Raft log."""

import re
from dataclasses import dataclass, replace

from clusterd.model.result import OperationResult

RESEND_INTERVAL = 1.0
"""Seconds between reports of one result; the coordinator may have changed."""
_LOCAL_SUFFIX = re.compile(r"~[^@]*")
COUNT_MAX = 1024
"""Results to keep; during a long loss of quorum the oldest are dropped."""
RESEND_BATCH_MAX = 64
"""Results to resend at once, so that a recovering cluster is not flooded."""
RESEND_SPACING = 0.1
"""Seconds between two batches."""


@dataclass(frozen=True, slots=True)
class _Entry:
    result: OperationResult
    runs: tuple[str, ...]
    due_at: float


class UncommittedResults:
    """Results that are not recorded yet, oldest first."""

    def __init__(self) -> None:
        self._entries: list[_Entry] = []
        self._not_before = float("-inf")

    def add(
        self, result: OperationResult, runs: tuple[str, ...], now: float
    ) -> OperationResult | None:
        """Keep a result that was just reported; return one that was dropped for it.

        The runner may discard `runs` once the result is recorded.
        """
        self._entries.append(_Entry(result, runs, now + RESEND_INTERVAL))
        if len(self._entries) <= COUNT_MAX:
            return None
        return self._entries.pop(0).result

    def record(self, operation_id: str, finished_wall: float | None) -> list[str]:
        """Remove recorded results, and return the runs that the runner may discard.

        A result without a timestamp matches any, because it was given one when
        proposed.
        """
        known = (0, finished_wall)
        recorded = [
            each
            for each in self._entries
            if _has_id(each.result, operation_id)
            and (finished_wall is None or each.result.finished_wall in known)
        ]
        self._entries = [each for each in self._entries if each not in recorded]
        return [run for each in recorded for run in each.runs]

    def due(self, now: float) -> list[OperationResult]:
        """Return the results to resend now."""
        if now < self._not_before:
            return []
        late = [each for each in self._entries if each.due_at <= now][:RESEND_BATCH_MAX]
        self._not_before = now + RESEND_SPACING
        for each in late:
            place = self._entries.index(each)
            self._entries[place] = replace(each, due_at=now + RESEND_INTERVAL)
        return [each.result for each in late]

    def deadline(self) -> float | None:
        """Return the time of the next resend; None if everything is recorded."""
        if not self._entries:
            return None
        return max(self._not_before, min(each.due_at for each in self._entries))


def logged_id(operation_id: str) -> str:
    """Return the ID under which the log knows an operation that was renewed locally."""
    return _LOCAL_SUFFIX.sub("", operation_id)


def _has_id(result: OperationResult, operation_id: str) -> bool:
    own = result.operation_id
    return own == operation_id or ("~" in own and logged_id(own) == operation_id)
