"""Compute a load balancer's backend servers and HAProxy settings from cluster state."""

from collections.abc import Collection, Iterator
from dataclasses import dataclass
from ipaddress import ip_address

from clusterd.model.balancer_state import BalancerState, ServingInstance
from clusterd.model.format_changes import CONNECTION_CAP_FORMAT
from clusterd.model.load_balancer import Algorithm, LoadBalancer, Pool, PoolMember
from clusterd.model.membership import Member
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.proxy import ProxyServer, ProxySpec, ServerMode
from clusterd.state.hosts import hosts_of
from clusterd.state.load_balancers.followed import indexes_of, instance_key
from clusterd.state.replicated import Replicated


@dataclass(frozen=True, slots=True, kw_only=True)
class PoolServer:
    """A server of a pool, with the facts that led to its mode."""

    name: str
    index: int
    """The position of `member` in the pool."""
    member: PoolMember
    node: NodeName | None
    """None for a fixed address."""
    address: str
    """An IP address or a link's host name; empty if the node attribute is unusable."""
    mode: ServerMode
    is_held: bool
    """An operator has drained it."""


def find_balancer(
    state: Replicated, name: str
) -> tuple[LoadBalancer, BalancerState] | None:
    """Return the configuration and the state of a load balancer, or None."""
    index = indexes_of(state.configuration).get(ResourceName(name))
    known = state.balancers.get(ResourceName(name))
    return None if index is None or known is None else (index.balancer, known)


def proxy_spec(state: Replicated, name: str, node: NodeName) -> ProxySpec | None:
    """Return the spec of load balancer `name` on `node`; None if there is no such one.

    The daemon adds the paths of its files, and resolves the host names that links may
    have put into `ProxyServer.address` and `peers`.
    """
    found = find_balancer(state, name)
    if found is None:
        return None
    balancer, known = found
    servers = [
        ProxyServer(
            pool=pool.name,
            name=each.name,
            member=each.index,
            address=each.address,
            mode=each.mode,
        )
        for pool in balancer.pools
        for each in pool_servers(state, known, pool)
        if each.address
    ]
    hosts = state.full_members if balancer.peers_port else ()
    return ProxySpec(
        balancer=balancer,
        node=node,
        servers=tuple(servers),
        peers={each.name: _first_link(each) for each in hosts if not each.is_witness},
        cookie_key=known.cookie_key,
        connection_cap=connection_cap(state, balancer),
        paused=tuple(sorted(known.switchovers)),
    )


def connection_cap(state: Replicated, balancer: LoadBalancer) -> int:
    """Return the cap on a load balancer of the API; 0 if it would use fewer anyway."""
    cap = state.configuration.api_settings.connection_cap
    if state.format < CONNECTION_CAP_FORMAT or cap >= balancer.connection_budget:
        return 0
    owned = (each.name for each in state.api_balancers if not each.deleted_address)
    return cap if balancer.name in owned else 0


def pool_servers(
    state: Replicated, known: BalancerState, pool: Pool
) -> list[PoolServer]:
    """Return the servers of a pool, in the order of its members and of the nodes."""
    return list(iter_servers(state, known, pool))


def iter_servers(
    state: Replicated, known: BalancerState, pool: Pool, *, as_writers: bool = False
) -> Iterator[PoolServer]:
    """Yield the servers of `pool_servers`.

    `as_writers` gives each server of a `single` pool the mode it would have as writer.
    """
    held = {each.target for each in known.drains if each.pool == pool.name}
    has_standbys = pool.algorithm is Algorithm.SINGLE and not as_writers
    writer = known.writers.get(pool.name)
    for index, member in enumerate(pool.members):
        for node, address, mode in _places(state, known, member):
            name = server_name(member, node)
            is_held = name in held or member.resource in held
            final = mode
            if mode is not ServerMode.OFF and has_standbys and name != writer:
                final = ServerMode.STANDBY
            elif mode is ServerMode.READY and is_held:
                final = ServerMode.DRAIN
            yield PoolServer(
                name=name,
                index=index,
                member=member,
                node=node,
                address=address,
                mode=final,
                is_held=is_held,
            )


def server_name(member: PoolMember, node: NodeName | None) -> str:
    """Return `NODE:PORT`, or `IP:PORT` for a fixed address."""
    return f"{node or member.address}:{member.port}"


def has_usable_server(
    state: Replicated, known: BalancerState, pool: Pool, failing: Collection[str] = ()
) -> bool:
    """Tell whether a server takes new clients and is not in `failing` (`POOL/NAME`).

    In a switchover, clients wait for the next writer, so any candidate counts.
    """
    as_writers = pool.name in known.switchovers
    return any(
        can_serve(each) and f"{pool.name}/{each.name}" not in failing
        for each in iter_servers(state, known, pool, as_writers=as_writers)
    )


def can_serve(server: PoolServer) -> bool:
    """Tell whether a server takes new clients, provided that it passes its check."""
    is_ready = server.mode is ServerMode.READY
    return is_ready and bool(server.address) and server.member.weight > 0


def _places(
    state: Replicated, known: BalancerState, member: PoolMember
) -> Iterator[tuple[NodeName | None, str, ServerMode]]:
    if member.resource is None:
        yield None, member.address, ServerMode.READY
        return
    for host in hosts_of(state, member.resource):
        key = instance_key(host.name, member.resource, member.role)
        instance = known.instances.get(key)
        mode = ServerMode.OFF
        if instance is not None:
            mode = ServerMode.DRAIN if instance.is_draining else ServerMode.READY
        yield host.name, _address(known, member, host, instance), mode


def _address(
    known: BalancerState,
    member: PoolMember,
    host: Member,
    instance: ServingInstance | None,
) -> str:
    if member.node_attribute:
        found = known.addresses.get(f"{host.name}/{member.node_attribute}")
        return "" if found is None else canonical_ip(found.value)
    own = canonical_ip(instance.address) if instance and instance.address else ""
    return own or _first_link(host)


def canonical_ip(text: str) -> str:
    """Return the canonical form of an IP address, or "" for any other text."""
    if "%" in text:  # Python accepts any characters in an IPv6 zone.
        return ""
    try:
        return str(ip_address(text))
    except ValueError:
        return ""


def _first_link(member: Member) -> str:
    return member.address.partition(",")[0].strip().rpartition(":")[0].strip("[]")
