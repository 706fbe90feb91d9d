"""Detect IP addresses and ports that conflict in the load balancer configuration."""

from collections.abc import Iterator, Sequence

from clusterd.config.diagnostic import Code
from clusterd.config.load_balancers.addresses import possible_addresses
from clusterd.config.load_balancers.values import endpoint_text
from clusterd.config.report import Report
from clusterd.config.schema_load_balancers import SECTION
from clusterd.model.configuration import Configuration
from clusterd.model.load_balancer import LoadBalancer
from clusterd.model.names import ResourceName


def check_conflicts(
    balancers: Sequence[LoadBalancer], configuration: Configuration, report: Report
) -> None:
    """Report duplicate addresses, port clashes and members that point at themselves."""
    _check_addresses(balancers, configuration, report)
    _check_listener_ports(balancers, report)
    _check_peers_ports(balancers, report)
    for each in balancers:
        _check_loops(each, report)


def _check_addresses(
    balancers: Sequence[LoadBalancer], configuration: Configuration, report: Report
) -> None:
    names = {each.name for each in balancers}
    holders: dict[str, ResourceName] = {}
    for primitive in configuration.primitives():  # The generated ones come last.
        top = configuration.top_of(primitive.name)
        for ip in possible_addresses(configuration, primitive):
            holder = holders.setdefault(ip, primitive.name)
            if holder != primitive.name and top is not None and top.name in names:
                report.error(
                    Code.NOT_UNIQUE,
                    f"{ip} is already the address of `{holder}`",
                    report.span_of("resources", primitive.name, "params", "ip"),
                    f"to share the address, write the resource name `{holder}` instead"
                    " of the IP address",
                )


def _check_listener_ports(balancers: Sequence[LoadBalancer], report: Report) -> None:
    owners: dict[tuple[str, int], tuple[str, str]] = {}
    for balancer in balancers:
        # Without a valid address, still compare the balancer's own listeners.
        ips = [each.ip for each in balancer.addresses] or [balancer.name]
        for listener in (each for each in balancer.listeners if each.port):
            own = (balancer.name, listener.name)
            for ip in ips:
                other = owners.setdefault((ip, listener.port), own)
                if other == own:
                    continue
                where = "" if other[0] == own[0] else f" of `{other[0]}` on {ip}"
                line = report.span_of(SECTION, other[0], "listeners", other[1]).line
                report.error(
                    Code.NOT_UNIQUE,
                    f"port {listener.port} is already used by listener"
                    f" `{other[1]}`{where} (line {line})",
                    report.span_of(SECTION, own[0], "listeners", own[1], "port"),
                    "use another port; to reach several pools on one port, give one"
                    " listener `routes`",
                )


def _check_peers_ports(balancers: Sequence[LoadBalancer], report: Report) -> None:
    owners = {port: owner for each in balancers for port, owner in _ports(each)}
    for each in balancers:
        if not each.peers_port:
            continue
        own = f"the `peers-port` of `{each.name}`"
        owner = owners.setdefault(each.peers_port, own)
        if owner != own:
            report.error(
                Code.NOT_UNIQUE,
                f"{own}, {each.peers_port}, is also {owner}",
                report.span_of(SECTION, each.name, "peers-port"),
                "set `peers-port` to a port that is free on all nodes",
            )


def _ports(balancer: LoadBalancer) -> Iterator[tuple[int, str]]:
    """Yield the ports that are known to be open on the nodes, and their users."""
    for each in balancer.listeners:
        yield each.port, f"the port of listener `{each.name}` of `{balancer.name}`"
    for pool in balancer.pools:
        for member in pool.members:
            if member.resource is not None:
                checked = member.check_port or (pool.check.port if pool.check else 0)
                for port in (member.port, checked):
                    yield port, f"a port of `{member.resource}`"


def _check_loops(balancer: LoadBalancer, report: Report) -> None:
    ips = {each.ip for each in balancer.addresses}
    listeners = {each.port: each for each in balancer.listeners}
    for pool in balancer.pools:
        for member in pool.members:
            listener = listeners.get(member.port) if member.address in ips else None
            if listener is None or listener.pool != pool.name:
                continue
            path = (SECTION, balancer.name, "pools", pool.name)
            if not report.is_written(*path):
                path = (SECTION, balancer.name, "listeners", pool.name)
            report.error(
                Code.SELF_REFERENCE,
                f"member {endpoint_text(member.address, member.port)} is the address"
                f" of listener `{listener.name}` itself; its traffic would loop",
                report.span_of(*path, "members"),
                "list the addresses of the servers behind the load balancer",
            )
