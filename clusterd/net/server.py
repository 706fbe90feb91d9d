"""The gRPC service that members offer each other, on mutual TLS.

A handler learns who calls only from `_authorize`, so none can skip the check.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass
from typing import NoReturn

import grpc

from clusterd.membership.heartbeat import Renew, RenewAck
from clusterd.model.names import NodeName
from clusterd.model.note import Level, Note
from clusterd.net.authorization import Authorizer, Caller
from clusterd.net.bulk import gather
from clusterd.net.channels import (
    CONNECT_DEADLINE,
    INSTANCE_KEY,
    RAFT_ID_KEY,
    server_credentials,
    server_options,
)
from clusterd.net.diagnosis import impostor
from clusterd.net.faults import NetFault
from clusterd.net.guests import Guests, Visit
from clusterd.net.local import Local
from clusterd.net.statistics import Tally
from clusterd.net.streams import (
    SERVICE,
    Purpose,
    Visitor,
    await_silence,
    drain,
    first_of,
    mailbox_for,
    messages_in,
    silence_on,
)
from clusterd.net.tls import USER_PREFIX
from clusterd.net.trust import is_believed
from clusterd.raft.message import Message
from clusterd.wire.bulk import RECEIPT, answer_to_bytes, question_from_bytes
from clusterd.wire.faults import WireFault
from clusterd.wire.frame import (
    PROTOCOL_MAX,
    PROTOCOL_MIN,
    Frame,
    Hello,
    Ping,
    Pong,
    Welcome,
    common_protocol,
    frame_from_bytes,
    frame_to_bytes,
)

_LOG_INTERVAL = 60.0
"""Seconds before the same refusal is logged again; a refused peer keeps redialling."""
_LOGGED_MAX = 256
_RAFT_ID_DIGITS = 20


@dataclass(frozen=True, slots=True, kw_only=True)
class Doors:
    """Where what comes in goes. `on_guest`: this node has just dialled us."""

    on_frame: Callable[[NodeName, Frame], None]
    on_large: Callable[[NodeName, Message], None]
    on_ask: Callable[[NodeName, bytes], Awaitable[bytes]]
    on_guest: Callable[[NodeName], None]
    tally: Callable[[NodeName], Tally]


class PeerServer:
    """Listens for members; tells them apart by their certificates."""

    def __init__(
        self, local: Local, guests: Guests, authorizer: Authorizer, doors: Doors
    ) -> None:
        self._local = local
        self._guests = guests
        self._authorizer = authorizer
        self._doors = doors
        self._logged_at: dict[str, float] = {}
        self._server = grpc.aio.server(options=server_options())
        self._server.add_generic_rpc_handlers((self._handlers(),))

    def listen(self, bind: str) -> int:
        """Take the port; return it. Raises NetFault if it cannot be had."""
        shown = server_credentials(
            lambda: self._local.credentials, wants_certificate=True
        )
        try:
            return self._server.add_secure_port(bind, shown)
        except RuntimeError as error:
            raise NetFault(
                f"cannot listen on {bind}: {error}",
                "another daemon may run here, or the address is not this machine's",
            ) from None

    async def start(self) -> None:
        """Begin to answer."""
        await self._server.start()

    async def stop(self, grace: float) -> None:
        """Finish requests for at most `grace` seconds, then hang up."""
        await self._server.stop(grace)

    def _handlers(self) -> "grpc.GenericRpcHandler[bytes, bytes]":
        methods = {
            "Link": grpc.stream_stream_rpc_method_handler(self._link),
            "Raft": grpc.stream_stream_rpc_method_handler(self._raft),
            "Bulk": grpc.stream_unary_rpc_method_handler(self._bulk),
            # Unary on the wire. As a stream, the body is read after authorization.
            "Ask": grpc.stream_unary_rpc_method_handler(self._ask),
        }
        return grpc.method_handlers_generic_handler(SERVICE, methods)

    async def _link(self, _: object, context: Visitor) -> None:
        await self._serve(context, Purpose.LINK)

    async def _raft(self, _: object, context: Visitor) -> None:
        await self._serve(context, Purpose.RAFT)

    async def _serve(self, context: Visitor, purpose: Purpose) -> None:
        try:
            await self._visit(context, purpose)
        except WireFault as fault:
            await self._refuse(context, str(fault), grpc.StatusCode.INVALID_ARGUMENT)
        except TimeoutError:
            await context.abort(grpc.StatusCode.ABORTED, "nothing heard for too long")

    async def _visit(self, context: Visitor, purpose: Purpose) -> None:
        caller = await self._greet(context)
        node = caller.node
        now, ended = self._now(), asyncio.Event()
        visit = Visit(
            purpose,
            context.peer(),
            mailbox_for(purpose),
            now,
            certificate=_shown_by(context),
            hang_up=ended.set,
        )
        self._guests.enter(node, caller.instance, visit, now)
        try:
            self._doors.on_guest(node)
            await first_of(
                self._read(context, caller, visit),
                drain(visit.box, context, self._doors.tally(node)),
                self._await_silence(visit),
                _until(ended),
            )
        finally:
            self._guests.leave(node, visit)

    async def _greet(self, context: Visitor) -> Caller:
        async with asyncio.timeout(CONNECT_DEADLINE):
            data = await context.read()
        hello = frame_from_bytes(data) if isinstance(data, bytes) else None
        if not isinstance(hello, Hello):
            await self._refuse(context, "a stream begins with Hello")
        caller = await self._authorize(context, hello, is_replication=True)
        protocol = common_protocol(hello)
        if protocol is None:
            await self._refuse(context, _no_protocol(hello))
        welcome = Welcome(
            node=self._local.node, instance=self._local.instance, protocol=protocol
        )
        await context.write(frame_to_bytes(welcome))
        return caller

    async def _read(self, context: Visitor, caller: Caller, visit: Visit) -> None:
        node = caller.node
        tally = self._doors.tally(node)
        while isinstance(data := await context.read(), bytes):
            visit.heard_at = self._now()
            if not self._guests.heard(node, visit, visit.heard_at):
                return
            frame = frame_from_bytes(data)
            tally.count_received(len(data), messages_in(frame))
            await self._refuse_impostor(context, frame, node)
            self._authorizer.learn(caller, frame)
            if refusal := self._authorizer.stream_refusal(caller):
                await self._refuse(context, refusal)  # Removed since it connected.
            self._take(node, visit, frame)

    async def _await_silence(self, visit: Visit) -> None:
        silence = silence_on(visit.purpose, self._local)
        await await_silence(lambda: visit.heard_at, silence)
        raise TimeoutError

    def _take(self, node: NodeName, visit: Visit, frame: Frame) -> None:
        match frame:
            case Ping(stamp):
                visit.box.put(Pong(stamp))
            case _:
                if isinstance(frame, Renew):
                    visit.asked = frame.sequence
                self._doors.on_frame(node, frame)

    async def _bulk(self, _: AsyncIterator[bytes], context: Visitor) -> bytes:
        node = (await self._authorize(context, is_replication=True)).node
        try:
            message, size = await gather(context)
        except WireFault as fault:
            await self._refuse(context, str(fault), grpc.StatusCode.INVALID_ARGUMENT)
        self._doors.tally(node).count_received(size)
        self._doors.on_large(node, message)
        return RECEIPT

    async def _ask(self, _: AsyncIterator[bytes], context: Visitor) -> bytes:
        node = (await self._authorize(context)).node
        data = await context.read()
        if not isinstance(data, bytes):
            await self._refuse(context, "no request", grpc.StatusCode.INVALID_ARGUMENT)
        try:
            body = question_from_bytes(data)
        except WireFault as fault:
            await self._refuse(context, str(fault), grpc.StatusCode.INVALID_ARGUMENT)
        tally = self._doors.tally(node)
        tally.count_received(len(data))
        answer = answer_to_bytes(await self._doors.on_ask(node, body))
        tally.count_sent(len(answer))
        return answer

    async def _authorize(
        self,
        context: Visitor,
        hello: Hello | None = None,
        *,
        is_replication: bool = False,
    ) -> Caller:
        """Return the caller, or abort the call if the caller is not authorized.

        `is_replication`: the call carries only heartbeats or Raft messages.
        """
        node = await self._proven_node(context)
        if hello is not None and hello.node != node:
            await self._refuse(context, impostor(hello.node, node))
        metadata = dict(context.invocation_metadata() or ())
        instance = hello.instance if hello else str(metadata.get(INSTANCE_KEY, ""))
        stated = str(metadata.get(RAFT_ID_KEY, ""))[:_RAFT_ID_DIGITS]
        caller = Caller(node, instance, int(stated) if stated.isdecimal() else 0)
        if is_replication:
            refusal = self._authorizer.stream_refusal(caller)
        else:
            refusal = await self._authorizer.request_refusal(caller)
        if refusal:
            await self._refuse(context, refusal)
        await self._refuse_duplicate(context, node, instance)
        return caller

    async def _proven_node(self, context: Visitor) -> NodeName:
        # TLS has checked the certificate when the connection began; since then the
        # authority may have been exchanged.
        if not is_believed(_shown_by(context), self._local.credentials.authority):
            await self._refuse(context, "its certificate is of an old authority")
        (name,) = context.auth_context()["x509_common_name"]
        if name.startswith(USER_PREFIX.encode()):
            await self._refuse(context, f"`{name.decode()}` is a user, not a node")
        return NodeName(name.decode())

    async def _refuse_impostor(
        self, context: Visitor, frame: Frame, node: NodeName
    ) -> None:
        match frame:
            case Renew(sender=claimed) | RenewAck(sender=claimed) if claimed != node:
                await self._refuse(context, impostor(claimed, node))

    async def _refuse_duplicate(
        self, context: Visitor, node: NodeName, instance: str
    ) -> None:
        refusal = self._guests.refusal(node, instance, self._now())
        if node == self._local.node and instance != self._local.instance:
            refusal = f"this is `{node}` itself; two machines must not share a name"
        if refusal:
            await self._refuse(context, refusal, grpc.StatusCode.ALREADY_EXISTS)

    async def _refuse(
        self,
        context: Visitor,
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
        text = f"refused {address}: {reason}"
        self._local.tell(
            Note(name="peer-refused", level=Level.ERROR, text=text, fields=fields)
        )

    def _now(self) -> float:
        return asyncio.get_running_loop().time()


def _shown_by(context: Visitor) -> bytes:
    (certificate,) = context.auth_context()["x509_pem_cert"]
    return certificate


async def _until(ended: asyncio.Event) -> None:
    await ended.wait()


def _no_protocol(hello: Hello) -> str:
    return (
        f"no common protocol: `{hello.node}` speaks {hello.protocol_min} to "
        f"{hello.protocol_max}, this node {PROTOCOL_MIN} to {PROTOCOL_MAX}; upgrade "
        "the older one"
    )
