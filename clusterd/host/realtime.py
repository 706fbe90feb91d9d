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

_MCL_CURRENT, _MCL_FUTURE, _MCL_ONFAULT = 1, 2, 4
_TFD_NONBLOCK, _TFD_CLOEXEC = os.O_NONBLOCK, os.O_CLOEXEC
_TFD_TIMER_ABSTIME = 1
_ITIMERSPEC = struct.Struct("@4l")  # Interval and first time: s, ns.

_libc = ctypes.CDLL(None, use_errno=True)


def enable_realtime(*, shares_memory: bool = False) -> tuple[str, ...]:
    """Set real-time priority, lock memory and opt out of the OOM killer.

    With `shares_memory`, pages stay shared with earlier forks until they are written.
    Returns a message for each step that failed.
    """
    missing = []
    for attempt, name in (
        (_set_realtime_priority, "real-time priority"),
        (lambda: _lock_memory(is_shared=shares_memory), "locked memory"),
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


def _lock_memory(*, is_shared: bool) -> None:
    with contextlib.suppress(OSError, ValueError):
        resource.setrlimit(resource.RLIMIT_MEMLOCK, (resource.RLIM_INFINITY,) * 2)
    # Without MCL_ONFAULT, the kernel copies every page that a fork shares.
    if _libc.mlockall(_MCL_CURRENT | (_MCL_ONFAULT if is_shared else 0)):
        raise _error("mlockall")
    # With a limit, MCL_FUTURE would make allocations beyond it fail. Without
    # MCL_ONFAULT, each new thread would occupy its whole stack of 8 MiB.
    if _is_memlock_unlimited() and _libc.mlockall(_MCL_FUTURE | _MCL_ONFAULT):
        raise _error("mlockall")
    if is_shared:
        _read_in_mapped_files()


def _is_memlock_unlimited() -> bool:
    """Return whether there is no limit, or CAP_IPC_LOCK has let us exceed it."""
    limit, _ = resource.getrlimit(resource.RLIMIT_MEMLOCK)
    locked = Path("/proc/self/status").read_bytes().partition(b"VmLck:")[2].split()
    is_exceeded = bool(locked) and int(locked[0]) * 1024 > limit
    return limit == resource.RLIM_INFINITY or is_exceeded


def _read_in_mapped_files() -> None:
    """Load all machine code now, so that its first use does not wait for the disk."""
    for line in Path("/proc/self/maps").read_bytes().splitlines():
        addresses, access, _, _, inode, *_ = line.split()
        if inode != b"0" and access.startswith(b"r"):
            begin, end = (int(each, 16) for each in addresses.split(b"-"))
            # Like mlockall, this skips a part that lies beyond the end of its file.
            _libc.mlock(ctypes.c_void_p(begin), ctypes.c_size_t(end - begin))


def _disable_oom_kill() -> None:
    Path("/proc/self/oom_score_adj").write_text("-1000", encoding="ascii")


def _error(call: str) -> OSError:
    number = ctypes.get_errno()
    return OSError(number, f"{call}: {os.strerror(number)}")
