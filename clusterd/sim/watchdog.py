"""A simulated watchdog device: it resets the machine unless it is fed in time."""

from collections.abc import Callable

from clusterd.sim.clocks import Clock
from clusterd.sim.event_loop import EventLoop


class Watchdog:
    """Implements `WatchdogDevice`. That of a virtual machine is paused with it."""

    def __init__(
        self,
        loop: EventLoop,
        clock: Clock,
        timeout: int,
        reset: Callable[[], None],
        *,
        is_virtual: bool = False,
    ) -> None:
        """`timeout` is in seconds; 0 stands for a machine without a watchdog."""
        self.timeout = timeout
        self.is_virtual = is_virtual
        self._loop = loop
        self._clock = clock
        self._reset = reset
        self._expires: float | None = None
        """Real time; None while it is disarmed."""
        self._has_timer = False
        self._pauses = 0
        self._paused_at = 0.0

    def pause(self) -> None:
        """Stop counting; calls nest."""
        if not self._pauses:
            self._paused_at = self._loop.now
        self._pauses += 1

    def resume(self) -> None:
        """Undo one `pause`."""
        self._pauses -= 1
        if not self._pauses and self._expires is not None:
            self._expires += self._loop.now - self._paused_at
            if not self._has_timer:
                self._check()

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
        if self._expires is None or self._pauses:
            return
        if self._loop.now >= self._expires:
            self._reset()
        else:
            self._has_timer = True
            self._loop.at(self._expires, self._check)
