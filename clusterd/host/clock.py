"""The boot-time clock for leases and timeouts, and the wall clock for display."""

import ctypes
import time

_TIME_ERROR = 5
"""The result of adjtimex(2) while the clock is not synchronised."""
_TIMEX_BYTES = 256
"""Larger than `struct timex` on any platform. A zeroed struct only queries."""


def boot_time() -> float:
    """Return CLOCK_BOOTTIME: seconds since boot, including time spent suspended.

    All safety decisions use this clock. It never jumps, and a lease expires even while
    the machine is suspended.
    """
    return time.clock_gettime(time.CLOCK_BOOTTIME)


def wall_time() -> float:
    """Return seconds since the Unix epoch; never use it for safety decisions."""
    return time.clock_gettime(time.CLOCK_REALTIME)


def is_synchronised() -> bool | None:
    """Return whether the wall clock is synchronised (NTP); None if unknown."""
    try:
        state = ctypes.CDLL(None).adjtimex(ctypes.create_string_buffer(_TIMEX_BYTES))
    except (AttributeError, OSError):
        return None
    return None if state < 0 else state != _TIME_ERROR
