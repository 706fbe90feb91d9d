"""Present the configured address ranges as Neutron subnets, and allot virtual IPs."""

from collections.abc import Collection, Iterable
from ipaddress import ip_address, ip_network

from clusterd.api.errors import request_error, usage_error
from clusterd.api.lbaas.fields import Attributes
from clusterd.api.lbaas.objects import Item, object_id
from clusterd.api.protocol import Exit
from clusterd.model.api_balancer import AddressRange, BalancerApiSettings


def range_ids(each: AddressRange) -> Attributes:
    """Return the subnet id and network id of an address range."""
    return {
        "vip_subnet_id": object_id("", "subnet", each.name),
        "vip_network_id": object_id("", "network", each.group or each.name),
    }


def subnet_document(each: AddressRange) -> Attributes:
    """Describe an address range as a subnet."""
    ids = range_ids(each)
    return {
        "id": ids["vip_subnet_id"],
        "name": each.name,
        "network_id": ids["vip_network_id"],
        "cidr": each.network,
        "ip_version": ip_network(each.network).version,
    }


def network_documents(ranges: Iterable[AddressRange]) -> list[Attributes]:
    """Describe the networks in which the address ranges lie."""
    found: dict[str, Attributes] = {}
    for each in ranges:
        ids, name = range_ids(each), each.group or each.name
        new = {"id": ids["vip_network_id"], "name": name, "subnets": []}
        found.setdefault(name, new)["subnets"].append(ids["vip_subnet_id"])
    return list(found.values())


def port_id(balancer: Item) -> str:
    """Return the id of a load balancer's port. Clients read null as "any port"."""
    return object_id(balancer.id, "port", "vip")


def port_document(balancer: Item) -> Attributes:
    """Describe the address of a load balancer as a Neutron port."""
    address = {
        "ip_address": balancer["vip_address"],
        "subnet_id": balancer["vip_subnet_id"],
    }
    return {
        "id": port_id(balancer),
        "name": f"octavia-lb-{balancer.id}",
        "device_id": f"lb-{balancer.id}",
        "network_id": balancer["vip_network_id"],
        "fixed_ips": [address],
        "security_groups": [],
    }


def allot_address(
    settings: BalancerApiSettings, wanted: Attributes, taken: Collection[str]
) -> Attributes:
    """Return the `vip_*` attributes of a new load balancer; `taken` are claims.

    Raises RequestRefusedError.
    """
    ranges = list(settings.address_ranges)
    if not ranges:
        raise usage_error(
            "the API may not use any address",
            "set `load-balancer-api.address-ranges` in the cluster configuration",
        )
    for key in ("vip_subnet_id", "vip_network_id"):
        if wanted[key] is not None:
            ranges = [
                e for e in ranges if wanted[key] in (e.name, e.group, range_ids(e)[key])
            ]
            if not ranges:
                raise usage_error(
                    f"`{key}` {wanted[key]!r} is not a matching address range"
                )
    if (ip := wanted["vip_address"]) is not None:
        own = next((each for each in ranges if is_host(ip, each)), None)
        if own is None:
            listed = ", ".join(each.network for each in ranges)
            raise usage_error(f"`vip_address` {ip} is not a host address of {listed}")
        if f"address {ip}" in taken:
            raise request_error("E-EXISTS", f"{ip} is in use", status=Exit.CONFLICT)
        return {"vip_address": ip, **range_ids(own)}
    if len({range_ids(each)["vip_network_id"] for each in ranges}) > 1:
        raise usage_error("`vip_subnet_id` is required: there are several subnets")
    for own in sorted(ranges, key=lambda each: ":" in each.network):  # IPv4 first.
        for each in ip_network(own.network).hosts():
            if f"address {each}" not in taken:
                return {"vip_address": str(each), **range_ids(own)}
    text = f"address range {ranges[0].name} has no free address"
    raise request_error("E-EXISTS", text, status=Exit.CONFLICT)


def is_host(text: str, within: AddressRange) -> bool:
    """Tell whether `hosts()` of the range yields this address."""
    ip, network = ip_address(text), ip_network(within.network)
    reserved = (network[0], network[-1]) if network.version == 4 else (network[0],)
    return ip in network and (network.num_addresses <= 2 or ip not in reserved)
