"""Read the `load-balancer-api` section: addresses, ports and secrets."""

import re
from ipaddress import ip_network

from clusterd.config.diagnostic import Code
from clusterd.config.load_balancers.values import read_ip, read_network, read_secret
from clusterd.config.mapping_reader import MappingReader
from clusterd.config.schema_load_balancers import BALANCER_API, PORT_MAX
from clusterd.config.values import InvalidValueError
from clusterd.config.yaml_tree import MappingNode
from clusterd.model.api_balancer import UUID, AddressRange, BalancerApiSettings


def read_api_settings(root: MappingReader) -> BalancerApiSettings | None:
    """Return the valid parts of the section; None if there are none."""
    entry = root.mapping("load-balancer-api", BALANCER_API)
    ranges = _read_ranges(entry, "address-ranges", _read_networks(entry), ())
    found = BalancerApiSettings(
        address_ranges=ranges,
        neutron_subnets=_read_ranges(entry, "neutron-subnets", {}, ranges),
        member_networks=entry.parsed_list(
            "member-networks", read_network, "list at least one network, or remove it"
        ),
        shared_networks=entry.parsed_list("shared-networks", read_network),
        secrets=entry.parsed_list("secrets", read_secret),
        ports=entry.parsed_list("ports", _read_ports, "remove `ports` to allow all"),
        max_connections=entry.maybe_integer("max-connections"),
    )
    return None if found == BalancerApiSettings() else found


def _read_ranges(
    entry: MappingReader,
    key: str,
    groups: dict[str, str],
    others: tuple[AddressRange, ...],
) -> tuple[AddressRange, ...]:
    ranges: list[AddressRange] = []
    for name, node, _ in entry.children(key):
        network = entry.parsed_item(key, node, _read_range)
        if key == "neutron-subnets" and not UUID.fullmatch(name.text):
            message = f"`{name.text}` is not the id of a subnet, a UUID in lower case"
            entry.report.error(Code.BAD_VALUE, message, name.span)
        if network is None:
            continue
        for other in (*others, *ranges):
            if ip_network(network).overlaps(ip_network(other.network)):
                message = f"{network} overlaps address range `{other.name}`"
                entry.report.error(Code.NOT_UNIQUE, message, node.span)
        group = groups.get(name.text, "")
        ranges.append(AddressRange(name=name.text, network=network, group=group))
    return tuple(ranges)


def _read_networks(entry: MappingReader) -> dict[str, str]:
    """Return the network of each range that `networks` lists."""
    written = entry.node("address-ranges")
    known = (
        [k.text for k, _ in written.entries] if isinstance(written, MappingNode) else []
    )
    groups: dict[str, str] = {}
    for network, names in entry.name_lists("networks"):
        at = entry.report.span_of(*entry.path, "networks", network)
        if not names or (network in known and network not in names):
            message = f"network `{network}` is empty, or named like another range"
            entry.report.error(Code.BAD_VALUE, message, at)
        for name in names:
            if name not in known:
                entry.report.error(
                    Code.BAD_VALUE, f"unknown address range `{name}`", at
                )
            elif groups.setdefault(name, network) != network:
                message = f"address range `{name}` is also in network `{groups[name]}`"
                entry.report.error(Code.NOT_UNIQUE, message, at)
    return groups


def _read_ports(text: str) -> tuple[int, int]:
    found = re.fullmatch("([0-9]{1,5})(?:-([0-9]{1,5}))?", text)
    first, last = (int(found[1]), int(found[2] or found[1])) if found else (0, 0)
    if not 1 <= first <= last <= PORT_MAX:
        raise InvalidValueError(
            f"`{text[:40]}` is not a port or an ascending range of ports",
            "write list items such as `443` or `8000-8999`",
        )
    return first, last


def _read_range(text: str) -> str:
    network = ip_network(read_network(text))
    for end in (network[0], network[-1]):
        if end.is_loopback:
            raise InvalidValueError("loopback addresses cannot be virtual IPs")
        read_ip(str(end))
    return str(network)
