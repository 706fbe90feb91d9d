"""The budget of an API socket whose clients are not root on this node."""

import asyncio
import time
import types
from collections.abc import Callable, Collection, Coroutine, Generator, Mapping
from dataclasses import dataclass
from typing import Any, TypeVar, cast

from clusterd.api.backend import Backend
from clusterd.api.server import ApiServer
from clusterd.api.workers import WorkerLimits
from clusterd.model.agent import AgentMetadata, AgentName
from clusterd.model.names import NodeName
from clusterd.model.note import Note
from clusterd.state.command import Command
from clusterd.state.reply import Reply
from clusterd.wire.peer_calls import PeerCall, Responses

T = TypeVar("T")
Q = TypeVar("Q")
R = TypeVar("R")

CONNECTION_OVERHEAD = 0.0005
"""Seconds charged for the transport's callbacks, which run outside any coroutine."""
CALL_OVERHEAD = 0.002
"""Seconds charged for a commit or a request to a node, which other tasks carry out."""
REMOTE_CALLS_BURST = 10.0
"""Seconds; enough for one `health` with a thousand remote members."""
_UNPRIVILEGED_WORKERS = WorkerLimits(per_role=2, niceness=5)
STEP_OVERHEAD = 0.0001
"""Seconds charged for the event loop's own work to resume a coroutine."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Budget:
    """A socket's share of the event loop, its burst in seconds, and its workers."""

    loop_share: float
    loop_burst: float
    workers: WorkerLimits = _UNPRIVILEGED_WORKERS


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
        self._metered: set[object] = set()
        """The tasks that are in `run`."""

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
        if asyncio.current_task() in self._metered:
            # `run` waits between two steps. Within a step, each wake-up would be
            # charged, and so prolong the wait.
            await asyncio.sleep(0)
        else:
            await self._wait_in_queue()

    async def _wait_in_queue(self) -> None:
        async with self._queue:
            while delay := self.delay():  # noqa: ASYNC110  # The debt can grow.
                await asyncio.sleep(delay)

    async def run(self, work: Coroutine[Any, Any, T]) -> T:
        """Run `work`: charge the CPU time of each step, and `wait` before the next.

        Tasks that it creates are not covered. Exceptions are delivered without delay.
        """
        task = asyncio.current_task()
        if task in self._metered:
            return await work
        self._metered.add(task)
        try:
            return await self._steps(work)
        finally:
            self._metered.discard(task)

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
                yield from self._wait_in_queue().__await__()
                error = None
            except BaseException as raised:  # noqa: BLE001  # Passed on to `work`.
                error = raised

    def _refill(self) -> None:
        now = self._clock()
        gained = (now - self._updated) * self._share
        self._balance, self._updated = min(self._burst, self._balance + gained), now


class BudgetedServer(ApiServer):
    """A server whose requests pause while they are over its budget."""

    _default_budget: Budget

    def __init__(
        self,
        backend: Backend,
        on_error: Callable[[str, BaseException], None] | None = None,
        log: Callable[[Note], None] | None = None,
        budget: Budget | None = None,
    ) -> None:
        budget = budget or self._default_budget
        limited = BudgetedBackend(backend, budget)
        self._budget = limited.loop
        super().__init__(cast("Backend", limited), on_error, log, budget.workers)

    def _metered(self, work: Coroutine[None, None, T]) -> Coroutine[None, None, T]:
        return self._budget.run(work)

    async def _await_budget(self) -> None:
        await self._budget.wait()


class BudgetedBackend:
    """Charges the work that a request causes outside its own task.

    Requests to remote members have a second budget with the same share. There may be
    thousands in one `health`, which would otherwise pause the socket for a minute.
    """

    def __init__(self, backend: Backend, budget: Budget) -> None:
        self._backend = backend
        self.loop = TimeBudget(budget.loop_share, budget.loop_burst)
        self.remote_calls = TimeBudget(budget.loop_share, REMOTE_CALLS_BURST)

    def __getattr__(self, name: str) -> object:
        return getattr(self._backend, name)

    async def propose(self, command: Command, request: str = "") -> Reply:
        """Charge a commit."""
        self.loop.charge(CALL_OVERHEAD)
        return await self._backend.propose(command, request)

    async def gather(
        self, call: PeerCall[Q, R], requests: Mapping[NodeName, Q]
    ) -> Responses[R]:
        """Wait for the budget, and charge a request to each of these nodes."""
        remotes = sum(each.name in requests for each in self._backend.state().remotes)
        if remotes:
            await self.remote_calls.wait()
            self.remote_calls.charge(CALL_OVERHEAD * remotes)
        await self.loop.wait()
        self.loop.charge(CALL_OVERHEAD * (len(requests) - remotes))
        # Handlers call this from tasks of their own, whose steps nothing else counts.
        return await self.loop.run(self._backend.gather(call, requests))

    async def agents(
        self, names: Collection[AgentName] | None = None
    ) -> tuple[AgentMetadata, ...]:
        """Charge the tasks that look for the agents."""
        self.loop.charge(CALL_OVERHEAD)
        return await self._backend.agents(names)
