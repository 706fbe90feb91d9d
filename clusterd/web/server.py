"""Run the web application in uvicorn."""

import asyncio
import socket
from collections.abc import Collection
from pathlib import Path
from typing import Any

import uvicorn
from uvicorn.protocols.http.h11_impl import H11Protocol

from clusterd.web.app import create_app
from clusterd.web.connections import CONNECTIONS_MAX, Connections, track_requests
from clusterd.web.services import Services

REQUESTS_MAX = 2 * CONNECTIONS_MAX
"""A request can outlast its connection."""
SHUTDOWN_SECONDS = 2


class HttpServer(uvicorn.Server):
    """Serves the application, with TLS if `certificate` is given."""

    def __init__(
        self,
        daemon_socket: Path,
        host_names: Collection[str] = (),
        certificate: Path | None = None,
        key: Path | None = None,
    ) -> None:
        self.services = Services(daemon_socket)
        self.app = create_app(self.services, host_names)
        config = uvicorn.Config(
            track_requests(self.app),
            http="h11",
            ws="none",
            loop="asyncio",
            log_config=None,
            access_log=False,
            server_header=False,
            proxy_headers=False,
            limit_concurrency=REQUESTS_MAX,
            timeout_graceful_shutdown=SHUTDOWN_SECONDS,
            ssl_certfile=certificate,
            ssl_keyfile=key,
        )
        super().__init__(config)

    async def startup(self, sockets: list[socket.socket] | None = None) -> None:
        """Start the application, and serve the bound `sockets`."""
        await super().startup([])
        self._connections = Connections(self._create_protocol, self.config.ssl)
        self._connections.start(sockets or ())

    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:
        """End the event streams, and then stop."""
        await self._connections.stop_listening()
        self.services.feed.close()
        await super().shutdown(sockets)
        await self._connections.close()

    def _create_protocol(self, state: dict[str, Any]) -> asyncio.Protocol:
        return H11Protocol(self.config, self.server_state, self.lifespan.state | state)
