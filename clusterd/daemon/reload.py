"""Replace the running daemon with a new process on SIGHUP, without moving resources.

The successor starts beside the daemon, finishes its imports, reports that it is ready
and waits. Only then does the old daemon stop. The gap is 0.1 s, whereas a restart
outlasts the lease. If the successor fails to start, the old daemon continues.
"""

import asyncio
import os
import signal
import socket
import sys
from collections.abc import Callable

from clusterd.daemon.systemd import notify
from clusterd.model.note import Level, Note

RELOAD_VARIABLE = "CLUSTERD_SUCCEEDS"
"""Environment variable with the two file descriptors that a successor inherits.

They are the channel to its predecessor and the API socket, which stays open so that no
client is refused during the reload.
"""
START_TIMEOUT = 60.0
"""Seconds allowed for the successor to load, while the old daemon keeps working."""
_ID_MAX = 32
_GO = b"!"


class ReloadError(Exception):
    """The successor failed to start; the old daemon continues."""


class Reloader:
    """Starts at most one successor process and hands over to it.

    `get_socket_fd` returns the API socket to pass on. `on_ready` is called when the
    successor is ready and the daemon should stop.
    """

    def __init__(
        self,
        get_socket_fd: Callable[[], int],
        log: Callable[[Note], None],
        on_ready: Callable[[], None],
    ) -> None:
        self._get_socket_fd = get_socket_fd
        self._log = log
        self._on_ready = on_ready
        self._task: asyncio.Task[None] | None = None
        self._successor: tuple[socket.socket, int] | None = None

    @property
    def is_ready(self) -> bool:
        """Whether a successor is waiting for this process to stop."""
        return self._successor is not None

    def begin(self) -> None:
        """Start a successor, unless one is already starting."""
        if self._task is None or self._task.done():
            self._task = asyncio.create_task(self._prepare_successor())

    def cancel(self) -> None:
        """Abort a reload in progress, because the daemon is shutting down."""
        if self._task is not None:
            self._task.cancel()
        if self._successor is not None:
            self._successor[0].close()
            self._successor = None

    def hand_over(self) -> None:
        """Let the successor proceed. Files and ports must be released first."""
        if self._successor is not None:
            channel, process = self._successor
            notify(f"MAINPID={process}")
            channel.send(_GO)

    async def _prepare_successor(self) -> None:
        try:
            self._successor = await _start(self._get_socket_fd())
        except ReloadError as error:
            note = Note(name="no-successor", level=Level.ERROR, text=str(error))
            self._log(note)
        else:
            self._on_ready()


def wait_for_predecessor() -> socket.socket | None:
    """In a successor, wait for the handover and return the inherited API socket.

    In a normal start, return None immediately. Exit if the predecessor was stopped or
    killed instead of handing over.
    """
    descriptors = os.environ.pop(RELOAD_VARIABLE, None)
    if descriptors is None:
        return None
    channel, api_socket = (
        socket.socket(fileno=int(each)) for each in descriptors.split()
    )
    with channel:
        channel.send(str(os.getpid()).encode())
        if channel.recv(len(_GO)) != _GO:
            sys.exit()
    return api_socket


async def _start(api_socket: int) -> tuple[socket.socket, int]:
    """Start a successor with our command line; return its channel and its PID.

    Raises ReloadError.
    """
    ours, theirs = socket.socketpair()
    ours.setblocking(False)  # noqa: FBT003
    try:
        with theirs:
            _launch(theirs.fileno(), api_socket)
        async with asyncio.timeout(START_TIMEOUT):
            pid = await asyncio.get_running_loop().sock_recv(ours, _ID_MAX)
        if pid:
            return ours, int(pid)
    except OSError as error:  # Includes TimeoutError, which has no message.
        ours.close()
        why = str(error) or "timed out"
        raise ReloadError(
            f"daemon reload failed: cannot start the new process: {why}"
        ) from error
    ours.close()
    raise ReloadError(
        "daemon reload failed: the new process exited; the old daemon keeps running"
    )


def _launch(*inherited: int) -> None:
    """Spawn the successor detached, so that it is reparented to PID 1.

    It gets normal priority, so that its imports cannot delay the running daemon.
    """
    command = ["setsid", "--fork", sys.executable, *sys.orig_argv[1:]]
    intermediate = os.posix_spawnp(
        command[0],
        command,
        {**os.environ, RELOAD_VARIABLE: " ".join(map(str, inherited))},
        # dup2 onto the same descriptor clears close-on-exec.
        file_actions=[(os.POSIX_SPAWN_DUP2, each, each) for each in inherited],
        setsigmask=(),
        setsigdef=(signal.SIGPIPE, signal.SIGXFSZ),
        scheduler=(os.SCHED_OTHER, os.sched_param(0)),
    )
    _, status = os.waitpid(intermediate, 0)
    if status:
        raise OSError(f"setsid failed ({os.waitstatus_to_exitcode(status)})")
