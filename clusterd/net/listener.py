"""A TCP listener that bounds what unauthenticated clients cost the event loop.

`asyncio.start_server` accepts every connection, up to a hundred per loop turn. The
daemon sends its heartbeats from the same loop, so this one paces and limits them.
"""

import asyncio
import contextlib
import errno
import socket
from collections.abc import Awaitable, Callable, Iterable

_BACKLOG = 512
_ACCEPT_RETRY = 0.1
"""Seconds to wait after accept(2) failed, for example for lack of descriptors."""


class Listener:
    """Runs `serve` for each connection; `serve` must close or hand over the socket.

    At most `limit` calls run at once. A further connection cancels the oldest, so
    idle clients cannot lock others out; those for which `is_busy` is true come last.
    Accepts are at least `interval` seconds apart; the rest waits in the kernel's
    backlog.
    """

    def __init__(
        self,
        serve: Callable[[socket.socket], Awaitable[None]],
        *,
        limit: int,
        interval: float,
        is_busy: Callable[[socket.socket], bool] = lambda _: False,
    ) -> None:
        self._serve = serve
        self._limit = limit
        self._interval = interval
        self._is_busy = is_busy
        self._sockets: list[socket.socket] = []
        self._acceptors: list[asyncio.Task[None]] = []
        self._serving: dict[asyncio.Task[None], socket.socket] = {}
        """Oldest first."""

    @property
    def port(self) -> int:
        """The bound port; useful if port 0 was requested."""
        return int(self._sockets[0].getsockname()[1])

    async def start(self, host: str | None, port: int) -> None:
        """Listen on every address of `host`; None means all. Raises OSError."""
        stream, flags = socket.SOCK_STREAM, socket.AI_PASSIVE
        try:  # A numeric address needs no resolver thread.
            numeric = flags | socket.AI_NUMERICHOST
            found = socket.getaddrinfo(host, port, type=stream, flags=numeric)
        except socket.gaierror:
            loop = asyncio.get_running_loop()
            found = await loop.getaddrinfo(host, port, type=stream, flags=flags)
        for family, *_, address in dict.fromkeys(found):
            try:
                bound = socket.create_server(address, family=family, backlog=_BACKLOG)
            except OSError as error:
                if error.errno == errno.EAFNOSUPPORT and len(found) > 1:
                    continue  # IPv6 is disabled in this kernel.
                await self.close()
                raise
            self.adopt([bound])

    def adopt(self, sockets: Iterable[socket.socket]) -> None:
        """Accept connections on bound sockets, which this listener then owns."""
        for each in sockets:
            each.listen(_BACKLOG)
            each.setblocking(False)  # noqa: FBT003
            self._sockets.append(each)
            self._acceptors.append(asyncio.create_task(self._accept(each)))

    async def stop_listening(self) -> None:
        """Accept no more connections; the running calls of `serve` continue."""
        sockets, tasks = self._sockets, self._acceptors
        self._sockets, self._acceptors = [], []
        await _cancel(tasks)
        for each in sockets:
            each.close()

    async def close(self) -> None:
        """Stop listening and cancel the running calls of `serve`."""
        await self.stop_listening()
        await _cancel([*self._serving])

    async def _accept(self, listening: socket.socket) -> None:
        while True:
            await wait_readable(listening)
            try:
                connection, _ = listening.accept()
            except OSError:
                await asyncio.sleep(_ACCEPT_RETRY)
                continue
            connection.setblocking(False)  # noqa: FBT003
            self._start_serving(connection)
            await asyncio.sleep(self._interval)

    def _start_serving(self, connection: socket.socket) -> None:
        if len(self._serving) >= self._limit:
            idle = (t for t, each in self._serving.items() if not self._is_busy(each))
            oldest = next(idle, next(iter(self._serving)))
            del self._serving[oldest]
            oldest.cancel()
        is_started = False

        async def serve() -> None:
            nonlocal is_started
            is_started = True
            # Resets, timeouts and TLS errors are the client's doing: not worth a line.
            with contextlib.suppress(OSError):
                await self._serve(connection)

        def finished(task: asyncio.Task[None]) -> None:
            self._serving.pop(task, None)
            if not is_started:
                connection.close()

        task = asyncio.create_task(serve())
        self._serving[task] = connection
        task.add_done_callback(finished)


async def _cancel(tasks: list[asyncio.Task[None]]) -> None:
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)


async def wait_readable(listening: socket.socket) -> None:
    """Return when a connection can be accepted."""
    # Not `loop.sock_accept`: when cancelled, it can drop an accepted connection.
    loop, ready = asyncio.get_running_loop(), asyncio.Event()
    loop.add_reader(listening, ready.set)
    try:
        await ready.wait()
    finally:
        loop.remove_reader(listening)
