"""Replace the running daemon with a new process on SIGHUP, without moving resources.

The successor starts beside the daemon, finishes its imports, reports that it is ready
and waits. Only then does the old daemon stop serving. The gap is 0.1 s, whereas a
restart outlasts the lease. The old process exits once the successor serves; if that
fails at any step, the old one continues and records the reason.
"""

import asyncio
import json
import os
import signal
import socket
from collections.abc import Callable
from contextlib import closing, suppress
from pathlib import Path

from clusterd.daemon.options import SELF_RESET_OPTION
from clusterd.daemon.reload.successor import ReloadError, Successor, start_successor
from clusterd.daemon.systemd import notify
from clusterd.host.files import write_atomically
from clusterd.host.interpreter import own_command
from clusterd.host.process import process_start_time
from clusterd.model.note import Level, Note


class ReloadRecord:
    """The state of the latest reload; a file, because it spans two processes."""

    def __init__(self, run_directory: Path) -> None:
        self._file = run_directory / "reload.json"

    def write(self, error: str = "") -> None:
        """Record that this process is being replaced, or why that failed."""
        pid = os.getpid()
        content = {"pid": pid, "started": process_start_time(pid), "error": error}
        with suppress(OSError):  # A full disk must not prevent a reload.
            write_atomically(self._file, json.dumps(content).encode(), durable=False)

    def clear(self) -> None:
        """Forget an earlier failure."""
        self._file.unlink(missing_ok=True)

    def read(self) -> tuple[bool, str]:
        """Return whether a reload is in progress, and why the last one failed."""
        with suppress(OSError, ValueError, KeyError):
            content = json.loads(self._file.read_bytes())
            if process_start_time(content["pid"]) == content["started"]:
                return not content["error"], content["error"]
        return False, ""


class Reloader:
    """Starts at most one successor process and hands over to it.

    `get_socket_fd` returns the API socket to pass on. `on_ready` is called when the
    successor is ready and the daemon should stop serving.
    """

    def __init__(
        self,
        get_socket_fd: Callable[[], int],
        record: ReloadRecord,
        log: Callable[[Note], None],
        on_ready: Callable[[], None],
    ) -> None:
        self._get_socket_fd = get_socket_fd
        self._record = record
        self._log = log
        self._on_ready = on_ready
        self._task: asyncio.Task[None] | None = None
        self._ready: tuple[Successor, socket.socket] | None = None
        self._is_cancelled = False

    @property
    def is_ready(self) -> bool:
        """Whether a successor is waiting for this process to stop serving."""
        return self._ready is not None and not self._is_cancelled

    def begin(self) -> None:
        """Start a successor, unless there already is one."""
        if self._ready is None and (self._task is None or self._task.done()):
            self._record.write()
            self._task = asyncio.create_task(self._prepare_successor())

    def cancel(self) -> None:
        """Abort a reload in progress, because the daemon is shutting down."""
        self._is_cancelled = True
        if self._task is not None:
            self._task.cancel()
        if self._ready is not None:
            self._ready[0].send_signal(signal.SIGTERM)

    async def hand_over(self) -> socket.socket | None:
        """Let the successor, if any, proceed. Files and ports must be released first.

        If it fails, return the API socket: the caller must then serve again.
        """
        if self._ready is None:
            return None
        successor, api_socket = self._ready
        with closing(successor):
            try:
                if self.is_ready:
                    successor.go()
                    await successor.wait_until_serving()
                    notify(f"MAINPID={successor.pid}\nSTATUS=")
            except ReloadError as error:
                if not self._is_cancelled:
                    self._fail(error)
                    return api_socket
        api_socket.close()
        return None

    async def _prepare_successor(self) -> None:
        try:
            successor = await self._start_successor()
        except ReloadError as error:
            self._fail(error)
        else:
            self._ready = successor, socket.socket(fileno=os.dup(self._get_socket_fd()))
            self._on_ready()

    async def _start_successor(self) -> Successor:
        """Start it with our command line, less the option that 0.4.0 does not know."""
        command = own_command()
        try:
            return await start_successor(command, self._get_socket_fd())
        except ReloadError as error:
            if not str(error).endswith(f"unrecognized arguments: {SELF_RESET_OPTION}"):
                raise
        older = [each for each in command if each != SELF_RESET_OPTION]
        return await start_successor(older, self._get_socket_fd())

    def _fail(self, error: ReloadError) -> None:
        text = f"daemon reload failed: {error}; the old daemon keeps running"
        self._record.write(text)
        notify(f"STATUS={' '.join(text.split())}")
        self._log(Note(name="no-successor", level=Level.ERROR, text=text))
