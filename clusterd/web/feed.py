"""The one copy of the cluster's status and events that all viewers share."""

import asyncio
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import cast

from clusterd.api.client import ApiError
from clusterd.api.protocol import Fault, Json, Request
from clusterd.state.documents import HistoryDocument, StatusDocument
from clusterd.state.history import HISTORY_KEPT
from clusterd.web.daemon_client import DaemonClient

POLL_INTERVAL = 0.5
"""Seconds between fetches without events: quorum changes without a log entry."""
EVENT_INTERVAL = 0.2
"""The shortest time between two fetches, when events prompt them."""
IDLE_INTERVAL = 5.0
"""Seconds between fetches while nobody has used the feed for this long."""
STATUS_TIMEOUT = 3.0
STALE_SECONDS = 3.0
RECONNECT_SECONDS = 0.5


class StatusFeed:
    """Follows the daemon's events and polls its status, while `run` runs.

    `status` is the last one received, and `error` says why the last fetch failed.
    `version` grows with every fetch, whether or not it succeeded.
    """

    def __init__(
        self, daemon: DaemonClient, on_event: Callable[[HistoryDocument], None]
    ) -> None:
        self.status: StatusDocument | None = None
        self.error: Fault | None = None
        self.version = 0
        self.is_closed = False
        self._daemon = daemon
        self._on_event = on_event
        self._events: deque[HistoryDocument] = deque(maxlen=HISTORY_KEPT)
        self._fetched = self._used = time.monotonic()
        self._is_idle = False
        self._changed = asyncio.Event()
        self._wanted = asyncio.Event()

    @property
    def events(self) -> list[HistoryDocument]:
        """The recent history, oldest first."""
        return list(self._events)

    @property
    def age(self) -> float:
        """Seconds since `status` was received."""
        return time.monotonic() - self._fetched

    @property
    def is_responding(self) -> bool:
        """Whether `status` is current."""
        return self.status is not None and not self.error and self.age < STALE_SECONDS

    async def changed(self, version: int) -> None:
        """Return as soon as `self.version` exceeds `version`, or the feed is closed."""
        while self.version <= version and not self.is_closed:
            self._used = time.monotonic()
            if self._is_idle:
                self._wanted.set()
            await self._changed.wait()

    async def refresh(self) -> None:
        """Wait for a fetch if there has been none yet, or the feed was idle."""
        self._used = time.monotonic()
        if self._is_idle or not self.version:
            await self.changed(self.version)

    def close(self) -> None:
        """Wake all waiters for the last time."""
        self.is_closed = True
        self._changed.set()

    async def run(self) -> None:
        """Keep the feed current until cancelled."""
        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(self._follow_events())
            tasks.create_task(self._poll_status())

    async def _poll_status(self) -> None:
        while True:
            self._wanted.clear()
            started = time.monotonic()
            await self._fetch_status()
            now = time.monotonic()
            self._is_idle = now - self._used > IDLE_INTERVAL
            # A slow status must leave part of the daemon's budget to other requests.
            pause = max(EVENT_INTERVAL, min(now - started, POLL_INTERVAL * 2))
            await asyncio.sleep(pause)
            interval = IDLE_INTERVAL if self._is_idle else POLL_INTERVAL
            with suppress(TimeoutError):
                async with asyncio.timeout(interval - pause):
                    await self._wanted.wait()

    async def _fetch_status(self) -> None:
        try:
            found = await self._daemon.send(
                Request(verb="status", timeout=STATUS_TIMEOUT)
            )
        except ApiError as error:
            self.error = error.fault
            if error.fault.code == "E-NO-CLUSTER":
                self.status = None
        else:
            self.status, self.error = cast("StatusDocument", found), None
            self._fetched = time.monotonic()
        self.version += 1
        self._changed.set()
        self._changed = asyncio.Event()

    async def _follow_events(self) -> None:
        """Read the whole history on each connection: the cluster may be a new one."""
        request = Request(verb="events", args={"follow": True})
        is_first = True

        def add(data: Json) -> None:
            nonlocal is_first
            if is_first:
                self._events.clear()
                is_first = False
            event = cast("HistoryDocument", data)
            self._events.append(event)
            self._on_event(event)
            if not self._is_idle:
                self._wanted.set()

        while True:
            is_first = True
            with suppress(ApiError):
                await self._daemon.send(request, add, is_endless=True)
            await asyncio.sleep(RECONNECT_SECONDS)
