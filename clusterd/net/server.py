"""The gRPC server for traffic between members, with mutual TLS.

A handler can get the caller's identity only from `_authorize`, so none can skip the
check. It refuses remote members, which have a service of their own.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass
from functools import partial
from typing import NoReturn

import grpc

from clusterd.membership.heartbeat import Renew, RenewAck
from clusterd.model.membership import MemberKind
from clusterd.model.names import NodeName
from clusterd.model.note import Level, Note
from clusterd.net.authorization import Authorizer, Caller
from clusterd.net.blocklist import Blocklist
from clusterd.net.bulk import receive_bulk_message
from clusterd.net.certificate_checks import is_trusted
from clusterd.net.channels import (
    CONNECT_DEADLINE,
    INSTANCE_KEY,
    RAFT_ID_KEY,
    bind_port,
    server_credentials,
    server_options,
)
from clusterd.net.grpc_errors import sender_mismatch_message
from clusterd.net.inbound import InboundStream, InboundStreams
from clusterd.net.local_node import LocalNode
from clusterd.net.remote_calls import ATTACH_METHOD, ATTACH_SERVICE
from clusterd.net.remote_streams import RemoteStreams
from clusterd.net.statistics import TrafficCounters
from clusterd.net.streams import (
    SERVICE,
    ServerContext,
    StreamKind,
    await_silence,
    create_queue,
    drain,
    first_of,
    messages_in,
    silence_timeout_for,
)
from clusterd.net.tls import USER_PREFIX, certified_member
from clusterd.wire.bulk import RECEIPT, request_from_bytes, response_to_bytes
from clusterd.wire.errors import WireError
from clusterd.wire.frame import (
    PROTOCOL_MAX,
    PROTOCOL_MIN,
    Frame,
    Hello,
    Ping,
    Pong,
    RaftBatch,
    Welcome,
    common_protocol,
    frame_from_bytes,
    frame_to_bytes,
    frames_from_bytes,
)

_LOG_INTERVAL = 60.0
"""Seconds before the same refusal is logged again; a refused peer keeps redialling."""
_LOGGED_MAX = 256
_RAFT_ID_DIGITS = 20
_INVALID = grpc.StatusCode.INVALID_ARGUMENT


@dataclass(frozen=True, slots=True, kw_only=True)
class PeerHandlers:
    """Callbacks for inbound traffic; `on_connect` reports a new inbound stream."""

    on_frame: Callable[[NodeName, Frame], None]
    on_request: Callable[[NodeName, bytes], Awaitable[bytes]]
    on_connect: Callable[[NodeName], None]
    counters: Callable[[NodeName], TrafficCounters]
    remotes: RemoteStreams | None = None


class _AnyMethod(grpc.GenericRpcHandler):  # type: ignore[type-arg]  # Stubs only.
    """Serves the calls that no other handler has taken."""

    def __init__(
        self, serve: Callable[[object, ServerContext], Awaitable[None]]
    ) -> None:
        self._handler = grpc.stream_stream_rpc_method_handler(serve)

    def service(
        self, handler_call_details: object
    ) -> "grpc.RpcMethodHandler[bytes, bytes]":
        """Return the one handler."""
        return self._handler


class PeerServer:
    """Accepts streams and requests, and identifies members by certificate."""

    def __init__(
        self,
        local: LocalNode,
        inbound: InboundStreams,
        authorizer: Authorizer,
        handlers: PeerHandlers,
    ) -> None:
        self._local = local
        self._inbound = inbound
        self._authorizer = authorizer
        self._handlers = handlers
        self._logged_at: dict[str, float] = {}
        self._blocklist = Blocklist(
            local.log, lambda: (each.address for each in inbound.streams())
        )
        self._server = grpc.aio.server(options=server_options())
        attach = {ATTACH_METHOD: grpc.stream_stream_rpc_method_handler(self._attach)}
        remotes = grpc.method_handlers_generic_handler(ATTACH_SERVICE, attach)
        self._server.add_generic_rpc_handlers(
            (self._rpc_handlers(), remotes, _AnyMethod(self._unknown))
        )

    def listen(self, bind: str) -> int:
        """Bind the address and return the port. Raises NetworkError."""
        tls = server_credentials(
            lambda: self._local.credentials, wants_certificate=True
        )
        self._blocklist.port = bind_port(self._server, bind, tls)
        return self._blocklist.port

    async def start(self) -> None:
        """Start serving."""
        await self._server.start()

    async def stop(self, grace: float) -> None:
        """Let requests finish for up to `grace` seconds, then close."""
        await self._server.stop(grace)
        self._blocklist.close()

    def _rpc_handlers(self) -> "grpc.GenericRpcHandler[bytes, bytes]":
        methods = {
            "Link": grpc.stream_stream_rpc_method_handler(self._link),
            "Raft": grpc.stream_stream_rpc_method_handler(self._raft),
            "Bulk": grpc.stream_unary_rpc_method_handler(self._bulk),
            # Unary on the wire. As a stream, the body is read after authorization.
            "Ask": grpc.stream_unary_rpc_method_handler(self._ask),
        }
        return grpc.method_handlers_generic_handler(SERVICE, methods)

    async def _attach(self, _: object, context: ServerContext) -> None:
        certificate = await self._authenticate(context)
        member, remotes = certified_member(certificate), self._handlers.remotes
        if member.kind is not MemberKind.REMOTE or remotes is None:
            await self._refuse(context, "only remote members may call this method")
        await remotes.serve(context, member.name, member.raft_id, certificate)

    async def _unknown(self, _: object, context: ServerContext) -> None:
        self._count_call(context)
        await context.abort(grpc.StatusCode.UNIMPLEMENTED, "Method not found!")

    def _count_call(self, context: ServerContext) -> None:
        """Limit the calls of all but the members that hold the log."""
        member = certified_member(_client_certificate(context))
        if member.kind is MemberKind.REMOTE or member.name.startswith(USER_PREFIX):
            self._blocklist.count_call(member.name, context.peer())

    async def _link(self, _: object, context: ServerContext) -> None:
        await self._serve(context, StreamKind.LINK)

    async def _raft(self, _: object, context: ServerContext) -> None:
        await self._serve(context, StreamKind.RAFT)

    async def _serve(self, context: ServerContext, kind: StreamKind) -> None:
        try:
            await self._run_stream(context, kind)
        except WireError as error:
            await self._refuse(context, str(error), _INVALID)
        except TimeoutError:
            await context.abort(grpc.StatusCode.ABORTED, "stream timed out")

    async def _run_stream(self, context: ServerContext, kind: StreamKind) -> None:
        caller, protocol = await self._handshake(context, kind)
        node = caller.node
        now, ended = self._now(), asyncio.Event()
        stream = InboundStream(
            kind,
            context.peer(),
            create_queue(kind),
            now,
            certificate=_client_certificate(context),
            close=ended.set,
        )
        self._inbound.add(node, caller.instance, stream, now)
        try:
            self._handlers.on_connect(node)
            await first_of(
                self._read(context, caller, stream),
                drain(stream.queue, context, self._handlers.counters(node), protocol),
                self._await_silence(stream),
                ended.wait(),
            )
        finally:
            self._inbound.remove(node, stream)

    async def _handshake(
        self, context: ServerContext, kind: StreamKind
    ) -> tuple[Caller, int]:
        async with asyncio.timeout(CONNECT_DEADLINE):
            data = await context.read()
        if not isinstance(data, bytes):  # One of its overlapping attempts was faster.
            await context.abort(grpc.StatusCode.CANCELLED, "closed before a handshake")
        hello = frame_from_bytes(data)
        if not isinstance(hello, Hello):
            await self._refuse(
                context,
                "protocol error: the peer did not begin with a handshake message",
            )
        caller = await self._authorize(context, hello, is_replication=True)
        protocol = common_protocol(hello)
        if protocol is None:
            await self._refuse(context, _protocol_mismatch_message(hello))
        local, ticket = self._local, b""
        if kind is StreamKind.LINK:
            certificate = _client_certificate(context)
            tickets = local.datagrams.tickets
            ticket = tickets.issue(caller.node, caller.instance, certificate)
        welcome = Welcome(
            node=local.node, instance=local.instance, protocol=protocol, ticket=ticket
        )
        await context.write(frame_to_bytes(welcome))
        return caller, protocol

    async def _read(
        self, context: ServerContext, caller: Caller, stream: InboundStream
    ) -> None:
        node = caller.node
        counters = self._handlers.counters(node)
        while isinstance(data := await context.read(), bytes):
            stream.received_at = self._now()
            if not self._inbound.record_activity(node, stream, stream.received_at):
                return
            frames = frames_from_bytes(data)
            counters.count_received(len(data), messages_in(frames))
            for frame in frames:
                if isinstance(frame, (Renew, RenewAck)) and frame.sender != node:
                    mismatch = sender_mismatch_message(frame.sender, node)
                    await self._refuse(context, mismatch)
                self._authorizer.learn(caller, frame)
            if refusal := self._authorizer.stream_refusal(caller):
                await self._refuse(context, refusal)  # Removed since it connected.
            for frame in frames:
                if isinstance(frame, Renew):
                    stream.pending_renewal = frame.sequence
                if isinstance(frame, Ping):
                    stream.queue.put(Pong(frame.stamp))
                else:
                    self._handlers.on_frame(node, frame)

    async def _await_silence(self, stream: InboundStream) -> None:
        timeout = partial(silence_timeout_for, stream.kind, self._local)
        await await_silence(lambda: stream.received_at, timeout)
        raise TimeoutError

    async def _bulk(self, _: AsyncIterator[bytes], context: ServerContext) -> bytes:
        node = (await self._authorize(context, is_replication=True)).node
        try:
            message, size = await receive_bulk_message(context)
        except WireError as error:
            await self._refuse(context, str(error), _INVALID)
        self._handlers.counters(node).count_received(size)
        self._handlers.on_frame(node, RaftBatch((message,)))
        return RECEIPT

    async def _ask(self, _: AsyncIterator[bytes], context: ServerContext) -> bytes:
        node = (await self._authorize(context)).node
        data = await context.read()
        if not isinstance(data, bytes):
            await self._refuse(context, "no request received", _INVALID)
        try:
            body = request_from_bytes(data)
        except WireError as error:
            await self._refuse(context, str(error), _INVALID)
        counters = self._handlers.counters(node)
        counters.count_received(len(data))
        response = response_to_bytes(await self._handlers.on_request(node, body))
        counters.count_sent(len(response))
        return response

    async def _authorize(
        self,
        context: ServerContext,
        hello: Hello | None = None,
        *,
        is_replication: bool = False,
    ) -> Caller:
        """Return the caller, or abort the call if the caller is not authorized.

        `is_replication`: the call carries only heartbeats or Raft messages.
        """
        member = certified_member(await self._authenticate(context))
        if member.kind is MemberKind.REMOTE:
            await self._refuse(context, "remote members may not call this method")
        node = member.name
        if hello is not None and hello.node != node:
            await self._refuse(context, sender_mismatch_message(hello.node, node))
        metadata = dict(context.invocation_metadata() or ())
        instance = hello.instance if hello else str(metadata.get(INSTANCE_KEY, ""))
        stated = str(metadata.get(RAFT_ID_KEY, ""))[:_RAFT_ID_DIGITS]
        raft_id = int(stated) if stated.isdecimal() else 0
        caller = Caller(node, instance, raft_id, hello.lineage if hello else None)
        if is_replication:
            refusal = self._authorizer.stream_refusal(caller)
        else:
            refusal = await self._authorizer.request_refusal(caller)
        if refusal:
            await self._refuse(context, refusal)
        await self._refuse_duplicate(context, node, instance)
        return caller

    async def _authenticate(self, context: ServerContext) -> bytes:
        """Return the certificate of the calling node, or abort the call."""
        self._count_call(context)
        # TLS verified the certificate at connect time, but the CA may have been rotated
        # since.
        certificate = _client_certificate(context)
        if not is_trusted(certificate, self._local.credentials.trusted_cas):
            await self._refuse(
                context,
                "the client certificate was issued by a former cluster CA, which has"
                " since been rotated",
            )
        (name,) = context.auth_context()["x509_common_name"]
        if name.startswith(USER_PREFIX.encode()):
            await self._refuse(
                context,
                f"the client certificate belongs to a user (`{name.decode()}`), but"
                " only nodes may connect to this port",
            )
        return certificate

    async def _refuse_duplicate(
        self, context: ServerContext, node: NodeName, instance: str
    ) -> None:
        refusal = self._inbound.duplicate_reason(node, instance, self._now())
        if node == self._local.node and instance != self._local.instance:
            refusal = (
                f"the connecting node and the receiving node are both named `{node}`;"
                " node names must be unique"
            )
        if refusal:
            await self._refuse(context, refusal, grpc.StatusCode.ALREADY_EXISTS)

    async def _refuse(
        self,
        context: ServerContext,
        reason: str,
        code: grpc.StatusCode = grpc.StatusCode.PERMISSION_DENIED,
    ) -> NoReturn:
        self._log_refusal(context.peer(), reason)
        await context.abort(code, reason)

    def _log_refusal(self, address: str, reason: str) -> None:
        now, last = self._now(), self._logged_at.get(reason)
        if last is not None and now - last < _LOG_INTERVAL:
            return
        if len(self._logged_at) >= _LOGGED_MAX:
            self._logged_at.clear()
        self._logged_at[reason] = now
        fields = {"address": address, "reason": reason}
        text = f"rejected connection from {address}: {reason}"
        self._local.log(
            Note(name="peer-refused", level=Level.ERROR, text=text, fields=fields)
        )

    def _now(self) -> float:
        return asyncio.get_running_loop().time()


def _client_certificate(context: ServerContext) -> bytes:
    (certificate,) = context.auth_context()["x509_pem_cert"]
    return certificate


def _protocol_mismatch_message(hello: Hello) -> str:
    return (
        f"no common protocol version: `{hello.node}` supports {hello.protocol_min} to"
        f" {hello.protocol_max}, but this node supports {PROTOCOL_MIN} to"
        f" {PROTOCOL_MAX}; upgrade the older node"
    )
