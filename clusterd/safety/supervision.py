"""Decide when a helper process (planner, runner or guard) hangs and must be replaced.

Elapsed time alone cannot tell a hung process from one that has much to do or a slow
machine. So there are two limits: a short one for a process that does not run at all,
and a long one, which grows, for a process that runs but does not answer.

Time is counted in polls and not read from a clock. A daemon that was itself frozen
has not polled, so it does not blame its helpers for that time.
"""

from dataclasses import dataclass

POLL_INTERVAL = 0.25
"""Seconds between calls of `HangDetector.poll` while an answer is due."""
IDLE_LIMIT = 5.0
BUSY_LIMIT = 60.0


@dataclass(frozen=True, slots=True, kw_only=True)
class HangLimits:
    """Seconds for which a process may owe an answer.

    `idle`: while it neither uses nor waits for the CPU. `busy`: in all. `growth`: the
    factor by which `busy` is raised for good each time it is exceeded, so that work
    which is merely long finishes in a later process. `minimum`: the time before which
    neither limit applies.
    """

    idle: float = IDLE_LIMIT
    busy: float = BUSY_LIMIT
    growth: float = 2.0
    minimum: float = 0.0


DEFAULT_LIMITS = HangLimits()


@dataclass(frozen=True, slots=True, kw_only=True)
class Hang:
    """A process has not answered for `seconds`; `is_busy`: although it was running."""

    seconds: float
    is_busy: bool

    def __str__(self) -> str:
        if self.is_busy:
            return f"has been busy for {self.seconds:g} s without responding"
        return f"has not responded for {self.seconds:g} s"


class HangDetector:
    """Watches one helper and its successors. `limits` may be changed at any time."""

    def __init__(self, limits: HangLimits = DEFAULT_LIMITS) -> None:
        self.limits = limits
        self.is_waiting = False
        self.waited = 0.0
        """Seconds for which an answer has been due."""
        self._idle = 0.0
        self._scale = 1.0

    def expect(self) -> None:
        """Record that the process owes an answer; an earlier wait continues."""
        self.is_waiting = True

    def reset(self) -> None:
        """End the wait, because the process has answered or is gone."""
        self.is_waiting, self.waited, self._idle = False, 0.0, 0.0

    def poll(self, *, has_run: bool) -> Hang | None:
        """Count one `POLL_INTERVAL`; a verdict is returned once, and ends the wait.

        `has_run`: the process has used the CPU since the last poll, or waits for it.
        """
        if not self.is_waiting:
            return None
        limits = self.limits
        self.waited += POLL_INTERVAL
        self._idle = 0.0 if has_run else self._idle + POLL_INTERVAL
        is_idle = self._idle >= limits.idle
        is_late = self.waited >= limits.busy * self._scale
        if self.waited < limits.minimum or not (is_idle or is_late):
            return None
        if not is_idle:
            self._scale *= limits.growth
        hang = Hang(seconds=self.waited, is_busy=not is_idle)
        self.reset()
        return hang
