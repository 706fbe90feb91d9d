"""A remote member's end of its streams: one to each voter, redialled when lost.

A remote member listens on no port. The client uses no files or threads of its own, so
a load generator can run many in one process.
"""

import asyncio
import contextlib
import itertools
import secrets
from collections import deque
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from typing import TypeAlias

import grpc

from clusterd.membership.heartbeat import Renew, RenewAck
from clusterd.model.names import NodeName
from clusterd.model.note import Level, Note
from clusterd.net.addresses import links_of, split_address
from clusterd.net.channels import ATTACH_TIMEOUT, open_channel
from clusterd.net.errors import NetworkError, PeerUnreachableError
from clusterd.net.grpc_errors import (
    describe_connect_error,
    describe_rpc_error,
    is_refusal,
    is_removal,
)
from clusterd.net.local_node import LocalNode
from clusterd.net.remote_calls import (
    ATTACH_METHOD,
    ATTACH_SERVICE,
    FRAME_MAX,
    StreamCalls,
)
from clusterd.net.statistics import LinkStatistics
from clusterd.net.streams import Stream, first_of
from clusterd.net.tls import Credentials
from clusterd.node.remote.messages import ToRemote, ToVoter
from clusterd.wire.errors import WireError
from clusterd.wire.frame import Hello, Ping, Pong, Welcome
from clusterd.wire.remote_frame import (
    FromRemote,
    Request,
    Response,
    ViewDelivery,
    remote_frame_to_bytes,
    voter_frame_from_bytes,
)

CONNECT_TIMEOUT = 4.0
"""Seconds for the TCP connection that tests whether a voter listens."""
BACK_OFF_STEP = 1.0
BACK_OFF_MAX = 3.0
"""Seconds; the pause is random, so that remote members do not dial together."""
OVERLOAD_BACK_OFF_MAX = 30.0
"""Seconds; the limit after a handshake timed out. Quick retries would keep a voter
busy with handshakes that never finish."""
STAGGER_STEP = 0.01
STAGGER_MAX = 8.0
"""A member that still reaches a majority waits one step longer per member ID, modulo
this many seconds. A voter that returns then gets about 100 handshakes per second."""
OUTAGE_STAGGER_FACTOR = 4
"""It waits this many times longer if it had lost its majority: other members probably
did too, and need the voters' CPU to regain theirs."""
QUIET_HEARTBEATS = 1.25
"""Without a frame for this long a ping is sent; after as long again, it redials."""

_JITTER = secrets.SystemRandom()
_QUEUE_MAX = 1024
_SERVING_MAX = 16
_CHANNEL_OPTIONS = {
    "grpc.min_reconnect_backoff_ms": int(ATTACH_TIMEOUT * 1000),
    # Bandwidth probes would add a ping and its response to every heartbeat.
    "grpc.http2.bdp_probe": 0,
}
_CALL_ENDED = (grpc.aio.UsageError, asyncio.InvalidStateError)

VoterMessage: TypeAlias = RenewAck | ToRemote | ViewDelivery


@dataclass(frozen=True, slots=True, kw_only=True)
class VoterHandlers:
    """A remote member's callbacks; each receives the voter's authenticated name.

    `on_connection` reports True for every new stream, and False when it is lost.
    """

    on_message: Callable[[NodeName, VoterMessage], None]
    on_connection: Callable[[NodeName, bool], None]
    on_request: Callable[[NodeName, bytes], Awaitable[bytes]]


class _StreamLostError(Exception):
    """The stream could not be established or has ended."""


class _VoterLink:
    """Keeps one stream to one voter connected, trying its addresses in turn."""

    def __init__(
        self,
        local: LocalNode,
        voter: NodeName,
        address: str,
        handlers: VoterHandlers,
        links: Mapping[NodeName, "_VoterLink"],
    ) -> None:
        self._local = local
        self._links = links
        """This link and those to the other voters."""
        self._voter = voter
        self._handlers = handlers
        self.address = address
        self._addresses = itertools.cycle(links_of(address))
        self._current = links_of(address)[0]
        self._queue: deque[FromRemote] = deque()
        self._filled = asyncio.Event()
        self._received_at = 0.0
        self._last_error = ""
        self._failures = 0
        self.is_opening_for_majority = False
        """A handshake is in progress that began without streams to a majority."""
        self.has_lost_majority = False
        """The member has been without a majority since this link was last connected."""
        self.calls: StreamCalls | None = None
        """None while there is no stream."""

    def send(self, frame: FromRemote) -> None:
        """Queue a frame, a heartbeat before all others; drop it without a stream."""
        is_full = len(self._queue) >= _QUEUE_MAX and not isinstance(frame, Renew)
        if self.calls is None or is_full:
            return
        if not isinstance(frame, Renew):
            self._queue.append(frame)
        elif self._queue and isinstance(self._queue[0], Renew):
            self._queue[0] = frame
        else:
            self._queue.appendleft(frame)
        self._filled.set()

    def statistics(self) -> LinkStatistics:
        """Return the state of the stream."""
        return LinkStatistics(
            peer=self._voter,
            address=self._current,
            is_connected=self.calls is not None,
            is_flapping=False,
            rtt=None,
            loss=0.0,
            last_error=self._last_error,
        )

    async def run(self) -> None:
        """Connect and reconnect until cancelled."""
        while True:
            is_overloaded = await self._attempt()
            self._failures += 1
            longest = min(BACK_OFF_MAX, self._failures * BACK_OFF_STEP)
            if is_overloaded:
                longest = OVERLOAD_BACK_OFF_MAX
            await asyncio.sleep(_JITTER.uniform(longest / 10, longest))

    def _has_majority(self, *, counts_opening: bool = False) -> bool:
        links = self._links.values()
        return len(links) < 2 * sum(
            each.calls is not None or (counts_opening and each.is_opening_for_majority)
            for each in links
        )

    async def _await_turn(self) -> None:
        """Let the streams that leases depend on go first, also other members'."""
        left = self._local.raft_id * STAGGER_STEP % STAGGER_MAX
        if self.has_lost_majority:
            left *= OUTAGE_STAGGER_FACTOR
        while left > 0 and self._has_majority(counts_opening=True):
            if self._has_majority():
                await asyncio.sleep(min(left, BACK_OFF_STEP))
                left -= BACK_OFF_STEP
            else:
                await asyncio.sleep(BACK_OFF_STEP)

    async def _attempt(self) -> bool:
        """Connect, run the stream until it is lost, and log the cause.

        Return whether the voter listens, but did not finish the handshake in time.
        """
        address = self._current = next(self._addresses)
        cause, level = await _test_port(address), Level.WARNING
        if cause:
            self._report(cause, level)
            return False
        if self._failures:
            await self._await_turn()
        clock = asyncio.get_running_loop()
        began, received_at = clock.time(), self._received_at
        self.is_opening_for_majority = not self._has_majority()
        try:
            await self._run_stream(address)
        except grpc.aio.AioRpcError as error:
            if is_removal(error):
                self._local.on_removed(self._voter)
            cause = describe_rpc_error(error, address, self._local)
            level = Level.ERROR if is_refusal(error) else level
        except (TimeoutError, WireError, _StreamLostError, *_CALL_ENDED) as error:
            cause = f"{address}: {str(error) or 'no response'}"
        self.is_opening_for_majority = False
        self._report(cause, level)
        has_connected = self._received_at != received_at
        return not has_connected and clock.time() - began > ATTACH_TIMEOUT / 2

    def _report(self, cause: str, level: Level) -> None:
        # With several addresses the causes alternate; the first one is enough.
        is_new = "," not in self.address or level is Level.ERROR
        if not self._last_error or (is_new and cause != self._last_error):
            text = f"no connection to `{self._voter}`: {cause}"
            self._log("peer-unreachable", level, text)
        self._last_error = cause

    async def _run_stream(self, address: str) -> None:
        local = self._local
        channel = open_channel(
            address, self._voter, local.credentials, _CHANNEL_OPTIONS
        )
        async with channel:
            method = f"/{ATTACH_SERVICE}/{ATTACH_METHOD}"
            call = channel.stream_stream(method, None, None)(None)
            async with asyncio.timeout(ATTACH_TIMEOUT):
                await self._handshake(call)
            calls = StreamCalls(
                self._voter,
                self.send,
                self._handlers.on_request,
                local.log,
                _SERVING_MAX,
            )
            self._set_connected(calls)
            try:
                await first_of(
                    self._read(call, calls),
                    self._write(call),
                    self._watch_silence(),
                )
            finally:
                calls.close()
                self.calls = None
                self._queue.clear()
                if not self._has_majority():
                    for each in self._links.values():
                        each.has_lost_majority |= each.calls is None
                self._handlers.on_connection(self._voter, False)  # noqa: FBT003

    async def _handshake(self, call: Stream) -> None:
        hello = Hello(node=self._local.node, instance=self._local.instance)
        with contextlib.suppress(*_CALL_ENDED):  # Reading raises the reason.
            await call.write(remote_frame_to_bytes(hello))
        if not isinstance(voter_frame_from_bytes(await _read_bytes(call)), Welcome):
            raise _StreamLostError("the voter did not respond to the handshake")

    def _set_connected(self, calls: StreamCalls) -> None:
        self.calls, self._last_error, self._failures = calls, "", 0
        self.is_opening_for_majority = self.has_lost_majority = False
        self._received_at = asyncio.get_running_loop().time()
        text = f"connected to `{self._voter}` at {self._current}"
        self._log("peer-connected", Level.INFO, text)
        self._handlers.on_connection(self._voter, True)  # noqa: FBT003

    async def _read(self, call: Stream, calls: StreamCalls) -> None:
        clock = asyncio.get_running_loop()
        while True:
            frame = voter_frame_from_bytes(await _read_bytes(call))
            self._received_at = clock.time()
            if isinstance(frame, Request | Response):
                calls.receive(frame)
            elif not isinstance(frame, Pong | Welcome):
                self._handlers.on_message(self._voter, frame)

    async def _write(self, call: Stream) -> None:
        while True:
            await self._filled.wait()
            self._filled.clear()
            while self._queue:
                frame = self._queue.popleft()
                data = remote_frame_to_bytes(frame)
                if len(data) <= FRAME_MAX:
                    await call.write(data)
                    continue
                text = (
                    f"dropped a {type(frame).__name__} of {len(data)} bytes; voters"
                    f" accept at most {FRAME_MAX}"
                )
                self._log("frame-too-large", Level.ERROR, text)

    async def _watch_silence(self) -> None:
        # After a partition, TCP could wait for longer than the lease to retransmit.
        clock = asyncio.get_running_loop()
        quiet = QUIET_HEARTBEATS * self._local.heartbeat
        while True:
            last = self._received_at
            await asyncio.sleep(last + quiet - clock.time())
            if self._received_at == last:
                self.send(Ping(last))
                await asyncio.sleep(quiet)
                if self._received_at == last:
                    raise _StreamLostError(f"nothing received for {2 * quiet:.1f} s")

    def _log(self, name: str, level: Level, text: str) -> None:
        fields = {"peer": self._voter, "address": self._current}
        self._local.log(Note(name=name, level=level, text=text, fields=fields))


class RemoteClient:
    """A remote member's streams to the voters. Sending never blocks or fails."""

    def __init__(self, local: LocalNode, handlers: VoterHandlers) -> None:
        self._local = local
        self._handlers = handlers
        self._links: dict[NodeName, _VoterLink] = {}
        self._running: dict[NodeName, asyncio.Task[None]] = {}
        """Not kept in the links: that cycle would keep a closed connection open."""
        self._tasks: set[asyncio.Task[None]] = set()

    @property
    def connected(self) -> tuple[NodeName, ...]:
        """The voters to which there is a stream."""
        return tuple(name for name, link in self._links.items() if link.calls)

    def set_voters(self, voters: Mapping[NodeName, str]) -> None:
        """Set the voters and their addresses; unchanged ones keep their streams."""
        for name, link in list(self._links.items()):
            if voters.get(name) != link.address:
                del self._links[name]
                self._running.pop(name).cancel()
        for name, address in voters.items():
            if name not in self._links and name != self._local.node:
                link = _VoterLink(
                    self._local, name, address, self._handlers, self._links
                )
                self._links[name] = link
                task = self._running[name] = asyncio.create_task(link.run())
                self._tasks.add(task)
                task.add_done_callback(self._tasks.discard)

    def send(self, to: NodeName, message: Renew | ToVoter) -> None:
        """Send a message to a voter, or drop it."""
        link = self._links.get(to)
        if link is not None:
            link.send(message)

    async def request(self, to: NodeName, body: bytes, seconds: float) -> bytes:
        """Send a request and return the response. Raises PeerUnreachableError."""
        link = self._links.get(to)
        if link is None or link.calls is None:
            raise PeerUnreachableError(to, "there is no connection")
        return await link.calls.request(body, seconds)

    def set_credentials(self, credentials: Credentials) -> None:
        """Use these credentials for new connections."""
        self._local.credentials = credentials

    def links(self) -> list[LinkStatistics]:
        """Return the state of the stream to each voter."""
        return [link.statistics() for _, link in sorted(self._links.items())]

    async def stop(self) -> None:
        """Close all streams."""
        self.set_voters({})
        await asyncio.gather(*self._tasks, return_exceptions=True)


async def _test_port(address: str) -> str:
    """Return why nothing listens, or ""; a gRPC channel would cost far more."""
    loop = asyncio.get_running_loop()
    try:
        async with asyncio.timeout(CONNECT_TIMEOUT):
            transport, _ = await loop.create_connection(
                asyncio.Protocol, *split_address(address)
            )
    except (OSError, UnicodeError, NetworkError) as error:
        return describe_connect_error(error, address)
    transport.close()
    return ""


async def _read_bytes(call: Stream) -> bytes:
    data = await call.read()
    if isinstance(data, bytes):
        return data
    raise _StreamLostError("the voter closed the gRPC stream")
