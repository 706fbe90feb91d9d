"""Maintain one outbound gRPC stream: connect, send, detect timeouts and reconnect."""

import asyncio
import contextlib
import random
from collections.abc import Callable
from functools import partial
from typing import TypeAlias

import grpc
from tenacity import AsyncRetrying, RetryCallState, retry_if_result

from clusterd.membership.heartbeat import Renew, RenewAck
from clusterd.model.names import NodeName
from clusterd.model.note import Level, Note
from clusterd.net.channels import CONNECT_DEADLINE, open_channel
from clusterd.net.grpc_errors import describe_rpc_error, is_refusal, is_removal
from clusterd.net.link_quality import LinkTarget
from clusterd.net.local_node import LocalNode
from clusterd.net.statistics import TrafficCounters
from clusterd.net.streams import (
    Outgoing,
    StreamKind,
    await_silence,
    create_queue,
    drain,
    first_of,
    messages_in,
    ping_interval_for,
    silence_timeout_for,
    sleep_at_most,
)
from clusterd.raft.message import Message
from clusterd.wire.errors import WireError
from clusterd.wire.frame import (
    PROTOCOL_SHARED,
    Frame,
    Hello,
    Ping,
    Pong,
    Welcome,
    frame_from_bytes,
    frame_to_bytes,
    frames_from_bytes,
)

PAUSE_MIN, PAUSE_MAX = 0.2, 1.0
"""Seconds from the start of one connection attempt to the start of the next."""
_PAUSE_GROWTH = 0.05
"""The pause as a share of the time since a heartbeat stream was lost."""

_CHANNEL_OPTIONS = {"grpc.http2.bdp_probe": 0}
"""The dialing end receives only small frames, and needs no pings to size its window."""

_CAUSES_MAX = 32
_CALL_ENDED = (grpc.aio.UsageError, asyncio.InvalidStateError)

Call: TypeAlias = "grpc.aio.StreamStreamCall[bytes, bytes]"


class StreamLostError(Exception):
    """The stream could not be established or has ended."""


class Dialer:
    """Keeps one stream to one peer address connected until it is cancelled.

    Attempts overlap, and the first that succeeds is kept: an earlier one may be waiting
    for a lost packet, or may be about to succeed on a slow path.
    """

    def __init__(
        self,
        local: LocalNode,
        target: LinkTarget,
        kind: StreamKind,
        counters: TrafficCounters,
        on_frame: Callable[[NodeName, Frame], None],
    ) -> None:
        self._loop = asyncio.get_running_loop()
        self._local = local
        self._peer = target.peer
        self._address = target.address
        self._quality = target.quality
        self._kind = kind
        self._counters = counters
        self._on_frame = on_frame
        self._queue = create_queue(kind)
        self._redial_now = asyncio.Event()
        self._reset = asyncio.Event()
        self._attempts: set[asyncio.Task[None]] = set()
        self._down = asyncio.Event()
        self.on_connected: Callable[[Welcome], None] = lambda _: None
        self.on_lost: Callable[[], None] = lambda: None
        """Called when an established stream is lost."""
        self.received_at = self._sent_at = 0.0
        self._logged_causes: set[str] = set()
        self._protocol = 0
        self._unacknowledged = 0
        """Renewals sent since the last acknowledgement."""
        self._unconfirmed_at: float | None = None
        """When the last Raft message other than a heartbeat was queued; None once a
        later ping has been answered."""
        self.connected = False
        self.up = asyncio.Event()
        """Set once the stream has connected for the first time."""

    @property
    def can_share(self) -> bool:
        """Whether this heartbeat stream works, and can take frames beside a renewal."""
        return (
            self.connected
            and self._protocol >= PROTOCOL_SHARED
            and self._unacknowledged <= 1
        )

    @property
    def has_queued(self) -> bool:
        """Whether a gRPC message is about to be written."""
        return bool(self._queue)

    @property
    def is_confirmed(self) -> bool:
        """Whether this Raft stream has delivered everything except heartbeats."""
        return self.connected and self._unconfirmed_at is None

    def send(self, item: Outgoing, weight: int) -> None:
        """Queue an item without blocking; a full queue drops items."""
        if isinstance(item, Renew) and not self.connected:
            # A peer that has just booted would take an old one for this node's state.
            self._counters.dropped += self._queue.drop(lambda e: isinstance(e, Renew))
        self._counters.dropped += self._queue.put(item, weight)
        self._sent_at = self._loop.time()
        if isinstance(item, Renew):
            self._unacknowledged += 1
            if self.connected:
                self._quality.record_renewal(item.sequence, self._sent_at)
        elif isinstance(item, Message) and not item.kind.is_heartbeat:
            self._unconfirmed_at = self._sent_at

    def record_ack(self, ack: RenewAck) -> None:
        """Count an acknowledgement as a sign of life if this stream had the renewal."""
        now = self._loop.time()
        if self._quality.record_ack(ack.sequence, now):
            self.received_at, self._unacknowledged = now, 0

    def skip_backoff(self) -> None:
        """Reconnect without delay, because the peer has just connected to us."""
        self._redial_now.set()

    async def run(self) -> None:
        """Connect and reconnect until cancelled."""
        retrying = AsyncRetrying(
            retry=retry_if_result(lambda _: not self.connected),
            wait=self._pause,
            sleep=self._sleep,
        )
        async with asyncio.TaskGroup() as group:
            while True:
                await retrying(self._begin_attempt, group)
                await self._down.wait()

    async def _begin_attempt(self, group: asyncio.TaskGroup) -> None:
        if not self.connected:
            self._redial_now.clear()
            attempt = group.create_task(self._attempt())
            self._attempts.add(attempt)
            attempt.add_done_callback(self._attempts.discard)

    def _pause(self, retry_state: RetryCallState) -> float:
        """Return a random pause, so that nodes do not synchronize.

        It is short while a lease may depend on it. A Raft stream follows its heartbeat
        stream instead.
        """
        longest = PAUSE_MAX
        if self._kind is StreamKind.LINK and self.up.is_set():
            down_for = retry_state.seconds_since_start or 0.0
            longest = min(PAUSE_MAX, PAUSE_MIN + _PAUSE_GROWTH * down_for)
        return random.uniform(max(PAUSE_MIN, longest / 2), longest)  # noqa: S311

    async def _sleep(self, seconds: float) -> None:
        """Pause; contact from the peer ends that once the last attempt had its time."""
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                if self._attempts:
                    await asyncio.wait(self._attempts, timeout=PAUSE_MIN)
                await self._redial_now.wait()

    async def _attempt(self) -> None:
        # No error leaves this task: its traceback would keep the socket open.
        try:
            await self._run_stream()
        except asyncio.CancelledError:
            return
        except grpc.aio.AioRpcError as error:
            if is_removal(error):
                self._local.on_removed(self._peer)
            cause = describe_rpc_error(error, self._address, self._local)
            self._record_failure(cause, is_refusal=is_refusal(error))
        except (TimeoutError, WireError, StreamLostError, *_CALL_ENDED) as error:
            self._record_failure(str(error) or f"{self._address}: no response")

    def _record_failure(self, cause: str, *, is_refusal: bool = False) -> None:
        if self.connected:
            return  # Another attempt has succeeded.
        self._counters.dropped += self._queue.clear()
        if self._kind is StreamKind.LINK:
            self._quality.last_error = cause
            self._log_failure(cause, is_refusal=is_refusal)

    async def _run_stream(self) -> None:
        channel = open_channel(
            self._address, self._peer, self._local.credentials, _CHANNEL_OPTIONS
        )
        async with channel:
            start = channel.stream_stream(self._kind.method, None, None)
            call: Call = start(None, metadata=self._local.metadata)
            async with asyncio.timeout(CONNECT_DEADLINE):
                welcome = await self._handshake(call)
            if self.connected:
                return
            self._protocol = welcome.protocol
            if self._kind is StreamKind.LINK:
                self._quality.set_peer_instance(welcome.instance)
            self._set_connected(is_up=True)
            self._cancel_other_attempts()
            self.on_connected(welcome)
            try:
                await first_of(
                    self._read(call),
                    drain(self._queue, call, self._counters, self._protocol),
                    self._await_silence(),
                    self._ping(),
                    self._await_reset(),
                )
            finally:
                self._set_connected(is_up=False)
                self.on_lost()

    def reset(self) -> None:
        """Close the current stream and reconnect."""
        self._reset.set()

    async def _await_reset(self) -> None:
        self._reset.clear()
        await self._reset.wait()
        raise StreamLostError(
            f"{self._address}: reconnecting because the heartbeat connection was lost"
        )

    def _cancel_other_attempts(self) -> None:
        for each in self._attempts - {asyncio.current_task()}:
            each.cancel()

    async def _handshake(self, call: Call) -> Welcome:
        local = self._local
        hello = Hello(node=local.node, instance=local.instance, lineage=local.lineage())
        await call.write(frame_to_bytes(hello))
        response = frame_from_bytes(await _read_bytes(call))
        if not isinstance(response, Welcome):
            raise StreamLostError(f"{self._address}: expected Welcome, got {response}")
        return response

    async def _read(self, call: Call) -> None:
        while True:
            data = await _read_bytes(call)
            self.received_at = self._loop.time()
            frames = frames_from_bytes(data)
            self._counters.count_received(len(data), messages_in(frames))
            for frame in frames:
                self._handle_frame(frame)

    async def _await_silence(self) -> None:
        self.received_at = self._loop.time()
        timeout = partial(silence_timeout_for, self._kind, self._local)
        await await_silence(lambda: self.received_at, timeout)
        silence = timeout()
        raise StreamLostError(f"{self._address}: nothing received for {silence:.1f} s")

    def _handle_frame(self, frame: Frame) -> None:
        if isinstance(frame, RenewAck):
            self.record_ack(frame)
        if not isinstance(frame, Pong):
            self._on_frame(self._peer, frame)
        elif self._kind is StreamKind.LINK:
            self._quality.rtt = self.received_at - frame.stamp
        elif self._unconfirmed_at is not None and frame.stamp > self._unconfirmed_at:
            self._unconfirmed_at = None

    async def _ping(self) -> None:
        # Renewals and acks keep a heartbeat stream busy. On an idle stream, pings let
        # both ends detect a dead link. The first one measures the round trip.
        while True:
            asked_at = self._sent_at = self._loop.time()
            self._queue.put(Ping(asked_at))
            while True:
                quiet_since = max(asked_at, min(self.received_at, self._sent_at))
                due = quiet_since + ping_interval_for(self._kind, self._local)
                if (left := due - self._loop.time()) <= 0:
                    break
                await sleep_at_most(left)

    def _set_connected(self, *, is_up: bool) -> None:
        self.connected = is_up
        if is_up:
            self.up.set()
            self._down.clear()
        else:
            self._down.set()
        if self._kind is StreamKind.LINK:
            self._quality.set_connected(self._loop.time(), is_up=is_up)
        if is_up and self._kind is StreamKind.LINK:
            self._logged_causes.clear()
            text = f"connected to `{self._peer}` at {self._address}"
            self._log("peer-connected", Level.INFO, text)

    def _log_failure(self, cause: str, *, is_refusal: bool) -> None:
        # Log each cause once, so that a dead peer does not flood the log.
        if cause not in self._logged_causes and len(self._logged_causes) < _CAUSES_MAX:
            self._logged_causes.add(cause)
            level = Level.ERROR if is_refusal else Level.WARNING
            name = "peer-refuses" if is_refusal else "peer-unreachable"
            self._log(name, level, f"no connection to `{self._peer}`: {cause}")

    def _log(self, name: str, level: Level, text: str) -> None:
        fields = {"peer": self._peer, "address": self._address}
        self._local.log(Note(name=name, level=level, text=text, fields=fields))


async def _read_bytes(call: Call) -> bytes:
    data = await call.read()
    if isinstance(data, bytes):
        return data
    raise StreamLostError("the peer closed the gRPC stream")
