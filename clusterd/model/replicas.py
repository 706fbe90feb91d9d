"""Names and IP addresses of bundle replicas."""

from ipaddress import IPv4Address, ip_address

from clusterd.model.resource import Bundle

REPLICAS_MAX = 200
"""Replicas per bundle. Each lists all others, so the cost is quadratic."""

INSTANCES_MAX = 300
"""Upper bound for `clone-max`, so that a typo cannot stall the scheduler."""

_LAST_OCTET = 253
"""The highest last octet that is assigned (INP-72)."""


def replica_name(bundle: str, number: int) -> str:
    """Return a replica's name, used as its host name and for its directories."""
    return f"{bundle}-{number}"


def numbered_name(name: str) -> str:
    """Return the agent's name for a unique clone instance: `web:0` for `web-0`."""
    base, _, number = name.rpartition("-")
    return f"{base}:{number}" if ":" not in name and number.isdecimal() else name


def replica_addresses(start: str, count: int) -> tuple[str, ...]:
    """Return `count` consecutive addresses from `start`. Raises ValueError."""
    address = ip_address(start)
    found: list[str] = []
    for _ in range(count):
        found.append(str(address))
        address += 1
        if isinstance(address, IPv4Address) and int(address) % 256 > _LAST_OCTET:
            address = IPv4Address((int(address) // 256 + 1) * 256 + 1)
    return tuple(found)


def replicas_of(bundle: Bundle) -> int:
    """Return the number of replicas of a bundle (INP-70)."""
    if bundle.replicas is None:
        return bundle.promoted_maximum or 1
    return bundle.replicas


def addresses_of(bundle: Bundle) -> tuple[str, ...]:
    """Return each replica's address; empty without a range. Raises ValueError."""
    first = (bundle.network or {}).get("ip-range-start")
    return replica_addresses(first, replicas_of(bundle)) if first else ()
