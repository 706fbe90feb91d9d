"""Decide when a helper process (planner, runner or guard) hangs and must be replaced.

Elapsed time alone cannot tell a hung process from one that has much to do or a slow
machine. So there are two limits: a short one for a process that does not run at all,
and a long one, which grows, for a process that runs but does not answer.

Time is counted in polls and not read from a clock. A daemon that was itself frozen
has not polled, so it does not blame its helpers for that time.
"""

from dataclasses import dataclass

from clusterd.model.resource import Release
from clusterd.safety.timing import BOUNDS

POLL_INTERVAL = 0.25
"""Seconds between calls of `HangDetector.poll` while an answer is due."""
IDLE_LIMIT = 5.0
BUSY_LIMIT = 60.0
PING_INTERVAL = 1.0
"""Seconds between the requests that show whether the runner responds."""
SILENCE_LIMIT = 2.0
"""Seconds without an answer after which no operation is sent to the runner, or timed.

It is checked at each ping, and must be noticed within half of `RUNNER_GRACE`.
"""
GUARD_IDLE_MIN = 1.0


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


def guard_limits(lease: float, watchdog: float, *, is_serving: bool) -> HangLimits:
    """Return the limits for the guard; `watchdog` is its timeout, or 0.

    A serving guard is replaced after one lease, so that its successor can release the
    resources before other nodes start them. But those nodes count on a frozen guard's
    watchdog to reset the machine, and a successor would feed it. So such a guard is
    replaced only once that reset should have happened.
    """
    idle = min(max(lease, GUARD_IDLE_MIN), IDLE_LIMIT) if is_serving else IDLE_LIMIT
    reset = BOUNDS.of(Release.FENCE, has_filter=False, watchdog=watchdog)
    return HangLimits(idle=idle, minimum=reset or 0.0)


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
