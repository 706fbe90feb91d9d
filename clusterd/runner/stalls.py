"""Notice a server process that has stopped running, without executing its agent.

A process that uses CPU time is left alone. An idle one gets a connection to its Unix
socket, which must wake it. If it then neither runs nor waits for a CPU, it has stalled:
it is suspended, frozen or blocked. Its agent's monitor decides whether it has failed.
"""

import socket
from dataclasses import dataclass, field

from clusterd.ocf.process import cpu_time, is_runnable


@dataclass(slots=True, kw_only=True)
class StallDetector:
    """Watches the process `pid`, which accepts the connections to `path`."""

    pid: int
    path: str
    _cpu_time: float | None = field(default=None, compare=False)
    _has_work: bool = field(default=False, compare=False)
    """It was sent a connection after it last ran."""
    _is_reported: bool = field(default=False, compare=False)

    def check(self) -> str:
        """Describe a stall or an exit since the previous call, once; else return ""."""
        used = cpu_time(self.pid)
        if used is None:
            return self._report(f"process {self.pid} exited")
        if used != self._cpu_time:
            self._cpu_time, self._has_work, self._is_reported = used, False, False
        elif not self._has_work:
            self._has_work = self._connect()
        elif not self._is_reported and not is_runnable(self.pid):
            return self._report(f"process {self.pid} does not accept a connection")
        return ""

    def _report(self, what: str) -> str:
        is_new, self._is_reported = not self._is_reported, True
        return what if is_new else ""

    def _connect(self) -> bool:
        """Connect and close; return whether the socket now has a connection queued."""
        kind = socket.SOCK_STREAM | socket.SOCK_NONBLOCK
        try:
            with socket.socket(socket.AF_UNIX, kind) as connection:
                connection.connect(self.path)
        except OSError as error:
            return isinstance(error, BlockingIOError)  # The queue is full.
        return True


def parse_worker(text: str) -> StallDetector | None:
    """Return a detector for an agent's report `PID:SOCKET`; None if it is malformed."""
    pid, _, path = text.rstrip("\n").partition(":")
    is_pid = pid.isascii() and pid.isdigit() and len(pid) < 8 and int(pid) > 1
    is_path = path.startswith("/")
    return StallDetector(pid=int(pid), path=path) if is_pid and is_path else None
