"""The join service, where nodes without a certificate ask to join the cluster."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable

import grpc

from clusterd.model.note import Level, Note
from clusterd.net.certificate_checks import with_issuer
from clusterd.net.channels import (
    CONNECT_DEADLINE,
    HANDSHAKE_TIMEOUT,
    bind_port,
    server_credentials,
    server_options,
)
from clusterd.net.streams import ServerContext
from clusterd.net.tls import Credentials
from clusterd.wire.errors import WireError
from clusterd.wire.frame import PROTOCOL_MAX, PROTOCOL_MIN
from clusterd.wire.join import (
    JoinRefused,
    JoinRequest,
    JoinResponse,
    request_from_bytes,
    response_to_bytes,
)

JOIN_SERVICE = "clusterd.wire.v1.Enrol"

_MAX_CONCURRENT_REQUESTS = 8
"""gRPC rejects further requests; this port accepts unauthenticated clients."""
REQUEST_BYTES = 16 * 1024
CONNECTIONS_MAX = 64
_CONNECTION_AGE_MS = 20_000
"""A join needs one call, so no connection may hold its slot for long."""
_REFUSAL_DELAY = 0.1
"""Seconds for which a refusal keeps its slot; this bounds the rate of log lines."""
_NAME_LOGGED = 64


class JoinServer:
    """Accepts join requests over server-authenticated TLS and calls `on_join`."""

    def __init__(
        self,
        credentials: Credentials,
        bind: str,
        *,
        on_join: Callable[[JoinRequest], Awaitable[JoinResponse]],
        log: Callable[[Note], None],
    ) -> None:
        self.set_credentials(credentials)
        self._bind = bind
        self._on_join = on_join
        self._log = log
        self._server: grpc.aio.Server | None = None
        self.port = 0
        """The bound port after `start`; useful if `bind` has port 0."""

    def set_credentials(self, credentials: Credentials) -> None:
        """Use these credentials for new connections.

        The chain includes the CA certificate, whose fingerprint the joining node
        compares with its token before it sends anything.
        """
        self._credentials = with_issuer(credentials)

    async def start(self) -> None:
        """Start serving. Raises NetworkError if the address cannot be bound."""
        options = [
            *server_options(
                message_max=REQUEST_BYTES,
                connections_max=CONNECTIONS_MAX,
                handshake_timeout=HANDSHAKE_TIMEOUT,
            ),
            ("grpc.max_concurrent_streams", 1),
            ("grpc.max_connection_age_ms", _CONNECTION_AGE_MS),
            ("grpc.max_connection_age_grace_ms", _CONNECTION_AGE_MS),
        ]
        self._server = grpc.aio.server(
            options=options, maximum_concurrent_rpcs=_MAX_CONCURRENT_REQUESTS
        )
        # Unary on the wire. As a stream, reading the request can have a timeout.
        method = grpc.stream_unary_rpc_method_handler(self._join)
        self._server.add_generic_rpc_handlers(
            (grpc.method_handlers_generic_handler(JOIN_SERVICE, {"Join": method}),)
        )
        tls = server_credentials(lambda: self._credentials, wants_certificate=False)
        self.port = bind_port(self._server, self._bind, tls)
        await self._server.start()

    async def stop(self, grace: float = 0.2) -> None:
        """Let requests finish for up to `grace` seconds, then close."""
        if self._server is not None:
            await self._server.stop(grace)

    async def handle(self, request: JoinRequest) -> JoinResponse:
        """Check the protocol version, then pass the request to `on_join`."""
        return _check_protocol(request) or await self._on_join(request)

    async def _join(self, _: AsyncIterator[bytes], context: ServerContext) -> bytes:
        try:
            async with asyncio.timeout(CONNECT_DEADLINE):
                data = await context.read()
        except TimeoutError:
            data = None
        if not isinstance(data, bytes):
            await context.abort(grpc.StatusCode.INVALID_ARGUMENT, "no request received")
        try:
            request = request_from_bytes(data)
        except WireError as error:
            await context.abort(grpc.StatusCode.INVALID_ARGUMENT, str(error))
        response = await self.handle(request)
        if isinstance(response, JoinRefused):
            self._log_refusal(request, response, context.peer())
            await asyncio.sleep(_REFUSAL_DELAY)
        return response_to_bytes(response)

    def _log_refusal(
        self, request: JoinRequest, response: JoinRefused, address: str
    ) -> None:
        node = request.node[:_NAME_LOGGED]
        fields = {"node": node, "address": address, "reason": response.reason}
        text = f"rejected join request of `{node}` from {address}: {response.reason}"
        note = Note(name="join-refused", level=Level.WARNING, text=text, fields=fields)
        self._log(note)


def _check_protocol(request: JoinRequest) -> JoinRefused | None:
    if request.protocol_min <= PROTOCOL_MAX and request.protocol_max >= PROTOCOL_MIN:
        return None
    return JoinRefused(
        reason=f"no common protocol version: `{request.node[:_NAME_LOGGED]}` supports"
        f" {request.protocol_min} to {request.protocol_max}, but the cluster supports"
        f" {PROTOCOL_MIN} to {PROTOCOL_MAX}",
        hint="install the cluster's version of clusterd on the joining node",
    )
