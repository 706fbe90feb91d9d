"""Tell a hung HAProxy from a slow one, by the kernel's scheduling data.

A request that HAProxy has not answered is work for it. If its processes then neither
use CPU time nor wait for a CPU, they are suspended, frozen or blocked.
"""

import time
from contextlib import suppress

from clusterd.ocf.agent import write_file
from clusterd.ocf.call import Call
from clusterd.ocf.faults import Failed
from clusterd.ocf.process import (
    Process,
    children,
    cpu_time,
    is_runnable,
    read_text,
)

_IDLE_SAMPLES = 3
"""Consecutive samples without progress after which HAProxy is hung."""


class HungError(Failed):
    """HAProxy does not run, although a request is waiting for it."""


class Progress:
    """Samples of the master and the current worker during one unanswered request."""

    def __init__(self, master: Process) -> None:
        self._master = master
        self._pids: list[int] = []
        self._first_used = self._used = 0.0
        self._first_at = self._sampled_at = 0.0
        self._samples = self._runnable_samples = self._idle_samples = 0

    def sample(self) -> None:
        """Record whether HAProxy has run since the last call. Raises HungError."""
        # The master counts too: while it reloads, the worker may not accept.
        pids = self._pids or [self._master.pid, *_current_worker(self._master)]
        # In this order, a process that runs between the two reads is not missed.
        wants_cpu = any(map(is_runnable, pids))
        used, now = sum(cpu_time(each) or 0.0 for each in pids), time.monotonic()
        if not self._pids:
            self._pids, self._first_used, self._first_at = pids, used, now
        is_idle = self._samples and used == self._used and not wants_cpu
        self._idle_samples = self._idle_samples + 1 if is_idle else 0
        self._used, self._sampled_at = used, now
        self._samples += 1
        self._runnable_samples += wants_cpu
        if self._idle_samples >= _IDLE_SAMPLES:
            raise HungError(
                f"HAProxy hangs: process {pids[-1]} is suspended or blocked, and does"
                " not handle a waiting request"
            )

    @property
    def is_starved(self) -> bool:
        """Whether HAProxy mostly waited for a CPU, which a restart would not change."""
        used, elapsed = self._used - self._first_used, self._sampled_at - self._first_at
        return 2 * self._runnable_samples > self._samples and 2 * used <= elapsed


def report_worker(call: Call, pid: str, admin_socket: str) -> None:
    """Have clusterd's runner trigger a monitor when the worker stalls."""
    watch = call.environment.get("CLUSTERD_WATCH", "")
    path, text = f"{watch}.worker", f"{pid}:{admin_socket}\n"
    if watch and read_text(path) != text:
        with suppress(OSError):  # A full /run must not fail a healthy proxy.
            write_file(path, text)


def _current_worker(master: Process) -> list[int]:
    """Return the master's youngest HAProxy child; a `program` section adds others."""
    name = read_text(f"/proc/{master.pid}/comm")
    workers = [e for e in children(master) if read_text(f"/proc/{e.pid}/comm") == name]
    workers.sort(key=lambda each: (each.started, each.pid))
    return [each.pid for each in workers[-1:]]
