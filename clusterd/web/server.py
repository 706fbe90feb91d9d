"""Run the web application in uvicorn."""

import socket
from collections.abc import Collection
from pathlib import Path

import uvicorn

from clusterd.web.app import create_app
from clusterd.web.services import Services

CONNECTIONS_MAX = 1000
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
            self.app,
            http="h11",
            ws="none",
            loop="asyncio",
            log_config=None,
            access_log=False,
            server_header=False,
            proxy_headers=False,
            limit_concurrency=CONNECTIONS_MAX,
            timeout_graceful_shutdown=SHUTDOWN_SECONDS,
            ssl_certfile=certificate,
            ssl_keyfile=key,
        )
        super().__init__(config)

    async def shutdown(self, sockets: list[socket.socket] | None = None) -> None:
        """End the event streams, and then stop."""
        self.services.feed.close()
        await super().shutdown(sockets)
