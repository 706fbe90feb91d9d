"""Keep a tenant's members on the Neutron ports of its own project (log format 4).

All proxies connect from the nodes' addresses, so no security group can tell one
project's load balancer from another's. The provider looks the ports up in Neutron.

A new address must be the project's own, or lie in `shared-networks`. The owner of each
other address is recorded, and the member is suspended while the owner differs. For a
member that predates this rule, the owner that is seen first is recorded.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import replace
from ipaddress import ip_address, ip_network
from typing import Any, TypeAlias

from clusterd.api.errors import usage_error
from clusterd.api.lbaas import kinds
from clusterd.api.lbaas.objects import Item, ObjectTree
from clusterd.model.api_balancer import BalancerApiSettings
from clusterd.state.load_balancers.servers import canonical_ip

Ports: TypeAlias = Mapping[str, Mapping[str, str]]
"""The project of the port on each subnet, by address. A missing address is unknown."""

_NO_PORT = ""
_NO_PROJECT = "-"
"""The owner of a port that Neutron keeps for itself, such as a router's gateway."""
_PROJECT_MAX = 255


def parse_ports(value: object) -> Ports:
    """Read the `ports` of a request. Raises RequestRefusedError."""
    if not isinstance(value, dict) or not all(
        isinstance(projects, dict)
        and all(
            isinstance(each, str) and len(each) <= _PROJECT_MAX and each.isprintable()
            for each in projects.values()
        )
        for projects in value.values()
    ):
        raise usage_error("`ports` must be `{ADDRESS: {SUBNET_ID: PROJECT_ID}}`")
    return {canonical_ip(ip): projects for ip, projects in value.items()}


def admit_member(
    settings: BalancerApiSettings,
    project: str,
    member: Item,
    changed: Mapping[str, Any],
    ports: Ports,
) -> Item:
    """Record the owner of a member's changed addresses. Raises RequestRefusedError."""
    used = member_addresses(member)
    owners = {ip: owner for ip, owner in member.owners if ip in used}
    for key in kinds.MEMBER_ADDRESS_KEYS:
        ip = canonical_ip(changed.get(key) or "")
        if not ip or _lies_in(ip, settings.shared_networks):
            continue
        if ip not in ports:
            raise usage_error(
                f"`{key}` {ip} cannot be verified, because Neutron has not answered;"
                " try again later"
            )
        if _owner(settings, ports, ip) != project:
            raise usage_error(
                f"`{key}` {ip} is neither a port of this project on a provider subnet"
                " nor in a network that the operator shares"
            )
        owners[ip] = project
    return replace(member, owners=tuple(sorted(owners.items())))


def follow_ports(
    settings: BalancerApiSettings,
    tree: ObjectTree,
    ports: Ports,
    claims: Collection[str],
    *,
    is_complete: bool,
) -> ObjectTree:
    """Suspend the members whose addresses have another owner, and resume the others.

    Unless `is_complete`, an address without a port may have one that was not shown.
    """
    project = tree.root["project_id"]

    def follow(member: Item) -> Item:
        owners, is_suspended = dict(member.owners), False
        for ip in member_addresses(member):
            owner = _owner(settings, ports, ip)
            if member.is_suspended and f"address {ip}" in claims:
                is_suspended = True  # A load balancer has been given the address.
            elif _lies_in(ip, settings.shared_networks):
                owners.pop(ip, None)
            elif owner is None or (owner == _NO_PORT and not is_complete):
                is_suspended |= member.is_suspended
            elif owner == project:
                owners[ip] = owner
            else:
                is_suspended |= owners.setdefault(ip, owner) != owner
                # Two ports without a project can serve different ones.
                is_suspended |= member.is_suspended and owner == _NO_PROJECT
        return replace(
            member, owners=tuple(sorted(owners.items())), is_suspended=is_suspended
        )

    return tree.put(*map(follow, _members(tree)))


def watched_addresses(settings: BalancerApiSettings, tree: ObjectTree) -> list[str]:
    """Return the addresses whose ports `follow_ports` needs."""
    used = {ip for each in _members(tree) for ip in member_addresses(each)}
    found = sorted(ip for ip in used if not _lies_in(ip, settings.shared_networks))
    return [*found, tree.root["vip_address"]]


def irregular_members(
    settings: BalancerApiSettings, tree: ObjectTree
) -> Iterator[tuple[str, str]]:
    """Yield the id and a description of each member that would be refused now."""
    for member in _members(tree):
        subject = f"{member.key} of load balancer {tree.root.id}"
        if member.is_suspended:
            yield member.id, f"{subject} is suspended: its port is gone or replaced"
        elif any(
            dict(member.owners).get(ip) != tree.root["project_id"]
            and not _lies_in(ip, settings.shared_networks)
            for ip in member_addresses(member)
        ):
            yield (
                member.id,
                f"{subject} is not known as a port of its project; it stays",
            )


def member_addresses(member: Item) -> set[str]:
    """Return the addresses to which a proxy connects for this member."""
    return {canonical_ip(member[e]) for e in kinds.MEMBER_ADDRESS_KEYS if member[e]}


def _members(tree: ObjectTree) -> Iterator[Item]:
    return (each for each in tree.items if each.kind is kinds.MEMBER)


def _owner(settings: BalancerApiSettings, ports: Ports, ip: str) -> str | None:
    """Only the provider subnet counts: a tenant can use any address in its own."""
    for subnet in settings.neutron_subnets if ip in ports else ():
        if _lies_in(ip, [subnet.network]):
            project = ports[ip].get(subnet.name)
            return _NO_PORT if project is None else project or _NO_PROJECT
    return None


def _lies_in(ip: str, networks: Iterable[str]) -> bool:
    return any(ip_address(ip) in ip_network(each) for each in networks)
