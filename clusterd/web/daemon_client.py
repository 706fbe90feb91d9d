"""The asynchronous client of the daemon's socket for the web process."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from clusterd.api.client import GRACE, ApiError, describe_os_error, unreachable_error
from clusterd.api.protocol import (
    RESPONSE_BYTES,
    WEB_REQUEST_BYTES,
    WEB_REQUESTS_MAX,
    Done,
    Event,
    Json,
    ProtocolError,
    Request,
    decode_response,
    encode_request,
)
from clusterd.web.errors import WebError
from clusterd.web.request_queue import RequestQueue

OnEvent = Callable[[Json], None]

FEED_REQUESTS = 2
"""The places that users' requests leave to the feed: its stream and its status."""
ANONYMOUS_REQUESTS = 2
"""The places for checking credentials, so that wrong ones cannot take them all."""


class DaemonClient:
    """Sends requests to the daemon, within its limit of open requests."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._users = RequestQueue(
            WEB_REQUESTS_MAX - FEED_REQUESTS - ANONYMOUS_REQUESTS
        )
        self._logins = RequestQueue(ANONYMOUS_REQUESTS)

    async def call(self, request: Request, on_event: OnEvent | None = None) -> Json:
        """Send the request of an authenticated user. Raises ApiError."""
        async with self._users.place(request.timeout):
            return await self.send(request, on_event)

    async def authenticate(self, request: Request) -> Json:
        """Send a request whose credentials may be wrong. Raises ApiError."""
        async with self._logins.place(request.timeout):
            return await self.send(request)

    async def send(
        self,
        request: Request,
        on_event: OnEvent | None = None,
        *,
        is_endless: bool = False,
    ) -> Json:
        """Send a request without queueing. Raises ApiError."""
        line = _encode(request)
        is_sent = False
        try:
            async with asyncio.timeout(None if is_endless else request.timeout + GRACE):
                reader, writer = await asyncio.open_unix_connection(
                    self._path, limit=RESPONSE_BYTES
                )
                try:
                    writer.write(line)
                    is_sent = True
                    return await _read_result(reader, on_event)
                finally:
                    writer.close()
                    with suppress(OSError):
                        await writer.wait_closed()
        except TimeoutError:
            cause = f"no response within {request.timeout:g} s"
        except OSError as error:
            cause = describe_os_error(error)
        except (asyncio.IncompleteReadError, asyncio.LimitOverrunError, ProtocolError):
            cause = "incomplete response"
        fault = unreachable_error("this node", cause)
        raise ApiError(replace(fault, is_unknown=is_sent))


def _encode(request: Request) -> bytes:
    with suppress(ProtocolError):
        if len(line := encode_request(request)) <= WEB_REQUEST_BYTES:
            return line
    raise WebError(413, "E-TOO-LARGE", f"the request exceeds {WEB_REQUEST_BYTES} bytes")


async def _read_result(reader: asyncio.StreamReader, on_event: OnEvent | None) -> Json:
    while True:
        match response := decode_response(await reader.readuntil(b"\n")):
            case Event(data=data):
                if on_event is not None:
                    on_event(data)
            case Done(data=data):
                return data
            case _:
                raise ApiError(response)
