"""Run the timers for the restart delays of failed resources."""

from clusterd.model.backoff import STABLE_AFTER, remaining_pause
from clusterd.model.names import history_name
from clusterd.model.result import FailCount
from clusterd.model.status import Status
from clusterd.state.command import Backoff

RESEND_AFTER = 2.0
"""Seconds after which an uncommitted end of a pause or streak is proposed again."""
POLL_DELAY_PER_COUNT = 0.001
FEW_COUNTS = 50
"""With more fail counts, polls are spaced so that their total cost stays constant."""


class BackoffTimers:
    """One timer per fail count with a streak; a changed fail count restarts it."""

    def __init__(self) -> None:
        self._due: dict[FailCount, float] = {}
        self._not_before = 0.0

    def take_over(self, status: Status, now: float, wall: float) -> None:
        """Continue the pauses that began under the previous coordinator."""
        self._due = {
            each: now + remaining_pause(each, wall)
            for each in status.fail_counts
            if each.pause
        }

    def poll(self, status: Status, now: float) -> Backoff | None:
        """Update the timers, and return the command for those that have expired."""
        if len(status.fail_counts) > FEW_COUNTS:
            if now < self._not_before:
                return None
            self._not_before = now + POLL_DELAY_PER_COUNT * len(status.fail_counts)
        previous, self._due = self._due, {}
        expired: list[FailCount] = []
        for count in status.fail_counts:
            duration = _duration(status, count) if count.streak else None
            if duration is None:
                continue
            due = previous.get(count, now + duration)
            if due <= now:
                expired.append(count)
                due = now + RESEND_AFTER
            self._due[count] = due
        return Backoff(expired=tuple(expired)) if expired else None


def _duration(status: Status, count: FailCount) -> float | None:
    """Return the length of the pause, or else of the quiet time that ends the streak.

    None while the resource is failed or changing.
    """
    if count.pause:
        return count.pause
    history = status.of(count.node, history_name(count.instance))
    if history is None:
        return STABLE_AFTER
    if history.failure is not None or history.pending:
        return None
    intervals = (each.interval for each in history.recurring.values())
    return STABLE_AFTER + 2 * min(intervals, default=0.0)
