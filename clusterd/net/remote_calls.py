"""Requests and responses on a remote member's stream, the same at both ends."""

import asyncio
import itertools
from collections.abc import Awaitable, Callable

from clusterd.model.names import NodeName
from clusterd.model.note import Level, Note
from clusterd.net.errors import PeerUnreachableError
from clusterd.wire.remote_frame import Request, Response

ATTACH_SERVICE = "clusterd.wire.v1.Remotes"
ATTACH_METHOD = "Attach"

FRAME_MAX = 256 * 1024
"""Bytes in one frame from a remote member."""

FAILED = b"the request failed; see that node's journal"
BUSY = b"too many concurrent requests"


class StreamCalls:
    """The requests in progress on one stream, in both directions."""

    def __init__(
        self,
        peer: NodeName,
        send: Callable[[Request | Response], object],
        serve: Callable[[NodeName, bytes], Awaitable[bytes]],
        log: Callable[[Note], None],
        serving_max: int,
    ) -> None:
        """At most `serving_max` requests of `peer` are served at a time."""
        self._peer = peer
        self._send = send
        self._serve = serve
        self._log = log
        self._serving_max = serving_max
        self._numbers = itertools.count(1)
        self._waiting: dict[int, asyncio.Future[bytes | None]] = {}
        self._serving: set[asyncio.Task[None]] = set()

    async def request(self, body: bytes, seconds: float) -> bytes:
        """Send a request and return the response. Raises PeerUnreachableError."""
        number = next(self._numbers)
        self._waiting[number] = asyncio.get_running_loop().create_future()
        if seconds > 0:
            self._send(Request(number, body))
        try:
            async with asyncio.timeout(seconds):
                response = await self._waiting[number]
        except TimeoutError:
            raise PeerUnreachableError(self._peer, "request timed out") from None
        finally:
            del self._waiting[number]
        if response is None:
            raise PeerUnreachableError(self._peer, "the connection was closed")
        return response

    def receive(self, frame: Request | Response) -> None:
        """Start serving a request, or pass a response to its caller."""
        if isinstance(frame, Response):
            waiting = self._waiting.get(frame.number)
            if waiting is not None and not waiting.done():
                waiting.set_result(frame.body)
        elif len(self._serving) >= self._serving_max:
            self._send(Response(frame.number, BUSY))
        else:
            task = asyncio.create_task(self._respond(frame))
            self._serving.add(task)
            task.add_done_callback(self._serving.discard)

    def close(self) -> None:
        """Fail the pending requests and cancel those being served."""
        for waiting in self._waiting.values():
            if not waiting.done():
                waiting.set_result(None)
        for task in self._serving:
            task.cancel()

    async def _respond(self, request: Request) -> None:
        try:
            body = await self._serve(self._peer, request.body)
        except Exception as error:  # noqa: BLE001  # Fail only this request.
            text = f"a request from {self._peer} failed: {error!r:.200}"
            self._log(Note(name="peer-fault", level=Level.ERROR, text=text))
            body = FAILED
        self._send(Response(request.number, body))
