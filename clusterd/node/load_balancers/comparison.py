"""Decide when the holder of an address gives way to a proxy that serves more pools.

Each proxy runs its own health checks, so a member fails and recovers at slightly
different times on each node. A difference counts only once it has outlasted that.
"""

from collections.abc import Collection, Mapping

from clusterd.model.balancer_state import BalancerState, PoolFailure, ProxyReport
from clusterd.model.format_changes import PROXY_COMPARISON_FORMAT
from clusterd.model.load_balancer import Algorithm, LoadBalancer
from clusterd.model.names import NodeName
from clusterd.state.load_balancers.preference import serves_more
from clusterd.state.load_balancers.servers import can_serve, iter_servers
from clusterd.state.replicated import Replicated


def can_yield(state: Replicated, balancer: LoadBalancer) -> bool:
    """Tell whether the address may move to a better proxy.

    A shared address may not, because that would interrupt its other users.
    """
    if state.format < PROXY_COMPARISON_FORMAT:
        return False
    tops = (state.configuration.top_of(e.resource) for e in balancer.addresses)
    return all(e and e.name == balancer.name for e in tops)


def is_compared(known: BalancerState, holder: NodeName | None) -> bool:
    """Tell whether all proxies must report which pools they cannot serve."""
    return any(
        each.yields or (node == holder and each.unserved)
        for node, each in known.reports.items()
    )


def possible_writers(
    state: Replicated, balancer: LoadBalancer, known: BalancerState
) -> dict[str, set[str]]:
    """Return the servers (`POOL/NAME`) that could be each `single` pool's writer."""
    return {
        pool.name: {
            f"{pool.name}/{each.name}"
            for each in iter_servers(state, known, pool, as_writers=True)
            if can_serve(each)
        }
        for pool in balancer.pools
        if pool.algorithm is Algorithm.SINGLE
    }


def unserved_pools(
    balancer: LoadBalancer,
    writers: Mapping[str, set[str]],
    down: Collection[str],
    failures: Mapping[str, PoolFailure],
) -> tuple[str, ...]:
    """Return the pools in use that have servers, all of which fail on this node."""
    found = {name for name, each in failures.items() if each.is_total}
    found |= {name for name, each in writers.items() if each and each.issubset(down)}
    return tuple(sorted(found & {n for e in balancer.listeners for n in e.pools}))


class ProxyComparison:
    """Times for how long other proxies have served what the local one cannot."""

    def __init__(self) -> None:
        self._since: dict[tuple[NodeName, int, str], float] = {}
        """By the other node, the run of its proxy, and the pool."""

    def reset(self) -> None:
        """Forget all differences."""
        self._since = {}

    def update(
        self,
        unserved: Collection[str],
        others: Mapping[NodeName, ProxyReport],
        now: float,
    ) -> dict[str, float]:
        """Return each pool that a better proxy serves, and for how many seconds."""
        keys = [
            (node, report.started, pool)
            for node, report in others.items()
            if serves_more(report, unserved)
            for pool in set(unserved).difference(report.unserved or ())
        ]
        self._since = {key: self._since.get(key, now) for key in keys}
        lasted: dict[str, float] = {}
        for (_, _, pool), since in self._since.items():
            lasted[pool] = max(lasted.get(pool, 0.0), now - since)
        return lasted


def check_spread(balancer: LoadBalancer, pool: str) -> float:
    """Return the seconds by which two proxies can differ in noticing a change."""
    check = next(each.check for each in balancer.pools if each.name == pool)
    if check is None:
        return 0.0
    return max(check.fall, check.rise) * (check.interval + check.timeout)
