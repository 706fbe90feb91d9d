"""`host:port` and what listens where.

A member's address is one of these, or several with commas: one for each link, the
most wanted first.
"""

import ipaddress

from clusterd.net.errors import NetworkError

PEER_PORT = 7447
"""Members listen here; the port after it lets new ones in."""

JOIN_PORT_OFFSET = 1
"""The enrol port is the one after the peers' port: nothing more to configure."""
API_PORT_OFFSET = 2
"""And the next one is for users who ask from elsewhere."""


def split_address(address: str) -> tuple[str, int]:
    """Return host and port of `host:port` or `[v6]:port`. Raises NetFault."""
    host, colon, port = address.rpartition(":")
    host = host.removeprefix("[").removesuffix("]")
    if not colon or not host or not port.isdecimal() or not int(port) < 65536:
        raise NetworkError(
            f"`{address}` is not an address", "write HOST:PORT, or [IPV6]:PORT"
        )
    return host, int(port)


def format_address(host: str, port: int) -> str:
    """Return `host:port`, with brackets for IPv6."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def complete_address(text: str) -> str:
    """Return what a person wrote with its ports filled in. Raises NetFault.

    Each of the comma-separated addresses may be HOST or HOST:PORT, IPv6 in brackets
    or not.
    """
    found = [_complete(each.strip()) for each in text.split(",")]
    twice = next((each for each in found if found.count(each) > 1), None)
    if twice is not None:
        raise NetworkError(
            f"{twice} is given twice", "each link has an address of its own"
        )
    return ",".join(found)


def _complete(text: str) -> str:
    try:
        return format_address(str(ipaddress.ip_address(text.strip("[]"))), PEER_PORT)
    except ValueError:
        pass  # Not a bare address: a name, or something with a port.
    host, colon, port = text.rpartition(":")
    if text and not colon:
        return f"{text}:{PEER_PORT}"
    if not host or not port.isdecimal() or not 0 < int(port) < 65535:
        raise NetworkError(f'"{text}" is not HOST or HOST:PORT (port below 65535)', "")
    return f"{host}:{port}"


def links_of(address: str) -> tuple[str, ...]:
    """Return each `host:port` of a member's address, the most wanted first."""
    return tuple(each.strip() for each in address.split(","))


def hosts_of(address: str) -> tuple[str, ...]:
    """Return the host name or IP address of each link of a member's address."""
    return tuple(each.rpartition(":")[0].strip("[]") for each in links_of(address))


def join_service_address(peer_address: str) -> str:
    """Return where the member that others reach at `peer_address` enrols."""
    host, port = split_address(links_of(peer_address)[0])
    return format_address(host, port + JOIN_PORT_OFFSET)


def remote_api_address(peer_address: str) -> str:
    """Return where the member that others reach at `peer_address` answers users."""
    host, port = split_address(links_of(peer_address)[0])
    return format_address(host, port + API_PORT_OFFSET)
