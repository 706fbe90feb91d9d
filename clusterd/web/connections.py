"""Accept HTTP connections, and close those that keep the server waiting.

uvicorn starts its idle timer only after a response and stops it at the next byte. It
does not limit TLS handshakes, and at its connection limit it refuses the new client.
"""

import asyncio
import socket
from collections.abc import Callable, Iterable
from ssl import SSLContext
from typing import Any

from starlette.types import ASGIApp, Message, Receive, Scope, Send

from clusterd.net.listener import Listener

CONNECTIONS_MAX = 1000
HEAD_SECONDS = 5.0
"""For the TLS handshake, and then for each request's line and headers."""
SEND_SECONDS = 60.0
"""For a client to read what could not be sent at once."""
_STATE_KEY = "connection"

ProtocolFactory = Callable[[dict[str, Any]], asyncio.Protocol]
"""Returns uvicorn's HTTP protocol, which copies the argument to `scope["state"]`."""


class Connections:
    """The open connections. At the limit, a new one closes the oldest.

    One whose request is being answered, such as an event stream, is closed last.
    """

    def __init__(
        self, create_protocol: ProtocolFactory, ssl: SSLContext | None
    ) -> None:
        self._create_protocol = create_protocol
        self._ssl = ssl
        self._open: dict[socket.socket, _Connection] = {}
        self._listener = Listener(
            self._serve, limit=CONNECTIONS_MAX, interval=0.0, is_busy=self._is_busy
        )

    def start(self, sockets: Iterable[socket.socket]) -> None:
        """Accept connections on bound sockets."""
        self._listener.adopt(sockets)

    async def stop_listening(self) -> None:
        """Accept no more connections."""
        await self._listener.stop_listening()

    async def close(self) -> None:
        """Close all connections."""
        await self._listener.close()

    def _is_busy(self, accepted: socket.socket) -> bool:
        return accepted in self._open and self._open[accepted].is_busy

    async def _serve(self, accepted: socket.socket) -> None:
        connection = self._open[accepted] = _Connection(self._create_protocol)
        try:
            await asyncio.get_running_loop().connect_accepted_socket(
                lambda: connection,
                accepted,
                ssl=self._ssl,
                ssl_handshake_timeout=HEAD_SECONDS if self._ssl else None,
            )
            await connection.closed.wait()
        finally:
            del self._open[accepted]
            connection.abort()


def track_requests(app: ASGIApp) -> ASGIApp:
    """Return `app`, wrapped so that each connection knows its requests' progress."""

    async def tracked(scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != "http":
            await app(scope, receive, send)
            return
        connection: _Connection = scope["state"].pop(_STATE_KEY)

        async def receive_tracked() -> Message:
            message = await receive()
            connection.has_body = not message.get("more_body")
            return message

        connection.begin_request()
        try:
            await app(scope, receive_tracked, send)
        finally:
            connection.end_request()

    return tracked


class _Connection(asyncio.Protocol):
    """Passes everything on to the HTTP protocol, and keeps the time limits.

    The middleware limits the time for a request's body.
    """

    def __init__(self, create_protocol: ProtocolFactory) -> None:
        self.closed = asyncio.Event()
        self.has_body = False
        self._http = create_protocol({_STATE_KEY: self})
        self._transport: asyncio.Transport | None = None
        self._requests = 0
        """With pipelining, the next one can begin before the last has returned."""
        self._head_timer: asyncio.TimerHandle | None = None
        self._send_timer: asyncio.TimerHandle | None = None

    @property
    def is_busy(self) -> bool:
        """Whether the client waits for the server, and not the reverse."""
        return self._requests > 0 and self.has_body and self._send_timer is None

    def begin_request(self) -> None:
        self._requests += 1
        self.has_body = False
        _cancel(self._head_timer)

    def end_request(self) -> None:
        self._requests -= 1
        if not self._requests and not self.closed.is_set():
            self._await_head()

    def abort(self) -> None:
        if self._transport is not None and not self.closed.is_set():
            self._transport.abort()

    def connection_made(self, transport: Any) -> None:
        self._transport = transport
        self._http.connection_made(transport)
        self._await_head()

    def connection_lost(self, exc: Exception | None) -> None:
        self.closed.set()
        _cancel(self._head_timer)
        _cancel(self._send_timer)
        self._http.connection_lost(exc)

    def data_received(self, data: bytes) -> None:
        self._http.data_received(data)

    def eof_received(self) -> bool | None:
        return self._http.eof_received()

    def pause_writing(self) -> None:
        self._await_sending()
        self._http.pause_writing()

    def resume_writing(self) -> None:
        if self._transport is not None and not self._transport.is_closing():
            _cancel(self._send_timer)
            self._send_timer = None
        self._http.resume_writing()

    def _await_head(self) -> None:
        loop = asyncio.get_running_loop()
        self._head_timer = loop.call_later(HEAD_SECONDS, self._close)

    def _await_sending(self) -> None:
        if self._send_timer is None:
            loop = asyncio.get_running_loop()
            self._send_timer = loop.call_later(SEND_SECONDS, self.abort)

    def _close(self) -> None:
        """Close once the last response has been sent."""
        assert self._transport is not None, "the connection was made"
        self._await_sending()
        if not self._transport.is_closing():
            self._transport.close()


def _cancel(timer: asyncio.TimerHandle | None) -> None:
    if timer is not None:
        timer.cancel()
