"""Feed the hardware watchdog; let it reset a node that cannot stop its resources.

A frozen guard stops feeding too, so the machine resets. The cluster's recovery delay
for resources of release class `fence` relies on this.
"""

from collections.abc import Callable
from typing import Protocol

FEEDS_PER_TIMEOUT = 4
"""How often the watchdog is fed within one timeout."""


class WatchdogDevice(Protocol):
    """The part of `clusterd.host.watchdog.Watchdog` that the feeder uses."""

    timeout: int

    def feed(self) -> None:
        """Restart the timeout."""

    def disarm(self) -> None:
        """Disarm and close the device."""

    def close(self) -> None:
        """Close the device and leave it armed."""


class WatchdogFeeder:
    """Feeds the watchdog, if there is one. Times are boot-time seconds.

    Opening the device feeds it, so it is not opened before the first feed: a guard that
    replaces one that was starving the watchdog must leave it closed. The `timeout`
    argument applies until then.
    """

    def __init__(
        self,
        open_device: Callable[[], WatchdogDevice | None],
        clock: Callable[[], float],
        timeout: float = 0.0,
    ) -> None:
        self._open = open_device
        self._must_open = True
        self._device: WatchdogDevice | None = None
        self._clock = clock
        self._next_feed = clock()
        self._is_starving = False
        self.timeout = timeout
        """Seconds without a feed until the machine resets; 0: no watchdog."""

    def deadline(self) -> float | None:
        """Return when `tick` must be called next."""
        return None if self._device is None or self._is_starving else self._next_feed

    def tick(self, *, is_overdue: bool) -> None:
        """Feed the watchdog if a feed is due, unless a release is overdue."""
        self._is_starving = is_overdue
        if is_overdue:
            return
        if self._must_open:
            self._device, self._must_open = self._open(), False
            self.timeout = 0.0 if self._device is None else float(self._device.timeout)
        now = self._clock()
        if self._device is not None and now >= self._next_feed:
            self._next_feed = now + self._device.timeout / FEEDS_PER_TIMEOUT
            self._device.feed()

    def close(self) -> None:
        """Leave the armed device to a successor; the next `tick` opens it again."""
        if self._device is not None:
            self._device.close()
            self._device, self._must_open = None, True

    def stop(self, *, is_holding: bool) -> None:
        """Stop feeding. The watchdog stays armed if anything is still held.

        The next guard feeds it again; if none comes, the machine resets.
        """
        if self._device is not None and not is_holding:
            self._device.disarm()
