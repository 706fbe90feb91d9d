"""A bounded queue in front of something that can serve only a few requests at once."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from clusterd.web.errors import WebError

WAITING_MAX = 200
"""Requests that may wait for a place; further ones are refused at once."""


class RequestQueue:
    """Gives `places` requests their turn at a time, in order of arrival."""

    def __init__(self, places: int, waiting_max: int = WAITING_MAX) -> None:
        self._places = asyncio.Semaphore(places)
        self._free_slots = waiting_max

    @asynccontextmanager
    async def place(self, seconds: float) -> AsyncIterator[None]:
        """Hold a place. Raises WebError if the queue is full or the wait too long."""
        busy = WebError(503, "E-BUSY", "too many requests are in progress; try again")
        if not self._free_slots:
            raise busy
        self._free_slots -= 1
        try:
            async with asyncio.timeout(seconds):
                await self._places.acquire()
        except TimeoutError:
            raise busy from None
        finally:
            self._free_slots += 1
        try:
            yield
        finally:
            self._places.release()
