"""Schedule recurring monitors, and decide which of their results to report."""

from clusterd.model.result import ExitCode, OperationResult, Outcome
from clusterd.model.status import Operation, monitor_key

EVENT_SPACING = 0.2
"""Minimum seconds between event-triggered monitors of a flapping resource."""

_FIRST_REASON_PAUSE, _LAST_REASON_PAUSE = 4.0, 60.0
"""Seconds between two reports of a degraded resource that differ only by the reason."""


class Recurrence:
    """One recurring operation of one resource.

    `due_at` is its next run; None while it is queued or running. With interval 0 it
    runs only on events, and only its failures and its evidence are reported.
    """

    def __init__(self, operation: Operation, due_at: float | None) -> None:
        self.operation = operation
        self.due_at = due_at
        self.is_triggered = False
        """The next run was triggered by an event."""
        self._is_busy = False
        self._reported: tuple[Outcome, ExitCode] | None = None
        self._reason, self._reason_at = "", 0.0
        self._reason_pause = _FIRST_REASON_PAUSE
        self._again_at: float | None = None

    @property
    def key(self) -> str:
        """The name and interval, which identify it within its resource."""
        return monitor_key(self.operation.operation, self.operation.interval)

    def mark_queued(self) -> None:
        """Record that its next run has been queued."""
        self.due_at = None
        self._is_busy = True

    def trigger(self, at: float, *, is_running: bool) -> None:
        """Run at `at` because of an event, which a current run may have missed."""
        if is_running:
            self._again_at = at
            return
        self.is_triggered = True
        if not self._is_busy:
            self.due_at = at if self.due_at is None else min(self.due_at, at)

    def mark_reported(self, result: OperationResult) -> None:
        """Record `result` as the one that the cluster already knows."""
        self._reported = (result.outcome, result.code)
        self._reason = result.reason

    def record_result(self, result: OperationResult, now: float) -> bool:
        """Record a result and schedule the next run; tell whether to report it."""
        should_report = (result.outcome, result.code) != self._reported
        if not self.operation.interval:
            should_report = result.is_failure
        elif self.is_triggered and result.is_failure:
            should_report = True
        # The node asks for evidence only until the log has it.
        should_report |= result.evidence is not None
        if should_report:
            self._reason_pause = _FIRST_REASON_PAUSE
        elif self._has_new_reason(result, now):
            should_report = True
            self._reason_pause = min(1.5 * self._reason_pause, _LAST_REASON_PAUSE)
        if should_report:
            self.mark_reported(result)
            self._reason_at = now
        self.reschedule(now)
        return should_report

    def _has_new_reason(self, result: OperationResult, now: float) -> bool:
        return (
            bool(self.operation.interval)
            and result.is_degraded
            and result.reason != self._reason
            and now >= self._reason_at + self._reason_pause
        )

    def reschedule(self, now: float, *, at_once: bool = False) -> None:
        """Schedule the next run: after the interval, or earlier for an event.

        `at_once`: the last run produced no result, so repeat it immediately.
        """
        self._is_busy = False
        self.is_triggered = self._again_at is not None
        if self._again_at is not None:
            self.due_at = max(now, self._again_at)
        elif at_once:
            self.due_at = now
        elif self.operation.interval:
            self.due_at = now + self.operation.interval
        self._again_at = None


def initial_delay(count: int, position: int, interval: float) -> float:
    """Return the delay before the first run of monitor `position` of `count`.

    This spreads the monitors over their interval after a daemon restart.
    """
    return interval * position / count
