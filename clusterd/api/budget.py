"""The budget of an API socket whose clients are not root on this node."""

from collections.abc import Callable, Collection, Coroutine, Iterable, Mapping
from dataclasses import dataclass
from typing import Any, TypeVar, cast

from clusterd.api.backend import Backend
from clusterd.api.server import ApiServer
from clusterd.api.time_budget import TimeBudget
from clusterd.api.workers import WorkerLimits
from clusterd.model.agent import AgentMetadata, AgentName
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.note import Note
from clusterd.model.proxy import ProxySpec
from clusterd.state.builds import BuildsDocument
from clusterd.state.command import Command
from clusterd.state.file_reports import FileQuery, NodeFiles
from clusterd.state.haproxy_reports import Balancer, ProxyCheck, ProxyStatistics
from clusterd.state.reply import Reply
from clusterd.state.usage import Usage
from clusterd.state.vitals import VitalsResponse

T = TypeVar("T")

CONNECTION_OVERHEAD = 0.0005
"""Seconds charged for the transport's callbacks, which run outside any coroutine."""
CALL_OVERHEAD = 0.002
"""Seconds charged for a commit or a request to a node, which other tasks carry out."""
REMOTE_CALLS_BURST = 10.0
"""Seconds; enough for one `health` with a thousand remote members."""
_UNPRIVILEGED_WORKERS = WorkerLimits(per_role=2, niceness=5)


@dataclass(frozen=True, slots=True, kw_only=True)
class Budget:
    """A socket's share of the event loop, its burst in seconds, and its workers."""

    loop_share: float
    loop_burst: float
    workers: WorkerLimits = _UNPRIVILEGED_WORKERS


class BudgetedServer(ApiServer):
    """A server whose requests pause while they are over its budget."""

    def __init__(
        self,
        backend: Backend,
        on_error: Callable[[str, BaseException], None] | None,
        log: Callable[[Note], None] | None,
        budget: Budget,
    ) -> None:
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

    async def collect_vitals(self) -> tuple[VitalsResponse, ...]:
        """Charge a request to every member."""
        await self._charge_calls()
        return await self._run(self._backend.collect_vitals())

    async def builds(self, nodes: Collection[str]) -> list[BuildsDocument]:
        """Charge a request to each of `nodes`, or to every member."""
        await self._charge_calls(nodes or None)
        return await self._run(self._backend.builds(nodes))

    async def inspect_files(
        self, queries: Mapping[NodeName, FileQuery]
    ) -> tuple[NodeFiles, ...]:
        """Charge a request to each of these nodes."""
        await self._charge_calls(queries)
        return await self._run(self._backend.inspect_files(queries))

    async def usage(self, remotes: Collection[str] | None = None) -> tuple[Usage, ...]:
        """Charge a request to the full members and to `remotes`."""
        asked = None if remotes is None else [*self._full_members(), *remotes]
        await self._charge_calls(asked)
        return await self._run(self._backend.usage(remotes))

    async def facts(self) -> dict[str, dict[str, str]]:
        """Charge a request to every member."""
        await self._charge_calls()
        return await self._run(self._backend.facts())

    async def balancers(
        self, resources: tuple[ResourceName, ...], server: str = "", state: str = ""
    ) -> tuple[Balancer, ...]:
        """Charge a request to every full member."""
        await self._charge_calls(self._full_members())
        return await self._run(self._backend.balancers(resources, server, state))

    async def agents(
        self, names: Collection[AgentName] | None = None
    ) -> tuple[AgentMetadata, ...]:
        """Charge the tasks that look for the agents."""
        self.loop.charge(CALL_OVERHEAD)
        return await self._backend.agents(names)

    async def check_proxy(self, spec: ProxySpec, seconds: float) -> ProxyCheck | None:
        """Charge a request to one node."""
        await self._charge_calls([spec.node])
        return await self._backend.check_proxy(spec, seconds)

    async def proxy_statistics(
        self, node: NodeName, balancer: ResourceName
    ) -> ProxyStatistics:
        """Charge a request to one node."""
        await self._charge_calls([node])
        return await self._backend.proxy_statistics(node, balancer)

    def _full_members(self) -> list[str]:
        return [each.name for each in self._backend.state().full_members]

    async def _charge_calls(self, nodes: Iterable[str] | None = None) -> None:
        """Wait for the budget, and charge a request to each node; None means all."""
        members = self._backend.state().member_positions.keys()
        asked = {*members} if nodes is None else {e for e in nodes if e in members}
        remotes = len(asked.difference(self._full_members()))
        if remotes:
            await self.remote_calls.wait()
            self.remote_calls.charge(CALL_OVERHEAD * remotes)
        await self.loop.wait()
        self.loop.charge(CALL_OVERHEAD * (len(asked) - remotes))

    async def _run(self, work: Coroutine[Any, Any, T]) -> T:
        """Count the steps of `work`; handlers call it from tasks of their own."""
        return await self.loop.run(work)
