"""The server of the TLS API, over mutual TLS.

The client certificate identifies the user. Roles are kept in the replicated state, so a
change or revocation takes effect immediately on every node.
"""

import asyncio
import hashlib
import socket
import ssl
from collections.abc import Coroutine

from clusterd.api.authorization import Caller
from clusterd.api.budget import CONNECTION_OVERHEAD, Budget, BudgetedServer
from clusterd.api.errors import forbidden
from clusterd.api.protocol import REQUEST_BYTES
from clusterd.net.listener import Listener

HANDSHAKE_SECONDS = 5.0
HANDSHAKES_MAX = 32
"""Limit on concurrent TLS handshakes: unauthenticated work in the event loop."""
ACCEPT_INTERVAL = 0.005
SHUTDOWN_SECONDS = 1.0
TLS_BUDGET = Budget(loop_share=0.25, loop_burst=0.1)
"""Larger than that of the web socket, because `clusterctl` waits only for a second."""


class TlsServer(BudgetedServer):
    """Serves users whose certificate was issued by the cluster CA, within a budget."""

    _default_budget = TLS_BUDGET
    _listener: Listener | None = None

    async def start(self, host: str, port: int, context: ssl.SSLContext) -> None:
        """Listen; `context` must require client certificates. Raises OSError."""
        assert context.verify_mode is ssl.CERT_REQUIRED, "clients must authenticate"

        def serve(
            reader: asyncio.StreamReader, writer: asyncio.StreamWriter
        ) -> Coroutine[None, None, None]:
            self._budget.charge(CONNECTION_OVERHEAD)
            return self._metered(self._on_connection(reader, writer))

        def protocol() -> asyncio.StreamReaderProtocol:
            reader = asyncio.StreamReader(limit=REQUEST_BYTES)
            return asyncio.StreamReaderProtocol(reader, serve)

        async def handshake(connection: socket.socket) -> None:
            await asyncio.get_running_loop().connect_accepted_socket(
                protocol,
                connection,
                ssl=context,
                ssl_handshake_timeout=HANDSHAKE_SECONDS,
                ssl_shutdown_timeout=SHUTDOWN_SECONDS,
            )

        listener = Listener(handshake, limit=HANDSHAKES_MAX, interval=ACCEPT_INTERVAL)
        await listener.start(host, port)
        self._listener = listener

    async def stop_listening(self) -> None:
        """Accept no more connections; open requests are still answered."""
        if self._listener is not None:
            await self._listener.close()

    @property
    def port(self) -> int:
        """The bound port, which is useful after listening on port 0."""
        assert self._listener is not None, "the server is started"
        return self._listener.port

    def _caller(self, writer: asyncio.StreamWriter) -> Caller:
        session = writer.get_extra_info("ssl_object")
        if session is None:
            raise ConnectionResetError
        certificate = session.getpeercert(binary_form=True)
        user = self._backend.state().user(hashlib.sha256(certificate).hexdigest())
        origin, *_ = writer.get_extra_info("peername")
        if user is None:
            raise forbidden(
                "your client certificate matches no user; it may have been revoked",
                "to get new credentials, run on a cluster node: clusterctl user create"
                " NAME",
            )
        return Caller(name=user.name, role=user.role, origin=str(origin))
