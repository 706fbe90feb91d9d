"""Virtual time: what happens next, in order, without waiting for it."""

import heapq
from collections.abc import Callable

Callback = Callable[[], None]
LIVELOCK_EVENTS = 50_000
"""Happenings in a row that take a second together at least, at any pace; a whole seed
has seldom more."""


class LivelockError(Exception):
    """Machines answer each other without end, and nothing comes of it."""


class EventLoop:
    """The queue of everything that is going to happen. `now` is real seconds.

    Real time is known to the world alone; machines see it through their clocks.
    What is due at the same instant happens in the order in which it was planned.
    """

    def __init__(self) -> None:
        self.now = 0.0
        self.count = 0
        self._queue: list[tuple[float, int, Callback]] = []
        self._planned = 0
        self._window_start = -1.0
        """When the last `STORM` happenings began."""

    def at(self, instant: float, callback: Callback) -> None:
        """Let `what` happen at `instant`, or now if that is over."""
        self._planned += 1
        heapq.heappush(self._queue, (max(instant, self.now), self._planned, callback))

    def after(self, delay: float, callback: Callback) -> None:
        """Let `what` happen in `delay` seconds."""
        self.at(self.now + delay, callback)

    def run(self, until: float) -> None:
        """Let everything happen that is due by `until`. Raises Storm."""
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
            raise LivelockError(f"{LIVELOCK_EVENTS} happenings within {took:.3f} s")
        self._window_start = self.now
