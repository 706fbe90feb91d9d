"""What a process says itself when it is ready: by a notification, or in its output."""

import os
import re
import socket

from clusterd.ocf.faults import NotConfigured
from clusterd.ocf.safe_files import open_file

_LINE = "line:"


class NotifySignal:
    """It says `READY=1`, as services of systemd do. Source: sd_notify(3)."""

    def __init__(self) -> None:
        """Be told from now on, by whoever has `environment`."""
        self._socket = socket.socket(
            socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK
        )
        # The kernel finds a name; no file is left over.
        self._socket.bind("")
        name = self._socket.getsockname()[1:].decode()
        self.environment = {"NOTIFY_SOCKET": f"@{name}"}
        self._told: dict[str, str] = {}

    def missing(self) -> str:
        """Return what is missing; empty once it is ready."""
        while self._told.get("READY") != "1":
            try:
                words = self._socket.recv(65536).decode(errors="replace")
            except BlockingIOError:
                status = self._told.get("STATUS", "")
                return "it has not said READY=1" + (
                    f", but `{status}`" if status else ""
                )
            pairs = (line.partition("=") for line in words.splitlines())
            self._told |= {name: value for name, _, value in pairs}
        self._socket.close()
        return ""


class LogLineSignal:
    """A line of its output, `log`, in which a pattern is found."""

    environment: dict[str, str] = {}  # noqa: RUF012  # Never changed.

    def __init__(self, pattern: str, log: str, begin: int) -> None:
        """`begin`: what is before this byte was written before."""
        self._pattern = re.compile(pattern.encode())
        self._log = log
        self._begin = begin

    def missing(self) -> str:
        """Return what is missing; empty once it is ready."""
        with open(self._log, "rb", opener=open_file) as file:
            file.seek(self._begin)
            for line in file:
                if self._pattern.search(line.rstrip(b"\n")):
                    return ""
                if line.endswith(b"\n"):
                    self._begin += len(line)
        return f"no line of its output has `{self._pattern.pattern.decode()}`"


def watch_ready_signal(
    ready: str, log: str, *, is_new: bool
) -> NotifySignal | LogLineSignal:
    """Await what a valid parameter `ready` says of a process that will write to `log`.

    Unless that file `is_new` by then, what is there already does not count.
    """
    if ready == "notify":
        return NotifySignal()
    is_old = not is_new and os.path.exists(log)  # noqa: PTH110  # pathlib costs 9 ms.
    begin = os.path.getsize(log) if is_old else 0  # noqa: PTH202  # As above.
    return LogLineSignal(ready.removeprefix(_LINE), log, begin)


def validate_ready(ready: str) -> None:
    """Raise NotConfigured if this is no value of `ready`."""
    pattern = ready.removeprefix(_LINE)
    if ready == "notify":
        return
    if not ready.startswith(_LINE) or not pattern:
        raise NotConfigured(
            f"parameter `ready`: `{ready}` is none of notify, line:REGEX"
        )
    try:
        re.compile(pattern)
    except re.error as fault:
        raise NotConfigured(f"parameter `ready`: `{pattern}`: {fault}") from None
