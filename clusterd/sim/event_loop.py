"""A discrete-event loop with virtual time."""

import heapq
from collections.abc import Callable

Callback = Callable[[], None]
LIVELOCK_EVENTS = 50_000
"""This many events in one simulated second are a livelock.

A whole seed rarely has more.
"""


class LivelockError(Exception):
    """Machines exchange messages endlessly while time barely advances."""


class EventLoop:
    """The queue of scheduled callbacks. `now` is the true time in seconds.

    Machines see it only through their drifting clocks. Callbacks for the same instant
    run in the order in which they were scheduled.
    """

    def __init__(self) -> None:
        self.now = 0.0
        self.count = 0
        self._queue: list[tuple[float, int, Callback]] = []
        self._planned = 0
        self._window_start = -1.0
        """When the last `LIVELOCK_EVENTS` events began."""

    def at(self, instant: float, callback: Callback) -> None:
        """Schedule a callback at `instant`, or now if that has passed."""
        self._planned += 1
        heapq.heappush(self._queue, (max(instant, self.now), self._planned, callback))

    def after(self, delay: float, callback: Callback) -> None:
        """Schedule a callback in `delay` seconds."""
        self.at(self.now + delay, callback)

    def run(self, until: float) -> None:
        """Run all callbacks due by `until`. Raises LivelockError."""
        queue = self._queue
        while queue and queue[0][0] <= until:
            self.now, _, callback = heapq.heappop(queue)
            self.count += 1
            if self.count % LIVELOCK_EVENTS == 0:
                self._check_livelock()
            callback()
        self.now = max(self.now, until)

    def _check_livelock(self) -> None:
        took = self.now - self._window_start
        if took < 1.0:
            raise LivelockError(f"{LIVELOCK_EVENTS} events within {took:.3f} s")
        self._window_start = self.now
