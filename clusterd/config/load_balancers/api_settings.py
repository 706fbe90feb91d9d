"""Read the `load-balancer-api` section: address ranges and permitted secrets."""

from ipaddress import ip_network

from clusterd.config.diagnostic import Code
from clusterd.config.load_balancers.values import read_ip, read_network, read_secret
from clusterd.config.mapping_reader import MappingReader
from clusterd.config.schema_load_balancers import BALANCER_API
from clusterd.config.values import InvalidValueError
from clusterd.model.api_balancer import AddressRange, BalancerApiSettings


def read_api_settings(root: MappingReader) -> BalancerApiSettings | None:
    """Return the valid parts of the section; None if there are none."""
    entry = root.mapping("load-balancer-api", BALANCER_API)
    ranges: list[AddressRange] = []
    for name, node, _ in entry.children("address-ranges"):
        network = entry.parsed_item("address-ranges", node, _read_range)
        if network is None:
            continue
        for other in ranges:
            if ip_network(network).overlaps(ip_network(other.network)):
                message = f"{network} overlaps address range `{other.name}`"
                entry.report.error(Code.NOT_UNIQUE, message, node.span)
        ranges.append(AddressRange(name=name.text, network=network))
    secrets = entry.parsed_list("secrets", read_secret)
    if not ranges and not secrets:
        return None
    return BalancerApiSettings(address_ranges=tuple(ranges), secrets=secrets)


def _read_range(text: str) -> str:
    network = ip_network(read_network(text))
    for end in (network[0], network[-1]):
        if end.is_loopback:
            raise InvalidValueError("loopback addresses cannot be virtual IPs")
        read_ip(str(end))
    return str(network)
