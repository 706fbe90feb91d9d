"""Choose the writer (the only active server) of each active/passive backend pool.

Such a pool has the algorithm `single`. There is no fail-back.
"""

from clusterd.model.balancer_state import BalancerState
from clusterd.model.history import HistoryEntry
from clusterd.model.load_balancer import Algorithm, LoadBalancer
from clusterd.model.membership import MemberState
from clusterd.model.proxy import ServerMode
from clusterd.state.history import entry
from clusterd.state.load_balancers.followed import address_holder
from clusterd.state.load_balancers.servers import PoolServer, can_serve, iter_servers
from clusterd.state.replicated import Replicated


def failing_servers(
    state: Replicated, balancer: LoadBalancer, known: BalancerState
) -> tuple[str, ...]:
    """Return the servers of `single` pools that fail the address holder's checks."""
    holder = address_holder(state, balancer, known)
    report = None if holder is None else known.reports.get(holder)
    return () if report is None else report.down


def choose_writers(
    state: Replicated, balancer: LoadBalancer, known: BalancerState, wall: float
) -> tuple[dict[str, str], list[HistoryEntry]]:
    """Return the writer of each `single` pool, and a history entry for each change.

    A writer is replaced only if it is unusable and another server is usable.
    """
    failing = failing_servers(state, balancer, known)
    writers: dict[str, str] = {}
    events: list[HistoryEntry] = []
    for pool in balancer.pools:
        if pool.algorithm is not Algorithm.SINGLE:
            continue
        servers = list(iter_servers(state, known, pool, as_writers=True))
        usable = [
            e
            for e in servers
            if can_serve(e) and f"{pool.name}/{e.name}" not in failing
        ]
        name = known.writers.get(pool.name)
        old = next((each for each in servers if each.name == name), None)
        if old is not None and (old in usable or not usable):
            writers[pool.name] = old.name
        elif usable:
            new = min(usable, key=lambda each: each.member.backup)
            writers[pool.name] = new.name
            event = entry(
                "writer",
                f"{new.name} is now the only server that gets traffic in pool"
                f" {balancer.name}/{pool.name}",
                wall,
                resource=balancer.name,
                node=new.node or "",
                cause=f"{name} {_why_unusable(state, old)}" if name else "",
            )
            events.append(event)
    return writers, events


def _why_unusable(state: Replicated, server: PoolServer | None) -> str:
    if server is None:
        return "was removed"
    node = None if server.node is None else state.member(server.node)
    if node is not None and node.state is not MemberState.ONLINE:
        return f"is on a node that is {node.state.value}"
    if server.mode is ServerMode.OFF:
        return "has failed, stopped or changed its role"
    if server.mode is ServerMode.DRAIN:
        return "was drained" if server.is_held else "is about to stop or be demoted"
    if not server.address:
        return "has no address"
    return "fails its health check" if server.member.weight else "has weight 0"
