"""A new process takes the place of this one: of another version, say; nothing moves.

The successor is started beside the daemon, loads everything, says so, and waits. Only
then does the old one stop. What lies between is 0.1 s, where a restart takes longer
than the lease. A successor that cannot start changes nothing.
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
"""Environment: what a successor inherits, as numbers of descriptors: the way to its
predecessor, and the socket of the local door, on which nobody is refused meanwhile."""
START_TIMEOUT = 60.0
"""Seconds a successor may take to load; until then the old daemon does its work."""
_ID_MAX = 32
_GO = b"!"


class ReloadError(Exception):
    """The new process could not begin; the old one goes on."""


class Reloader:
    """At most one successor, from the wish for it until it takes over.

    `door` returns the listening socket that it inherits. `end` is told when it is
    ready: now the daemon shall stop.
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
        """Whether somebody waits for the end of this process."""
        return self._successor is not None

    def begin(self) -> None:
        """Look for a successor, unless that is under way."""
        if self._task is None or self._task.done():
            self._task = asyncio.create_task(self._prepare_successor())

    def cancel(self) -> None:
        """Let nobody take over: this daemon stops for good."""
        if self._task is not None:
            self._task.cancel()
        if self._successor is not None:
            self._successor[0].close()
            self._successor = None

    def hand_over(self) -> None:
        """Let it go on. What it needs (files, ports) must have been given up."""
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
    """Return at once, or as a successor when the predecessor has given up all.

    Then it returns the socket of the local door. Ends the process if the predecessor
    was told to stop for good, or was killed.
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
    """Start this program anew, as it was called; return how to reach it, and its pid.

    Raises NoSuccessor.
    """
    ours, theirs = socket.socketpair()
    ours.setblocking(False)  # noqa: FBT003  # The socket module's own words.
    try:
        with theirs:
            _launch(theirs.fileno(), api_socket)
        async with asyncio.timeout(START_TIMEOUT):
            pid = await asyncio.get_running_loop().sock_recv(ours, _ID_MAX)
        if pid:
            return ours, int(pid)
    except OSError as error:  # Also TimeoutError, which says nothing.
        ours.close()
        why = str(error) or "timed out"
        raise ReloadError(
            f"reload failed: cannot start the new process: {why}"
        ) from error
    ours.close()
    raise ReloadError("reload failed: the new process exited; this daemon continues")


def _launch(*inherited: int) -> None:
    """Start the successor as a child of process 1, which then looks after it.

    With ordinary priority: what it loads must not hold up the daemon.
    """
    command = ["setsid", "--fork", sys.executable, *sys.orig_argv[1:]]
    intermediate = os.posix_spawnp(
        command[0],
        command,
        {**os.environ, RELOAD_VARIABLE: " ".join(map(str, inherited))},
        # Onto itself: then an exec does not close it.
        file_actions=[(os.POSIX_SPAWN_DUP2, each, each) for each in inherited],
        setsigmask=(),
        setsigdef=(signal.SIGPIPE, signal.SIGXFSZ),
        scheduler=(os.SCHED_OTHER, os.sched_param(0)),
    )
    _, status = os.waitpid(intermediate, 0)
    if status:
        raise OSError(f"setsid failed ({os.waitstatus_to_exitcode(status)})")
