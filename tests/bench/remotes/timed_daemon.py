"""Run the daemon and log each long iteration of its event loop.

Usage: `python timed_daemon.py PATH/clusterd OPTIONS`. An iteration lasts from one
`select` to the next. Its CPU time is the daemon's own work; its duration also includes
the time in which other processes had the cores.
"""

import os
import runpy
import selectors
import sys
import time

MARKER = "long-iteration"
"""Starts a log line, and is followed by Unix time, duration and CPU seconds."""
LOGGED_FROM = 0.01


class TimedSelector(selectors.EpollSelector):
    """Times what the event loop does between two calls of `select`."""

    _began: tuple[float, float] | None = None

    def select(
        self, timeout: float | None = None
    ) -> list[tuple[selectors.SelectorKey, int]]:
        """Log the iteration that has ended if it was long, then wait for events."""
        if self._began and (took := time.monotonic() - self._began[0]) > LOGGED_FROM:
            used = time.thread_time() - self._began[1]
            wall = time.clock_gettime(time.CLOCK_REALTIME)
            sys.stderr.write(f"{MARKER} {wall:.3f} {took:.3f} {used:.3f}\n")
        events = super().select(timeout)
        self._began = (time.monotonic(), time.thread_time())
        return events


def _stop_timing() -> None:
    """Leave out the forked helpers, which share the log but send no heartbeats."""
    selectors.DefaultSelector = selectors.EpollSelector


if __name__ == "__main__":
    selectors.DefaultSelector = TimedSelector  # type: ignore[misc, assignment]
    os.register_at_fork(after_in_child=_stop_timing)
    sys.argv = sys.argv[1:]
    runpy.run_path(sys.argv[0], run_name="__main__")
