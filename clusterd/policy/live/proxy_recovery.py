"""Keep a load balancer's address up while its crashed proxy restarts beside it.

This matters if the address cannot move to another proxy (`address_failover`).

The generated order "proxy, then address" is mandatory, so that a planned restart of the
proxy first drains and stops the address. A proxy that has crashed has nothing to drain,
and restarting the address would only prolong the outage. The order is advisory until
that proxy is back. The colocation still moves the address if the proxy cannot run.
"""

from collections.abc import Iterator
from dataclasses import replace

from clusterd.model.activity import may_be_active
from clusterd.model.cluster import ClusterState
from clusterd.model.constraint import Constraint, Order, OrderKind
from clusterd.model.load_balancer import LoadBalancer
from clusterd.model.result import ExitCode
from clusterd.model.status import NodeHistory


def effective_constraints(state: ClusterState) -> Iterator[Constraint]:
    """Yield the configured constraints, relaxing those of recovering proxies."""
    relaxed = {
        (each.proxy_clone, each.name)
        for each in state.configuration.load_balancers
        if _is_recovering(state, each)
    }
    for each in state.configuration.constraints:
        if isinstance(each, Order) and (each.first, each.then) in relaxed:
            yield replace(each, kind=OrderKind.OPTIONAL)
        else:
            yield each


def _is_recovering(state: ClusterState, balancer: LoadBalancer) -> bool:
    """Tell whether the proxy beside a running address is down and may start at once."""
    status, is_down = state.status, False
    for member in state.members:
        count = status.fail_count(member.name, balancer.proxy)
        if count is not None and count.pause:
            return False
        is_down = is_down or (
            _is_down(status.of(member.name, balancer.proxy))
            and any(
                _is_up(status.of(member.name, each.resource))
                for each in balancer.addresses
            )
        )
    return is_down


def _is_down(history: NodeHistory | None) -> bool:
    """Tell whether the last result says "not running"; a start may be pending.

    A proxy that failed otherwise may still have clients, for which its stop would wait.
    """
    if history is None:
        return False
    if history.failure is not None:
        return history.failure.code is ExitCode.NOT_RUNNING
    return not may_be_active(replace(history, pending=()))


def _is_up(history: NodeHistory | None) -> bool:
    if history is None or history.last is None:
        return False
    return history.failure is None and not _is_down(history)
