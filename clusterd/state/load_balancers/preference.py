"""Choose the nodes that a load balancer's address prefers, from the proxies' reports.

There is a preference only while a proxy has `ProxyReport.yields`, which the address's
holder sets (`node.load_balancers.comparison`).
"""

from collections.abc import Collection, Iterator
from dataclasses import replace

from clusterd.model.balancer_state import BalancerState, ProxyReport
from clusterd.model.load_balancer import LoadBalancer
from clusterd.model.names import NodeName
from clusterd.state.load_balancers.followed import address_holder
from clusterd.state.replicated import Replicated


def serves_more(report: ProxyReport, unserved: Collection[str]) -> bool:
    """Tell whether a proxy serves one of the `unserved` pools, and all the others."""
    if report.unserved is None or report.error:
        return False
    return set(report.unserved) < set(unserved)


def with_preferences(state: Replicated) -> Replicated:
    """Return the state with `Status.preferred` brought up to date."""
    preferred = {
        each.name: nodes
        for each in state.configuration.load_balancers
        if (nodes := tuple(sorted(_preferred(state, each, state.balancers[each.name]))))
    }
    if preferred == state.status.preferred:
        return state
    return replace(state, status=replace(state.status, preferred=preferred))


def _preferred(
    state: Replicated, balancer: LoadBalancer, known: BalancerState
) -> Iterator[NodeName]:
    yielding = {node: each for node, each in known.reports.items() if each.yields}
    if not yielding:
        return
    holder = address_holder(state, balancer, known)
    if holder in yielding:
        yielding = {holder: yielding[holder]}
    for node, report in known.reports.items():
        # Including the holder keeps the address in place when all are equally bad.
        if (node == holder and node not in yielding) or any(
            serves_more(report, each.unserved or ()) for each in yielding.values()
        ):
            yield node
