"""Help the daemon and self-fencing process meet deadlines despite load or suspend.

Provides real-time priority, locked memory, and a timer on the boot-time clock.

Priority and memory locking are best effort: in a container or without privileges the
process logs what is missing and runs anyway. System calls that Python lacks go through
ctypes. Sources: sched(7), mlockall(2), proc(5), timerfd_create(2).
"""

import contextlib
import ctypes
import gc
import os
import resource
import struct
import time
from pathlib import Path

PRIORITY = 10
"""SCHED_RR priority: above normal processes, below kernel threads (50)."""

_MCL_CURRENT, _MCL_FUTURE = 1, 2
_TFD_NONBLOCK, _TFD_CLOEXEC = os.O_NONBLOCK, os.O_CLOEXEC
_TFD_TIMER_ABSTIME = 1
_ITIMERSPEC = struct.Struct("@4l")  # Interval and first time: s, ns.

_libc = ctypes.CDLL(None, use_errno=True)


def enable_realtime() -> tuple[str, ...]:
    """Set real-time priority, lock memory and opt out of the OOM killer.

    Returns a message for each step that failed.
    """
    missing = []
    for attempt, name in (
        (_set_realtime_priority, "real-time priority"),
        (_lock_memory, "locked memory"),
        (_disable_oom_kill, "protection from the out-of-memory killer"),
    ):
        try:
            attempt()
        except OSError as error:
            missing.append(f"running without {name}: {error.strerror}")
    gc.collect()
    gc.freeze()  # Exclude long-lived objects from later collections.
    return tuple(missing)


def has_realtime_priority() -> bool:
    """Return whether this process has the priority that `enable_realtime` sets."""
    is_round_robin = os.sched_getscheduler(0) == os.SCHED_RR
    return is_round_robin and os.sched_getparam(0).sched_priority == PRIORITY


def demote_child(pid: int, *, stays_realtime: bool = False) -> None:
    """Lower the priority of a child that has just been spawned.

    A Python program needs 0.1 to 0.5 s of CPU to start, and at the inherited priority
    would take turns of 0.1 s with the heartbeats. Spawning it with normal priority is
    no remedy: the parent waits for the `exec`, for seconds on an overloaded host. With
    `stays_realtime` it still precedes all normal processes.
    """
    policy, priority = (
        (os.SCHED_RR, PRIORITY - 1) if stays_realtime else (os.SCHED_OTHER, 0)
    )
    if has_realtime_priority():
        with contextlib.suppress(OSError):  # It has exited.
            os.sched_setscheduler(pid, policy, os.sched_param(priority))


class BootTimer:
    """A timerfd on CLOCK_BOOTTIME, which keeps running during suspend.

    A poll timeout uses CLOCK_MONOTONIC, which stops while the machine is suspended and
    so cannot enforce a lease deadline.
    """

    def __init__(self) -> None:
        self._descriptor = _libc.timerfd_create(
            time.CLOCK_BOOTTIME, _TFD_NONBLOCK | _TFD_CLOEXEC
        )
        if self._descriptor < 0:
            raise _error("timerfd_create")

    def fileno(self) -> int:
        """Return the descriptor, to be polled."""
        return int(self._descriptor)

    def close(self) -> None:
        """Close the descriptor."""
        os.close(self._descriptor)

    def set(self, at: float | None) -> None:
        """Become readable at boot time `at`, or never; clears an earlier expiry."""
        # Zero would disarm it.
        nanoseconds = 0 if at is None else max(1, round(at * 1_000_000_000))
        spec = _ITIMERSPEC.pack(0, 0, *divmod(nanoseconds, 1_000_000_000))
        failed = _libc.timerfd_settime(self._descriptor, _TFD_TIMER_ABSTIME, spec, None)
        if failed:
            raise _error("timerfd_settime")


def _set_realtime_priority() -> None:
    os.sched_setscheduler(0, os.SCHED_RR, os.sched_param(PRIORITY))


def _lock_memory() -> None:
    flags = _MCL_CURRENT
    if _lift_memlock_limit():
        # With a limit, MCL_FUTURE would make allocations beyond it fail.
        flags |= _MCL_FUTURE
    if _libc.mlockall(flags):
        raise _error("mlockall")


def _lift_memlock_limit() -> bool:
    without = resource.RLIM_INFINITY
    try:
        resource.setrlimit(resource.RLIMIT_MEMLOCK, (without, without))
    except (OSError, ValueError):
        return False
    return True


def _disable_oom_kill() -> None:
    Path("/proc/self/oom_score_adj").write_text("-1000", encoding="ascii")


def _error(call: str) -> OSError:
    number = ctypes.get_errno()
    return OSError(number, f"{call}: {os.strerror(number)}")
