"""Watch whether a process, or some of its threads, uses CPU time or does I/O."""

import os
import time

from clusterd.ocf.process import is_runnable, read_text

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Iterable

WATCH_SECONDS = 2.0
"""The shortest observation."""
_IDLE_SHARE = 0.01
"""The share of a CPU that timers and keepalive messages may use."""
_IDLE_BYTES = 512
"""A block of the redo log; waking another thread writes less."""
_TICKS_PER_SECOND = 100  # USER_HZ
_IO_FIELDS = ("rchar:", "wchar:", "read_bytes:", "write_bytes:")


class Activity:
    """An observation that begins now: of these threads, or else of the process."""

    def __init__(self, pid: int, threads: "Iterable[int]" = ()) -> None:
        home = f"/proc/{pid}"
        self._paths = [f"{home}/task/{each}" for each in threads] or [home]
        self._process = pid if self._paths == [home] else 0
        self._began = time.monotonic()
        self._before = [_Sample(each) for each in self._paths]

    def has_worked(self) -> bool:
        """Wait for the end of the observation, and tell whether it has seen work."""
        time.sleep(max(0.0, self._began + WATCH_SECONDS - time.monotonic()))
        seconds = time.monotonic() - self._began
        if self._process and is_runnable(self._process):  # Its state is one thread's.
            return True
        return any(
            _Sample(path).shows_work_since(before, seconds)
            for path, before in zip(self._paths, self._before, strict=True)
        )


def waits_for_device(pid: int) -> bool:
    """Tell whether a thread is in uninterruptible sleep, which no signal ends."""
    try:
        threads = os.listdir(f"/proc/{pid}/task")  # noqa: PTH208  # pathlib costs 9 ms.
    except OSError:
        return False
    return any(_Sample(f"/proc/{pid}/task/{each}").state == "D" for each in threads)


class _Sample:
    """The counters of a directory in /proc; zero if its task has ended."""

    def __init__(self, path: str) -> None:
        fields = read_text(f"{path}/stat").rpartition(")")[2].split()
        self.state = fields[0] if fields else ""
        self.cpu_seconds = sum(map(int, fields[11:13])) / _TICKS_PER_SECOND
        lines = (each.split() for each in read_text(f"{path}/io").splitlines())
        self.io_bytes = sum(int(value) for name, value in lines if name in _IO_FIELDS)

    def shows_work_since(self, before: "_Sample", seconds: float) -> bool:
        # On an overloaded node, a thread may wait for a CPU all the time.
        return (
            self.state == before.state == "R"
            or self.cpu_seconds - before.cpu_seconds > _IDLE_SHARE * seconds
            or self.io_bytes - before.io_bytes >= _IDLE_BYTES
        )
