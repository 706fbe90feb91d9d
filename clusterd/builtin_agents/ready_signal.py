"""Detect that a process is ready, from sd_notify or from a line in its output."""

import os
import re
import socket

from clusterd.ocf.faults import NotConfigured
from clusterd.ocf.safe_files import open_file

_LINE = "line:"


class NotifySignal:
    """Waits for `READY=1` on a notification socket. Source: sd_notify(3)."""

    def __init__(self) -> None:
        """Open the socket; pass `environment` to the process."""
        self._socket = socket.socket(
            socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK
        )
        # Autobind to an abstract name, which leaves no file behind.
        self._socket.bind("")
        name = self._socket.getsockname()[1:].decode()
        self.environment = {"NOTIFY_SOCKET": f"@{name}"}
        self._fields: dict[str, str] = {}

    def missing(self) -> str:
        """Return why the process is not ready yet; empty once it is."""
        while self._fields.get("READY") != "1":
            try:
                words = self._socket.recv(65536).decode(errors="replace")
            except BlockingIOError:
                status = self._fields.get("STATUS", "")
                return "the process has not sent READY=1" + (
                    f" (status: `{status}`)" if status else ""
                )
            pairs = (line.partition("=") for line in words.splitlines())
            self._fields |= {name: value for name, _, value in pairs}
        self._socket.close()
        return ""


class LogLineSignal:
    """Waits for a line in the file `log` that matches a pattern."""

    environment: dict[str, str] = {}  # noqa: RUF012  # Never changed.

    def __init__(self, pattern: str, log: str, begin: int) -> None:
        """Ignore the output before byte offset `begin`."""
        self._pattern = re.compile(pattern.encode())
        self._log = log
        self._begin = begin

    def missing(self) -> str:
        """Return why the process is not ready yet; empty once it is."""
        with open(self._log, "rb", opener=open_file) as file:
            file.seek(self._begin)
            for line in file:
                if self._pattern.search(line.rstrip(b"\n")):
                    return ""
                if line.endswith(b"\n"):
                    self._begin += len(line)
        return (
            "the process has printed no line that matches"
            f" `{self._pattern.pattern.decode()}`"
        )


def watch_ready_signal(
    ready: str, log: str, *, is_new: bool
) -> NotifySignal | LogLineSignal:
    """Return the watcher for a valid `ready` value and the process's `log`.

    Existing contents of the log are ignored, unless it will be recreated (`is_new`).
    """
    if ready == "notify":
        return NotifySignal()
    is_old = not is_new and os.path.exists(log)  # noqa: PTH110  # pathlib costs 9 ms.
    begin = os.path.getsize(log) if is_old else 0  # noqa: PTH202  # As above.
    return LogLineSignal(ready.removeprefix(_LINE), log, begin)


def validate_ready(ready: str) -> None:
    """Raise NotConfigured unless this is a valid `ready` value."""
    pattern = ready.removeprefix(_LINE)
    if ready == "notify":
        return
    if not ready.startswith(_LINE) or not pattern:
        raise NotConfigured(
            f"parameter `ready`: `{ready}` must be notify or line:REGEX"
        )
    try:
        re.compile(pattern)
    except re.error as error:
        raise NotConfigured(f"parameter `ready`: `{pattern}`: {error}") from None
