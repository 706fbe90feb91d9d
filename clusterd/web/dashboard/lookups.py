"""Cache the API results that pages need beyond the status, and refresh them lazily.

A page is rendered with the last result while a newer one is fetched, so a slow lookup
never delays a change of the status on its way to the browser.
"""

import asyncio
import logging
import time
from collections import OrderedDict
from collections.abc import Awaitable, Callable, Hashable
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

from clusterd.api.client import ApiError
from clusterd.api.protocol import Fault

T = TypeVar("T")

ENTRIES_MAX = 64
PAUSE_MIN, PAUSE_MAX = 0.5, 10.0
"""Seconds between two fetches of one entry."""
PAUSE_FACTOR = 4
"""The pause after a fetch is this multiple of its duration."""
RETRY_PAUSE = 2.0
UNUSED_AFTER = 5.0
"""Seconds without a reader after which an outdated result is discarded, not shown."""

_log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class Result(Generic[T]):
    """A value or the error that prevented it; neither during the first fetch."""

    value: T | None = None
    fault: Fault | None = None
    is_outdated: bool = False


@dataclass(slots=True)
class _Entry:
    result: Result[Any]
    stamp: Hashable = None
    task: asyncio.Task[None] | None = None
    next_fetch: float = 0.0
    read_at: float = 0.0


class Lookups:
    """The most recently used results, shared by all viewers."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._clock = clock
        self._entries: OrderedDict[Hashable, _Entry] = OrderedDict()

    async def get(
        self,
        key: Hashable,
        stamp: Hashable,
        fetch: Callable[[T | None], Awaitable[T]],
        *,
        wait: float,
    ) -> Result[T]:
        """Return the result for `key`, and fetch it again if `stamp` has changed.

        `fetch` gets the previous value. The caller waits for a running fetch for at
        most `wait` seconds.
        """
        now, entry = self._clock(), self._entries.pop(key, None)
        if entry is None or (
            entry.stamp != stamp
            and entry.task is None
            and now - entry.read_at > UNUSED_AFTER
        ):
            entry = _Entry(Result())
        entry.read_at = now
        self._entries[key] = entry
        if len(self._entries) > ENTRIES_MAX:
            self._entries.popitem(last=False)
        if entry.task is None and entry.stamp != stamp and now >= entry.next_fetch:
            entry.task = asyncio.create_task(self._refresh(entry, stamp, fetch))
        if entry.task is not None and wait:
            await asyncio.wait([entry.task], timeout=wait)
        return Result(entry.result.value, entry.result.fault, entry.stamp != stamp)

    async def _refresh(
        self, entry: _Entry, stamp: Hashable, fetch: Callable[[T | None], Awaitable[T]]
    ) -> None:
        began, pause = self._clock(), RETRY_PAUSE
        try:
            entry.result = Result(await fetch(entry.result.value))
            entry.stamp, pause = stamp, PAUSE_MIN
        except ApiError as error:
            entry.result, entry.stamp = Result(fault=error.fault), None
        except Exception:  # noqa: BLE001  # The rest of the page must go on.
            _log.exception("a dashboard lookup failed")
            fault = Fault(
                code="E-INTERNAL",
                text="internal error",
                hint="journalctl -u clusterd-web",
            )
            entry.result, entry.stamp = Result(fault=fault), None
        finally:
            now = self._clock()
            entry.next_fetch = now + max(
                pause, min(PAUSE_FACTOR * (now - began), PAUSE_MAX)
            )
            entry.task = None
