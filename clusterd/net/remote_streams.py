"""A voter's end of the streams that remote members open to it.

Remote members are not trusted. Each has one stream, a bounded send queue and a rate
limit, and a frame that breaks the protocol closes its stream. A healthy stream has no
timer and logs nothing, because there may be a thousand.
"""

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace

import grpc

from clusterd.membership.heartbeat import Renew, RenewAck
from clusterd.membership.standing import Standing
from clusterd.model.names import NodeName
from clusterd.model.note import Level, Note
from clusterd.net.authorization import REMOVED_PREFIX
from clusterd.net.certificate_checks import is_trusted
from clusterd.net.channels import ATTACH_TIMEOUT
from clusterd.net.errors import PeerUnreachableError
from clusterd.net.grpc_errors import sender_mismatch_message
from clusterd.net.local_node import SILENCE_HEARTBEATS, LocalNode
from clusterd.net.remote_calls import FRAME_MAX, StreamCalls
from clusterd.net.remote_limits import (
    BURST,
    CONNECT_COST,
    LimitedLog,
    TokenBucket,
    frame_cost,
)
from clusterd.net.streams import ServerContext, first_of
from clusterd.node.remote.messages import (
    Subscribe,
    ToRemote,
    ToVoter,
    Unsubscribe,
    View,
)
from clusterd.safety.timing import REMOTE
from clusterd.wire.errors import WireError
from clusterd.wire.frame import Hello, Ping, Pong, Welcome, common_protocol
from clusterd.wire.remote_frame import (
    FromRemote,
    FromVoter,
    Request,
    Response,
    ViewDelivery,
    remote_frame_from_bytes,
    voter_frame_to_bytes,
)

SILENCE = SILENCE_HEARTBEATS * REMOTE.heartbeat
"""Seconds without a frame after which a stream is closed."""
QUEUE_MAX = 1024
"""Frames that wait for one remote member; further ones are dropped."""

RENEWAL_BATCH = 0.05
"""Seconds for which heartbeats are collected, so that they share the loop's wakeups."""

_SERVING_MAX = 2
_OPENING_MAX = 2
_TEXT_MAX = 200
"""Characters of a text that a remote member chose, in a heartbeat or a log line."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RemoteHandlers:
    """A voter's callbacks; names and member IDs are those of the certificate.

    `standing` classifies a name with a member ID, and is called for every frame.
    `read_secret` returns None for a secret that this node cannot read.
    """

    standing: Callable[[NodeName, int], Standing]
    on_message: Callable[[NodeName, int, Renew | ToVoter], None]
    on_request: Callable[[NodeName, bytes], Awaitable[bytes]]
    read_secret: Callable[[str], str | None]


@dataclass(slots=True, kw_only=True)
class RemoteStatistics:
    """Open streams, and since startup: refusals, dropped and delayed frames."""

    connected: int = 0
    refused: int = 0
    dropped: int = 0
    throttled: int = 0


class _CloseStreamError(Exception):
    """The stream must end with this gRPC status."""

    def __init__(
        self, reason: str, code: grpc.StatusCode = grpc.StatusCode.PERMISSION_DENIED
    ) -> None:
        super().__init__(reason)
        self.code = code


class _Stream:
    """One remote member's stream and the frames that wait to be sent on it."""

    calls: StreamCalls

    def __init__(
        self, node: NodeName, member_id: int, certificate: bytes, address: str
    ) -> None:
        self.node = node
        self.member_id = member_id
        self.certificate = certificate
        self.address = address
        self.instance = ""
        self.received_at = 0.0
        self.view: View | None = None
        """The newest view, while one is queued."""
        self.secrets: tuple[str, ...] = ()
        """Those of the last view, while this node is the member's relay."""
        self.encoded_view = b""
        """The view at the head of `queue`, once it has had its turn."""
        self.is_encoding = False
        self.ack: RenewAck | None = None
        """Sent before `queue`, which may wait for the views of all other members."""
        self.queue: deque[FromVoter] = deque()
        self.filled = asyncio.Event()
        self.closed = asyncio.Event()

    def put(self, frame: FromVoter) -> bool:
        """Queue a frame; return False if it is dropped.

        A view or an acknowledgement takes the place of a queued one.
        """
        if isinstance(frame, RenewAck):
            self.ack = frame
            self.filled.set()
            return True
        if isinstance(frame, View):
            queued, self.view, self.secrets = self.view, frame, frame.secrets
            if queued is not None:
                return True
        elif len(self.queue) >= QUEUE_MAX:
            return False
        self.queue.append(frame)
        self.filled.set()
        return True


class RemoteStreams:
    """Serves the remote members' streams. Sending never blocks or fails."""

    def __init__(self, local: LocalNode, handlers: RemoteHandlers) -> None:
        self._local = local
        self._handlers = handlers
        self._streams: dict[NodeName, _Stream] = {}
        self._buckets: dict[NodeName, TokenBucket] = {}
        self._opening: list[NodeName] = []
        self._deleted_secrets: set[str] = set()
        self._counts = RemoteStatistics()
        self._log = LimitedLog(local.log, _now)
        self._to_encode: deque[_Stream] = deque()
        self._renewals: list[tuple[_Stream, Renew]] = []
        self._sweep_timer: asyncio.TimerHandle | None = None

    def send(self, to: NodeName, message: RenewAck | ToRemote) -> None:
        """Send a message to a remote member, or drop it."""
        stream = self._streams.get(to)
        if stream is None or not stream.put(message):
            self._counts.dropped += 1

    def is_connected(self, node: NodeName) -> bool:
        """Return whether this remote member has a stream to this node."""
        return node in self._streams

    def statistics(self) -> RemoteStatistics:
        """Return the current counters."""
        return replace(self._counts, connected=len(self._streams))

    async def request(self, to: NodeName, body: bytes, seconds: float) -> bytes:
        """Return a remote member's untrusted response. Raises PeerUnreachableError."""
        stream = self._streams.get(to)
        if stream is None:
            raise PeerUnreachableError(to, f"it is not connected to {self._local.node}")
        return await stream.calls.request(body, seconds)

    def resend_secret(self, name: str, *, is_deleted: bool) -> None:
        """Have a new view sent to the remote members whose last one had this secret."""
        if is_deleted:
            self._deleted_secrets.add(name)
        else:
            self._deleted_secrets.discard(name)
        for stream in self._streams.values():
            if name in stream.secrets:
                self._handlers.on_message(stream.node, stream.member_id, Subscribe())

    def close_untrusted(self, trusted_cas: bytes) -> None:
        """Close the streams whose certificate is not from one of these CAs."""
        for stream in self._streams.values():
            if not is_trusted(stream.certificate, trusted_cas):
                stream.closed.set()

    def close(self) -> None:
        """Close all streams."""
        for stream in self._streams.values():
            stream.closed.set()
        if self._sweep_timer is not None:
            self._sweep_timer.cancel()

    async def serve(
        self, context: ServerContext, node: NodeName, member_id: int, certificate: bytes
    ) -> None:
        """Serve the stream of the remote member that `certificate` identifies."""
        stream = _Stream(node, member_id, certificate, context.peer())
        try:
            await self._run_stream(context, stream)
        except WireError as error:
            reason = f"protocol error: {error}"[:_TEXT_MAX]
            self._buckets.get(node, TokenBucket()).charge(BURST, _now())
            await self._refuse(context, node, reason, grpc.StatusCode.INVALID_ARGUMENT)
        except _CloseStreamError as error:
            await self._refuse(context, node, str(error), error.code)
        except TimeoutError:
            await context.abort(grpc.StatusCode.ABORTED, "stream timed out")

    async def _run_stream(self, context: ServerContext, stream: _Stream) -> None:
        node = stream.node
        self._require_member(stream)
        bucket = self._buckets.setdefault(node, TokenBucket())
        if bucket.charge(0, _now()) or bucket.charge(CONNECT_COST, _now()):
            reason = "too many connections or frames; try again later"
            raise _CloseStreamError(reason, grpc.StatusCode.RESOURCE_EXHAUSTED)
        data = await self._read_first(context, node)
        if not isinstance(data, bytes):
            return
        welcome = self._welcome(stream, await self._decode(data, bucket))
        stream.calls = StreamCalls(
            node, stream.put, self._handlers.on_request, self._log, _SERVING_MAX
        )
        self._register(stream)
        try:
            # Not in the writer: gRPC cannot end a call whose first write was cancelled.
            await context.write(voter_frame_to_bytes(welcome))
            await first_of(
                self._read(context, stream, bucket),
                self._write(context, stream),
                stream.closed.wait(),
            )
        finally:
            stream.calls.close()
            if self._streams.get(node) is stream:
                del self._streams[node]

    async def _read_first(self, context: ServerContext, node: NodeName) -> object:
        """Bound the concurrent reads: gRPC buffers a message before we see its size."""
        if self._opening.count(node) >= _OPENING_MAX:
            reason = "too many unfinished handshakes; try again later"
            raise _CloseStreamError(reason, grpc.StatusCode.RESOURCE_EXHAUSTED)
        self._opening.append(node)
        try:
            async with asyncio.timeout(ATTACH_TIMEOUT):
                return await context.read()
        finally:
            self._opening.remove(node)

    def _require_member(self, stream: _Stream) -> None:
        standing = self._handlers.standing(stream.node, stream.member_id)
        if standing is Standing.MEMBER:
            return
        if standing is Standing.UNKNOWN:
            reason = f"{self._local.node} has not yet learned that it joined"
            raise _CloseStreamError(reason, grpc.StatusCode.UNAVAILABLE)
        self._buckets.pop(stream.node, None)
        who = f"`{stream.node}` (member ID {stream.member_id})"
        raise _CloseStreamError(REMOVED_PREFIX + who)

    def _welcome(self, stream: _Stream, hello: FromRemote) -> Welcome:
        if not isinstance(hello, Hello):
            raise WireError("the first frame is not a handshake message")
        if hello.node != stream.node:
            claimed = NodeName(hello.node[:_TEXT_MAX])
            raise _CloseStreamError(sender_mismatch_message(claimed, stream.node))
        protocol = common_protocol(hello)
        if protocol is None:
            raise _CloseStreamError(
                "no common protocol version; upgrade the older node"
            )
        stream.instance = hello.instance
        local = self._local
        return Welcome(node=local.node, instance=local.instance, protocol=protocol)

    def _register(self, stream: _Stream) -> None:
        """Make this the member's only stream, unless a second daemon has opened it."""
        stream.received_at = now = _now()
        old = self._streams.get(stream.node)
        if old is not None:
            is_other = old.instance != stream.instance
            is_live = now - old.received_at < SILENCE / 2
            if is_other and is_live and old.member_id == stream.member_id:
                raise _CloseStreamError(
                    f"another daemon named `{stream.node}` is connected from"
                    f" {old.address}; two machines must not share a node name and"
                    " certificate: stop one of the two daemons, and join its machine"
                    " under a different name",
                    grpc.StatusCode.ALREADY_EXISTS,
                )
            old.closed.set()
        self._streams[stream.node] = stream
        if self._sweep_timer is None:
            self._schedule_sweep()

    async def _read(
        self, context: ServerContext, stream: _Stream, bucket: TokenBucket
    ) -> None:
        while isinstance(data := await context.read(), bytes):
            stream.received_at = _now()
            frame = await self._decode(data, bucket)
            if stream.closed.is_set():
                return  # Its successor may have spoken already.
            self._require_member(stream)
            match frame:
                case Renew():
                    self._collect_renewal(stream, _own_renewal(stream, frame))
                case Ping(stamp):
                    stream.put(Pong(stamp))
                case Request() | Response():
                    stream.calls.receive(frame)
                case Hello():
                    raise WireError("a second handshake message")
                case _:
                    if isinstance(frame, Unsubscribe):
                        stream.secrets = ()
                    self._deliver_renewals()  # Keep the order.
                    self._handlers.on_message(stream.node, stream.member_id, frame)

    def _collect_renewal(self, stream: _Stream, renew: Renew) -> None:
        if not self._renewals:
            asyncio.get_running_loop().call_later(RENEWAL_BATCH, self._deliver_renewals)
        self._renewals.append((stream, renew))

    def _deliver_renewals(self) -> None:
        renewals, self._renewals = self._renewals, []
        for stream, renew in renewals:
            self._handlers.on_message(stream.node, stream.member_id, renew)

    async def _decode(self, data: bytes, bucket: TokenBucket) -> FromRemote:
        """Apply the limits, then decode. Waiting makes flow control stop the sender."""
        delay = bucket.charge(frame_cost(len(data)), _now())
        if len(data) > FRAME_MAX:
            raise WireError(f"a frame is larger than {FRAME_MAX} bytes")
        if delay:
            self._counts.throttled += 1
            await asyncio.sleep(delay)
        return remote_frame_from_bytes(data)

    async def _write(self, context: ServerContext, stream: _Stream) -> None:
        while True:
            await stream.filled.wait()
            stream.filled.clear()
            while data := self._next_frame(stream):
                await context.write(data)

    def _next_frame(self, stream: _Stream) -> bytes:
        """Return what to send now, if anything."""
        queue = stream.queue
        if stream.ack is not None and not stream.encoded_view:
            ack, stream.ack = stream.ack, None
            return voter_frame_to_bytes(ack)
        if not queue:
            return b""
        if not isinstance(queue[0], View):
            return voter_frame_to_bytes(queue.popleft())
        data, stream.encoded_view = stream.encoded_view, b""
        if data:
            queue.popleft()
        elif not stream.is_encoding:
            stream.is_encoding = True
            self._to_encode.append(stream)
            if len(self._to_encode) == 1:
                asyncio.get_running_loop().call_soon(self._encode_view)
        return data

    def _encode_view(self) -> None:
        """Encode one view per loop iteration: a change may concern every member."""
        stream = self._to_encode.popleft()
        if self._to_encode:
            asyncio.get_running_loop().call_soon(self._encode_view)
        view, stream.view, stream.is_encoding = stream.view, None, False
        assert view is not None, "set when it was queued"
        values = {
            name: value
            for name in view.secrets
            if (value := self._handlers.read_secret(name)) is not None
            or name in self._deleted_secrets
        }
        stream.encoded_view = voter_frame_to_bytes(
            ViewDelivery(view=view, values=values)
        )
        stream.filled.set()

    def _schedule_sweep(self) -> None:
        due = _now() + SILENCE / SILENCE_HEARTBEATS
        self._sweep_timer = asyncio.get_running_loop().call_at(due, self._sweep, due)

    def _sweep(self, due: float) -> None:
        """Close silent streams, unless this process stalled and has not read them."""
        self._sweep_timer, now = None, _now()
        if now - due < SILENCE / SILENCE_HEARTBEATS:
            for stream in self._streams.values():
                if now - stream.received_at > SILENCE:
                    stream.closed.set()
        if self._streams:
            self._schedule_sweep()

    async def _refuse(
        self, context: ServerContext, node: NodeName, reason: str, code: grpc.StatusCode
    ) -> None:
        self._counts.refused += 1
        if code is not grpc.StatusCode.UNAVAILABLE:
            shown = reason if reason.isprintable() else ascii(reason)
            text = f"rejected remote member {node}: {shown}"
            fields = {"address": context.peer(), "reason": shown}
            self._log(
                Note(name="peer-refused", level=Level.ERROR, text=text, fields=fields)
            )
        await context.abort(code, reason)


def _own_renewal(stream: _Stream, renew: Renew) -> Renew:
    """Return the renewal if it speaks only of its sender. Raises WireError."""
    if renew.sender != stream.node or renew.raft_id != stream.member_id:
        raise WireError("a heartbeat names another sender than the certificate")
    texts = renew.boot + renew.instance + renew.version
    if len(texts) > _TEXT_MAX or not texts.isprintable():
        raise WireError("a heartbeat has an invalid boot ID, instance or version")
    if not 0 <= renew.watchdog < float("inf"):
        raise WireError("a heartbeat has an invalid watchdog timeout")
    return renew


def _now() -> float:
    return asyncio.get_running_loop().time()
