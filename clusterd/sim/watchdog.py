"""A simulated watchdog device: it resets the machine unless it is fed in time."""

from collections.abc import Callable

from clusterd.sim.clocks import Clock
from clusterd.sim.event_loop import EventLoop


class Watchdog:
    """Implements `WatchdogDevice`. It keeps counting while the machine is paused."""

    def __init__(
        self, loop: EventLoop, clock: Clock, timeout: int, reset: Callable[[], None]
    ) -> None:
        """`timeout` is in seconds; 0 stands for a machine without a watchdog."""
        self.timeout = timeout
        self._loop = loop
        self._clock = clock
        self._reset = reset
        self._expires: float | None = None
        """Real time; None while it is disarmed."""
        self._has_timer = False

    def open(self) -> "Watchdog | None":
        """Arm the device, which also feeds it; None if there is none."""
        if not self.timeout:
            return None
        self.feed()
        return self

    def feed(self) -> None:
        """Restart the timeout."""
        self._expires = self._loop.now + self.timeout / self._clock.rate
        if not self._has_timer:
            self._check()

    def close(self) -> None:
        """Leave the device armed."""

    def disarm(self) -> None:
        """Cancel the reset."""
        self._expires = None

    def _check(self) -> None:
        self._has_timer = False
        if self._expires is None:
            return
        if self._loop.now >= self._expires:
            self._reset()
        else:
            self._has_timer = True
            self._loop.at(self._expires, self._check)
