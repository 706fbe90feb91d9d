"""Limit the share of time that a group of coroutines takes from the event loop."""

import asyncio
import time
import types
from collections.abc import Callable, Coroutine, Generator
from typing import Any, TypeVar

T = TypeVar("T")

STEP_OVERHEAD = 0.0001
"""Seconds charged for the event loop's own work to resume a coroutine."""


class TimeBudget:
    """A token bucket of seconds: it gains `share` per second and holds `burst`.

    Work is charged after it has run, so the balance can be negative.
    """

    def __init__(
        self,
        share: float,
        burst: float,
        *,
        clock: Callable[[], float] = time.monotonic,
        cpu_clock: Callable[[], float] = time.thread_time,
    ) -> None:
        self._share = share
        self._burst = burst
        self._clock = clock
        self._cpu_clock = cpu_clock
        self._balance = burst
        self._updated = clock()
        self._queue = asyncio.Lock()
        self._waiting: set[object] = set()
        """The tasks that are in `wait`."""

    def charge(self, seconds: float) -> None:
        """Account for work that has been done."""
        self._refill()
        self._balance -= seconds

    def delay(self) -> float:
        """Return the seconds until the balance is no longer negative."""
        self._refill()
        return max(0.0, -self._balance / self._share)

    async def wait(self) -> None:
        """Return when the balance is not negative; waiters are served in order."""
        task = asyncio.current_task()
        if task in self._waiting:  # `run` resumes work that is itself waiting here.
            return
        self._waiting.add(task)
        try:
            async with self._queue:
                while delay := self.delay():  # noqa: ASYNC110  # The debt can grow.
                    await asyncio.sleep(delay)
        finally:
            self._waiting.discard(task)

    async def run(self, work: Coroutine[Any, Any, T]) -> T:
        """Run `work`: charge the CPU time of each step, and `wait` before the next.

        Tasks that it creates are not covered. Exceptions are delivered without delay.
        """
        return await self._steps(work)

    @types.coroutine
    def _steps(self, work: Coroutine[Any, Any, T]) -> Generator[Any, None, T]:
        error: BaseException | None = None
        while True:
            started = self._cpu_clock()
            try:
                awaited = work.send(None) if error is None else work.throw(error)
            except StopIteration as stop:
                result: T = stop.value
                return result
            finally:
                self.charge(self._cpu_clock() - started + STEP_OVERHEAD)
            try:
                yield awaited
                yield from self.wait().__await__()
                error = None
            except BaseException as raised:  # noqa: BLE001  # Passed on to `work`.
                error = raised

    def _refill(self) -> None:
        now = self._clock()
        gained = (now - self._updated) * self._share
        self._balance, self._updated = min(self._burst, self._balance + gained), now
