"""The daemon's end of the guard: send leases, hear what the guard did.

The guard outlives the daemon, so it is looked for before it is started; one that
dies is replaced within `CONNECT_EVERY`. Nothing here waits: a lease is sent at
once or, while there is no connection, as soon as the next guard has answered, and
only the newest counts. A daemon that cannot reach its guard loses what it holds
by the clocks of the kernel: that is the guard's design, not a case to handle.
"""

import asyncio
import contextlib
import os
import socket
import sys
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Protocol, cast

from clusterd.host.clock import boot_time
from clusterd.host.guard_protocol import (
    PROTOCOL,
    Enforcement,
    GuardProtocolError,
    JsonObject,
    Lease,
    encode,
    lease_datagram,
    parse_object,
    receive_message,
    send_message,
)
from clusterd.model.names import InstanceName, ResourceName
from clusterd.model.note import Level, Note
from clusterd.model.protection import GuardRule, StopStep

CONNECT_INTERVAL = 0.05
"""Seconds between attempts to connect while there is no connection."""

SPAWN_INTERVAL = 1.0
"""Seconds between attempts to start a guard: one needs 0.1 s to listen."""


class AttachedCallback(Protocol):
    """Hears of each new connection to a guard."""

    def __call__(self, *, has_filter: bool, forfeited: int, watchdog: float) -> None:
        """`has_filter`: nftables works; `forfeited`: gets nothing any more.

        `watchdog`: its timeout in seconds, 0 for none.
        """


class GuardClient:
    """Keeps one connection to the guard; call `start` inside the running loop.

    `on_attached`: (again) connected, and this is how the guard enforces.
    `on_released(at, session, asked)`: everything exclusive of this session is gone,
    at this boot-time instant, and the guard grants nothing to it any more; `asked`
    is that of the newest lease it had read.
    `on_stalled`: for `patience` seconds it has not answered a lease, so by now the
    kernel has taken what it held; told once, until it is heard again.
    `on_note`: what else happened, for the journal.
    """

    def __init__(
        self,
        socket_path: Path,
        *,
        on_attached: AttachedCallback,
        on_released: Callable[[float, int, float], None],
        on_stalled: Callable[[], None],
        on_note: Callable[[Note], None],
        stall_timeout: float,
        arguments: Sequence[str] = (),
    ) -> None:
        self._path = socket_path.absolute()
        self._on_attached = on_attached
        self._on_released = on_released
        self._on_stalled = on_stalled
        self._on_note = on_note
        self._stall_timeout = stall_timeout
        self._unanswered_since: float | None = None
        self._is_stalled = False
        self._arguments = tuple(arguments)
        self._socket: socket.socket | None = None
        self._lease: Lease | None = None
        self._sent: Lease | None = None
        """The last lease that was sent on this connection."""
        self._protocol = 0
        """Of the guard on this connection; 0 until it has said so."""
        self.unreleased: tuple[str, ...] = ()
        """What the guard last reported that it could not end."""
        self._process: int | None = None
        self._retry: asyncio.TimerHandle | None = None
        self._spawn_not_before = 0.0

    @property
    def is_connected(self) -> bool:
        """Tell whether the guard hears us."""
        return self._socket is not None

    @property
    def is_outdated(self) -> bool:
        """Tell whether the guard is of a version that cannot stop through agents."""
        return 0 < self._protocol < PROTOCOL

    def start(self) -> None:
        """Connect, and start the guard if nobody answers; returns at once."""
        self._connect()

    async def close(self) -> None:
        """Hang up. The guard goes on, and lets go when the lease ends."""
        self._disconnect()

    def shut_down_guard(self) -> None:
        """Let the guard release everything and end: this is no member any more.

        The connection is over with it; call `close` afterwards.
        """
        self._lease = None
        if self._socket is not None:
            with contextlib.suppress(OSError):
                self._socket.send(encode({"verb": "end"}))
        self._disconnect()

    def send_lease(
        self,
        until: float,
        session: int,
        exclusive: Mapping[InstanceName, str],
        asked: float = 0.0,
        stops: Mapping[ResourceName, StopStep] | None = None,
    ) -> None:
        """Tell the guard that the lease is valid until then (boot-time seconds).

        An `until` in the past releases everything in `exclusive` at once.
        """
        self._lease = Lease(
            until=until,
            session=session,
            exclusive=cast("Mapping[str, str]", exclusive),
            asked=asked,
            stops=cast("Mapping[str, StopStep]", stops or {}),
        )
        self._flush()
        self._check_stall()

    def _check_stall(self) -> None:
        self._unanswered_since = self._unanswered_since or boot_time()
        if self._unanswered_seconds() > self._stall_timeout:
            self._on_readable()  # It may have been us who stood still.
        silence = self._unanswered_seconds()
        if silence > self._stall_timeout and not self._is_stalled:
            self._is_stalled = True
            text = f"the guard has not answered for {silence:.1f} s"
            self._log(Level.ERROR, "guard-stalled", text)
            self._on_stalled()

    def _unanswered_seconds(self) -> float:
        since = self._unanswered_since
        return 0.0 if since is None else boot_time() - since

    def _disconnect(self) -> None:
        if self._retry is not None:
            self._retry.cancel()
            self._retry = None
        if self._socket is not None:
            asyncio.get_running_loop().remove_reader(self._socket)
            self._socket.close()
            self._socket = None
        self._sent, self._protocol = None, 0

    def _connect(self) -> None:
        self._retry = None
        connection = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        connection.settimeout(0)
        try:
            connection.connect(str(self._path))
        except OSError:
            connection.close()
            self._spawn()
            self._connect_later(CONNECT_INTERVAL)
            return
        self._socket = connection
        asyncio.get_running_loop().add_reader(connection, self._on_readable)
        self._send(encode({"verb": "attach"}))

    def _connect_later(self, delay: float) -> None:
        loop = asyncio.get_running_loop()
        self._retry = loop.call_later(delay, self._connect)

    def _spawn(self) -> None:
        """Start a guard in a session of its own; it inherits our priority.

        By posix_spawn: the loop stands still for less than a millisecond, and
        nobody is asked to wait for a process that shall outlive us.
        """
        self._reap()
        now = boot_time()
        if now < self._spawn_not_before:
            return
        self._spawn_not_before = now + SPAWN_INTERVAL
        command = [sys.executable, "-m", "clusterd.guard", "--socket", str(self._path)]
        null = (os.POSIX_SPAWN_OPEN, 0, os.devnull, os.O_RDWR, 0)
        try:
            self._process = os.posix_spawn(
                sys.executable,
                [*command, *self._arguments],
                os.environ,
                file_actions=[null, (os.POSIX_SPAWN_DUP2, 0, 1)],
                setsid=True,
                setsigmask=(),
            )
        except OSError as error:
            self._log(Level.ERROR, "guard-not-started", str(error))
        else:
            self._log(Level.INFO, "guard-started", f"process {self._process}")

    def _reap(self) -> None:
        """Collect the exit status of a guard of ours that has ended."""
        if self._process is None:
            return
        try:
            ended, status = os.waitpid(self._process, os.WNOHANG)
        except ChildProcessError:
            ended, status = self._process, 0
        if ended:
            self._process = None
            code = os.waitstatus_to_exitcode(status)
            self._log(Level.WARNING, "guard-ended", f"the guard ended ({code})")

    def _flush(self) -> None:
        """Send the newest lease, if the guard reads; the next one comes soon."""
        if self._lease is None or not self._protocol:
            return
        lease = replace(self._lease, sent=boot_time())
        if self.is_outdated:
            self._send(lease_datagram(_for_protocol_1(lease)))
        elif self._send(lease_datagram(lease, self._sent)):
            self._sent = lease

    def _send(self, message: bytes) -> bool:
        if self._socket is None:
            return False
        try:
            send_message(self._socket, message)
        except BlockingIOError:
            # Frozen with a full buffer. The next renewal is the next attempt.
            return False
        except OSError:
            self._on_connection_lost()
            return False
        return True

    def _on_readable(self) -> None:
        while self._socket is not None:
            try:
                datagram = receive_message(self._socket)
            except BlockingIOError:
                return
            except OSError:
                datagram = b""
            if not datagram:
                self._on_connection_lost()
                return
            try:
                self._handle_event(parse_object(datagram))
            except (GuardProtocolError, ValueError) as error:
                self._log(Level.ERROR, "guard-misunderstood", str(error))

    def _handle_event(self, event: JsonObject) -> None:
        self._unanswered_since = None
        self._is_stalled = False
        match event:
            case {"event": "heard"}:
                pass
            case {"event": "released", "at": float() as at, "session": int() as over}:
                asked = event.get("asked")
                self.unreleased = _names(event.get("left"))
                self._on_released(at, over, asked if isinstance(asked, float) else 0.0)
            case {"event": "attached", "enforcement": name, "forfeited": int() as over}:
                has_filter = name == Enforcement.NFT.value
                watchdog = event.get("watchdog")
                seconds = watchdog if isinstance(watchdog, float) else 0.0
                protocol = event.get("protocol")
                self._protocol = protocol if isinstance(protocol, int) else 1
                self._flush()
                self._on_attached(
                    has_filter=has_filter, forfeited=over, watchdog=seconds
                )
            case {"event": "stuck", "resources": resources}:
                self.unreleased = _names(resources)
                self._log(Level.ERROR, "guard-stuck", f"cannot end {resources}")
            case {"event": "lost", "resource": name, "address": ip}:
                self._log(Level.WARNING, "address-lost", f"{ip} of `{name}` vanished")
            case {"event": "trouble", "text": str() as text}:
                self._log(Level.WARNING, "guard-trouble", text)
            case {"event": "superseded"}:
                self._log(Level.ERROR, "guard-taken", "another daemon leads the guard")
            case _:
                self._log(Level.WARNING, "guard-answer", f"not understood: {event}")

    def _on_connection_lost(self) -> None:
        """Drop the connection and look for the guard again."""
        self._disconnect()
        self._log(Level.WARNING, "guard-lost", "the connection to the guard ended")
        # Not at once: a guard that is ending still accepts, and would again.
        self._connect_later(0.0)

    def _log(self, level: Level, name: str, text: str) -> None:
        self._on_note(Note(name=name, level=level, text=text))


def _names(found: object) -> tuple[str, ...]:
    return tuple(map(str, found)) if isinstance(found, list) else ()


def _for_protocol_1(lease: Lease) -> Lease:
    """Return the lease for a guard that can only kill, and ignores unknown rules."""
    killed = (GuardRule.STOP, GuardRule.UNKNOWN)
    exclusive = {
        instance: GuardRule.PROCESS.value if rule in killed else rule
        for instance, rule in lease.exclusive.items()
        if rule != GuardRule.SUSPENDED
    }
    return replace(lease, exclusive=exclusive, stops={})
