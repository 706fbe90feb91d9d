"""Validate a load balancer's HAProxy configuration or read its statistics, on any node.

These are the agent's `check` and `statistics` actions.

Specs and statistics pass through files, because an agent's environment and output are
limited in size.
"""

import asyncio
import tempfile
from dataclasses import dataclass, replace
from pathlib import Path

from clusterd.daemon.engine.full import Engine
from clusterd.daemon.engine.proxies import ProxyCallError
from clusterd.daemon.paths import Paths
from clusterd.model.names import InstanceName, NodeName, ResourceName
from clusterd.model.proxy import ProxyProblem, ProxySpec
from clusterd.model.status import Operation
from clusterd.net.errors import CertificateError, PeerUnreachableError
from clusterd.node.load_balancers.proxy import proxy_call
from clusterd.state.haproxy_reports import ProxyCheck, ProxyStatistics
from clusterd.state.load_balancers.servers import find_balancer
from clusterd.wire.codec import Codec
from clusterd.wire.errors import DecodingError

CHECK = b"proxy-check "
"""Prefix of the peer request; followed by an encoded `CheckRequest`."""
STATISTICS = b"proxy-statistics "
"""Prefix of the peer request; followed by the load balancer's name."""
AGENT = "ocf:clusterd:HAProxy"
STATISTICS_TIMEOUT = 3.0
"""Seconds allowed for the agent's `statistics`."""
GRACE = 0.5
"""Additional seconds allowed for a peer's response."""
CALLS_MAX = 4
"""Concurrent calls of each action on this node."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CheckRequest:
    """Check `spec` on its node within `seconds`."""

    spec: ProxySpec
    seconds: float


_REQUEST = Codec[CheckRequest](CheckRequest)
_CHECK = Codec[ProxyCheck](ProxyCheck)
_PROBLEMS = Codec[tuple[ProxyProblem, ...]](tuple[ProxyProblem, ...])
_STATISTICS = Codec[ProxyStatistics](ProxyStatistics)


class ProxyCalls:
    """Calls the local agent or asks a peer to. No method raises for a failed call."""

    def __init__(self, engine: Engine, paths: Paths) -> None:
        self._engine = engine
        self._paths = paths
        self._check_slots = asyncio.Semaphore(CALLS_MAX)
        self._statistics_slots = asyncio.Semaphore(CALLS_MAX)
        self._reading: dict[str, asyncio.Task[ProxyStatistics]] = {}

    async def check(self, spec: ProxySpec, seconds: float) -> ProxyCheck | None:
        """Check a spec on its node; None if that node is unreachable."""
        request = CheckRequest(spec=spec, seconds=seconds)
        if spec.node == self._engine.identity.name:
            return await self._check_locally(request)
        try:
            response = await self._engine.network.request(
                spec.node, CHECK + _REQUEST.encode(request), seconds + GRACE
            )
            return _CHECK.decode(response)
        except (PeerUnreachableError, DecodingError):  # The latter: it has no quorum.
            return None

    async def serve_check(self, request: bytes) -> bytes:
        """Serve a peer's CHECK request."""
        decoded = _REQUEST.decode(request.removeprefix(CHECK))
        return _CHECK.encode(await self._check_locally(decoded))

    async def statistics(self, node: NodeName, name: ResourceName) -> ProxyStatistics:
        """Return the statistics of the proxy of load balancer `name` on `node`."""
        if node == self._engine.identity.name:
            return await self._local_statistics(name)
        try:
            response = await self._engine.network.request(
                node, STATISTICS + name.encode(), STATISTICS_TIMEOUT + GRACE
            )
            return await asyncio.to_thread(_STATISTICS.decode, response)
        except PeerUnreachableError as error:
            return ProxyStatistics(trouble=error.cause)
        except DecodingError as error:
            return ProxyStatistics(trouble=f"invalid response: {error}")

    async def serve_statistics(self, request: bytes) -> bytes:
        """Serve a peer's STATISTICS request."""
        found = await self._local_statistics(request.removeprefix(STATISTICS).decode())
        return await asyncio.to_thread(_STATISTICS.encode, found)

    async def _check_locally(self, request: CheckRequest) -> ProxyCheck:
        balancer, proxies = request.spec.balancer, self._engine.proxies
        try:
            async with asyncio.timeout(request.seconds), self._check_slots:
                with self._scratch_directory() as directory:
                    file = await proxies.write_draft(request.spec, Path(directory))
                    call = Operation(
                        operation_id="",
                        node=self._engine.identity.name,
                        session=0,
                        instance=InstanceName(balancer.proxy),
                        operation="check",
                        # Later than the limit above, so that only one of them expires.
                        timeout=2 * request.seconds + GRACE,
                        agent=AGENT,
                        params={"balancer": balancer.name},
                        meta={"spec": str(file)},
                    )
                    output = await proxies.call(call)
            return ProxyCheck(problems=_PROBLEMS.decode(output.encode()))
        except TimeoutError:
            late = (
                "the HAProxy configuration check timed out after"
                f" {request.seconds:.1f} s"
            )
            return ProxyCheck(trouble=late)
        except (OSError, CertificateError, DecodingError, ProxyCallError) as error:
            return ProxyCheck(trouble=str(error))

    async def _local_statistics(self, name: str) -> ProxyStatistics:
        """Join the call in progress, so that a hung proxy holds only one agent."""
        task = self._reading.get(name)
        if task is None:
            task = self._reading[name] = asyncio.create_task(self._read(name))
            task.add_done_callback(lambda _: self._reading.pop(name))
        return await asyncio.shield(task)

    async def _read(self, name: str) -> ProxyStatistics:
        async with self._statistics_slots:
            state, node = self._engine.state(), self._engine.identity.name
            found = find_balancer(state, name)
            started = None if found is None else proxy_call(state, found[0], node)
            if started is None:
                return ProxyStatistics(trouble="HAProxy is not running")
            try:
                with self._scratch_directory() as directory:
                    file = Path(directory, "statistics.json")
                    call = replace(
                        started,
                        operation="statistics",
                        timeout=STATISTICS_TIMEOUT,
                        meta={**started.meta, "output": str(file)},
                    )
                    await self._engine.proxies.call(call)
                    data = await asyncio.to_thread(file.read_bytes)
                return await asyncio.to_thread(_STATISTICS.decode, data)
            except (OSError, DecodingError, ProxyCallError) as error:
                return ProxyStatistics(trouble=str(error))

    def _scratch_directory(self) -> tempfile.TemporaryDirectory[str]:
        self._paths.balancers.mkdir(mode=0o700, exist_ok=True)
        return tempfile.TemporaryDirectory(
            prefix=".call-", dir=self._paths.balancers, ignore_cleanup_errors=True
        )
