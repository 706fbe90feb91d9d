"""Choose the writer (the only active server) of each active/passive backend pool.

Such a pool has the algorithm `single`. There is no fail-back.

A planned change of a TCP pool's writer is a switchover: the old writer keeps its place
until no proxy has a connection to it. The nodes keep the time for that.
"""

from dataclasses import replace

from clusterd.model.balancer_state import BalancerState, ProxyReport
from clusterd.model.format_changes import WRITER_SWITCHOVER_FORMAT
from clusterd.model.history import HistoryEntry
from clusterd.model.load_balancer import Algorithm, ListenerProtocol, LoadBalancer, Pool
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.model.proxy import ServerMode
from clusterd.state.history import entry
from clusterd.state.load_balancers.followed import (
    address_holder,
    instance_key,
    proxy_nodes,
)
from clusterd.state.load_balancers.servers import PoolServer, can_serve, iter_servers
from clusterd.state.replicated import Replicated

SWITCHOVER_GRACE = 2.0
"""Seconds beyond `switchover_limit` for the proxies to report their connections cut."""


def switchover_limit(balancer: LoadBalancer) -> float:
    """Return the seconds after which a switchover cuts the old writer's connections."""
    return min(balancer.move_pause, balancer.drain_timeout)


def failing_servers(
    state: Replicated, balancer: LoadBalancer, known: BalancerState
) -> tuple[str, ...]:
    """Return the servers of `single` pools that fail the address holder's checks."""
    holder = address_holder(state, balancer, known)
    report = None if holder is None else known.reports.get(holder)
    return () if report is None else report.down


def choose_writers(
    state: Replicated, balancer: LoadBalancer, known: BalancerState, wall: float
) -> tuple[BalancerState, list[HistoryEntry]]:
    """Update the writers and switchovers; return a history entry for each new writer.

    A writer is replaced only if it is unusable and another server is usable.
    """
    failing = failing_servers(state, balancer, known)
    writers: dict[str, str] = {}
    switchovers: dict[str, int] = {}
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
        if (
            old is not None
            and old not in usable
            and _is_switching(
                state, balancer, known, pool, old, has_successor=bool(usable)
            )
        ):
            writers[pool.name] = old.name
            switchovers[pool.name] = known.switchovers.get(pool.name, state.index)
        elif old is not None and (old in usable or not usable):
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
    if (writers, switchovers) != (known.writers, known.switchovers):
        known = replace(
            known, writers=writers, switchovers=switchovers, revision=state.index
        )
    return known, events


def with_overdue_report(
    state: Replicated, balancer: LoadBalancer, node: NodeName, since: int
) -> tuple[Replicated, list[HistoryEntry]]:
    """Return the state and new history if `node` had reported `since` as overdue."""
    known = state.balancers[balancer.name]
    report = known.reports.get(node) or ProxyReport(started=0, attempted=0)
    reports = {**known.reports, node: replace(report, overdue=since)}
    known, events = choose_writers(
        state, balancer, replace(known, reports=reports), 0.0
    )
    return replace(state, balancers={**state.balancers, balancer.name: known}), events


def _is_switching(
    state: Replicated,
    balancer: LoadBalancer,
    known: BalancerState,
    pool: Pool,
    writer: PoolServer,
    *,
    has_successor: bool,
) -> bool:
    """Tell whether a switchover from this unusable writer begins or continues."""
    reports = [known.reports.get(each) for each in proxy_nodes(state, balancer, known)]
    if (
        state.format < WRITER_SWITCHOVER_FORMAT
        or pool.protocol is not ListenerProtocol.TCP
        or not switchover_limit(balancer)
        or not reports
    ):
        return False
    label = f"{pool.name}/{writer.name}"
    has_failed = label in failing_servers(state, balancer, known)
    is_draining = writer.mode is ServerMode.DRAIN and not has_failed
    since = known.switchovers.get(pool.name)
    if since is None:
        return is_draining and (has_successor or _begins_to_stop(state, known, writer))
    if any(each and each.overdue >= since for each in reports):
        return False
    if not has_successor:  # In a move, it starts after the old writer has stopped.
        return True
    return is_draining and not all(
        each and each.applied >= since and label not in each.busy for each in reports
    )


def _begins_to_stop(
    state: Replicated, known: BalancerState, server: PoolServer
) -> bool:
    """Tell whether the latest entry has planned the server's stop or demotion."""
    member = server.member
    if server.node is None or member.resource is None:
        return False
    instance = known.instances[instance_key(server.node, member.resource, member.role)]
    return instance.is_draining and instance.since == state.index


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
