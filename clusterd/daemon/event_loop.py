"""The daemon's event loop, which keeps a dead name server from delaying other work."""

import asyncio
import socket
import threading
from contextlib import suppress
from typing import Any

LOOKUPS_MAX = 8
"""Lookups that run at the same time."""


class EventLoop(asyncio.SelectorEventLoop):
    """Resolves names in threads of their own, and each name once at a time.

    A lookup cannot be cancelled, and takes 5 s for each silent name server. In the
    default thread pool it would hold up the writing of files, and the daemon's exit.
    """

    def __init__(self) -> None:
        super().__init__()
        self._slots = asyncio.Semaphore(LOOKUPS_MAX)
        self._lookups: dict[tuple[Any, ...], asyncio.Task[Any]] = {}

    async def getaddrinfo(  # The signature is asyncio's.
        self,
        host: bytes | str | None,
        port: bytes | str | int | None,
        *,
        family: int = 0,
        type: int = 0,  # noqa: A002
        proto: int = 0,
        flags: int = 0,
    ) -> Any:
        """Join the running lookup with these arguments, or start one."""
        query = (host, port, family, type, proto, flags)
        if query not in self._lookups:
            self._lookups[query] = self.create_task(self._look_up(query))
        found = await asyncio.shield(self._lookups[query])
        if isinstance(found, Exception):
            raise found
        return found

    async def _look_up(self, query: tuple[Any, ...]) -> Any:
        """Return an error instead of raising it, because all callers may have left."""
        done: asyncio.Queue[Any] = asyncio.Queue()

        def run() -> None:
            try:
                found: Any = socket.getaddrinfo(*query)
            except Exception as error:  # noqa: BLE001  # The callers raise it.
                found = error
            with suppress(RuntimeError):  # The loop is closed.
                self.call_soon_threadsafe(done.put_nowait, found)

        try:
            async with self._slots:
                threading.Thread(target=run, name="resolver", daemon=True).start()
                return await done.get()
        except RuntimeError as error:
            return OSError(f"cannot start a thread for the resolver: {error}")
        finally:
            del self._lookups[query]
