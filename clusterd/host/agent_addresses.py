"""IP addresses that third-party agents (IPaddr2, IPaddr, IPv6addr) add.

Those agents know nothing about the lease, so the address is read from their
parameters and recorded. The record is enough to remove the address by force.
"""

from collections.abc import Mapping
from contextlib import closing, suppress

from clusterd.host.netlink import Addresses, canonical

_ADDRESS_PARAMETERS = {"IPaddr": "ip", "IPaddr2": "ip", "IPv6addr": "ipv6addr"}
"""The parameter that names the address, by agent. For any other agent, `ip` may be
the node's own address. `clusterd:VIP` has the guard add its address."""


def address_of(environment: Mapping[str, str]) -> str:
    """Return a one-line record of the address this agent call manages, or "".

    Only `remove_address` interprets the record.
    """
    name = _ADDRESS_PARAMETERS.get(environment.get("OCF_RESOURCE_TYPE", ""), "")
    ip = environment.get(f"OCF_RESKEY_{name}", "").partition("/")[0]
    with suppress(ValueError):
        return canonical(ip)
    return ""


def remove_address(record: str) -> bool:
    """Remove a recorded address; return True if it was not there. Raises OSError."""
    with closing(Addresses()) as addresses:
        here = [each.address for each in addresses.all() if each.address.ip == record]
        for each in here:
            addresses.delete(each)
    return not here
