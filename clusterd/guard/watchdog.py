"""When the watchdog is fed: as long as nothing is left that only a reset ends.

A guard that stands still feeds nothing, so the machine resets with everything that
nobody could take away: that is what the wait for class `fence` counts on.
"""

from collections.abc import Callable
from typing import Protocol

FEEDS_PER_TIMEOUT = 4
"""Feedings in one timeout."""


class WatchdogDevice(Protocol):
    """What is needed of `clusterd.host.watchdog.Watchdog`."""

    timeout: int

    def feed(self) -> None:
        """Give it another `timeout` seconds."""

    def disarm(self) -> None:
        """Send it to sleep."""


class WatchdogFeeder:
    """Feeds one watchdog, or none. Times are on the boot-time clock.

    Opening the device feeds it, so it is opened at the first feeding: a guard that
    replaces one that was starving the watchdog leaves it closed. `timeout` applies
    until then.
    """

    def __init__(
        self,
        open_device: Callable[[], WatchdogDevice | None],
        clock: Callable[[], float],
        timeout: float = 0.0,
    ) -> None:
        self._open: Callable[[], WatchdogDevice | None] | None = open_device
        self._device: WatchdogDevice | None = None
        self._clock = clock
        self._next_feed = clock()
        self._is_starving = False
        self.timeout = timeout
        """Seconds until the machine resets when nobody feeds; 0: it never does."""

    def deadline(self) -> float | None:
        """Return when to call `keep_time` at the latest."""
        return None if self._device is None or self._is_starving else self._next_feed

    def tick(self, *, is_overdue: bool) -> None:
        """Feed if it is time, and nothing should be gone that is still there."""
        self._is_starving = is_overdue
        if is_overdue:
            return
        if self._open is not None:
            self._device, self._open = self._open(), None
            self.timeout = (
                float(self._device.timeout) if self._device is not None else 0.0
            )
        now = self._clock()
        if self._device is not None and now >= self._next_feed:
            self._next_feed = now + self._device.timeout / FEEDS_PER_TIMEOUT
            self._device.feed()

    def stop(self, *, is_holding: bool) -> None:
        """Stop feeding. The watchdog stays armed if anything is still held.

        The next guard feeds it again; if none comes, the machine resets.
        """
        if self._device is not None and not is_holding:
            self._device.disarm()
