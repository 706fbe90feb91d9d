"""Resolve the target of `clusterctl lb drain` to backend servers; check if drained.

A server is drained when no running proxy has a connection to it.
"""

from dataclasses import dataclass
from typing import NamedTuple

from clusterd.api.close_match import closest_match
from clusterd.api.errors import RequestRefusedError, request_error
from clusterd.api.protocol import Exit
from clusterd.model.load_balancer import LoadBalancer
from clusterd.state.load_balancers.followed import proxy_nodes
from clusterd.state.load_balancers.servers import (
    PoolServer,
    find_balancer,
    iter_servers,
)
from clusterd.state.replicated import Replicated


class PooledServer(NamedTuple):
    """A server and the name of its pool."""

    pool: str
    server: PoolServer

    @property
    def label(self) -> str:
        """`POOL/SERVER`."""
        return f"{self.pool}/{self.server.name}"


@dataclass(frozen=True, slots=True, kw_only=True)
class DrainTarget:
    """The `servers` that the user's `name` selects, in `pool` or else in all pools."""

    balancer: LoadBalancer
    pool: str
    name: str
    servers: tuple[PooledServer, ...]

    @property
    def is_resource(self) -> bool:
        """Whether the name is that of a followed resource."""
        return any(each.server.member.resource == self.name for each in self.servers)


def known_balancer(name: str, state: Replicated) -> LoadBalancer:
    """Return a declared load balancer, or raise RequestRefusedError."""
    found = find_balancer(state, name)
    if found is None:
        names = [str(each.name) for each in state.configuration.load_balancers]
        text = f'no load balancer "{name}"'
        raise _not_found(text, name, names, "clusterctl lb list")
    return found[0]


def drain_target(balancer_name: str, written: str, state: Replicated) -> DrainTarget:
    """Select servers of a load balancer. Raises RequestRefusedError.

    `written` is `[POOL/]NAME`, where NAME is a server, a followed resource, or a node
    or IP address for all of its ports.
    """
    balancer = known_balancer(balancer_name, state)
    pool, _, name = written.rpartition("/")
    name = name.replace("[", "").replace("]", "")
    known = state.balancers[balancer.name]
    servers = [
        PooledServer(each.name, server)
        for each in balancer.pools
        for server in iter_servers(state, known, each)
    ]
    selected = tuple(
        each
        for each in servers
        if pool in ("", each.pool) and name and name in _names(each.server)
    )
    if not selected:
        names = {
            f"{each.pool}/{word}" if pool else word
            for each in servers
            for word in _names(each.server)
        }
        text = f'load balancer {balancer.name} has no pool member "{written}"'
        hint = f"clusterctl lb show {balancer.name} --all"
        raise _not_found(text, written, sorted(names), hint)
    return DrainTarget(balancer=balancer, pool=pool, name=name, servers=selected)


def _names(server: PoolServer) -> list[str]:
    member = server.member
    words = (server.name, member.resource, server.node, member.address)
    return [str(each) for each in words if each]


def _not_found(
    text: str, name: str, known: list[str], hint: str
) -> RequestRefusedError:
    near = closest_match(name, known)
    text += f". Did you mean {near}?" if near else ""
    return request_error("E-UNKNOWN-RES", text, hint, Exit.NOT_FOUND)


def is_drained(target: DrainTarget, state: Replicated) -> bool:
    """Tell whether no running proxy has a connection to the target's servers.

    Raises RequestRefusedError if one of them has no drain hold.
    """
    balancer = target.balancer
    known = state.balancers[balancer.name]
    for each in target.servers:
        if not each.server.is_held:
            text = f"{each.label} of load balancer {balancer.name} is not being drained"
            hint = f"clusterctl lb drain {balancer.name} {each.label}"
            raise request_error("E-NO-HOLD", text, hint)
    labels = {each.label for each in target.servers}
    reports = [known.reports.get(e) for e in proxy_nodes(state, balancer, known)]
    return all(
        each is not None
        and each.applied >= known.revision
        and labels.isdisjoint(each.busy)
        for each in reports
    )
