"""Parse and format `host:port` addresses, and derive the service ports.

A member's address is a comma-separated list with one `host:port` per link, in order of
preference.
"""

import contextlib
import ipaddress

from clusterd.model.integers import clamped_int
from clusterd.net.errors import NetworkError

PEER_PORT = 7447
"""The default port for traffic between members."""


def split_address(address: str) -> tuple[str, int]:
    """Return host and port of `host:port` or `[v6]:port`. Raises NetworkError."""
    host, colon, port = address.rpartition(":")
    host = host.removeprefix("[").removesuffix("]")
    if not colon or not host or not port.isdecimal() or not clamped_int(port) < 65536:
        raise NetworkError(
            f"invalid address `{address}`", "use HOST:PORT or [IPV6]:PORT"
        )
    return host, clamped_int(port)


def format_address(host: str, port: int) -> str:
    """Return `host:port`, with brackets for IPv6."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def complete_address(text: str) -> str:
    """Add the default port to a user-supplied address. Raises NetworkError.

    Each comma-separated part is HOST or HOST:PORT; a bare IPv6 address needs no
    brackets.
    """
    found = [_complete(each.strip()) for each in text.split(",")]
    links = [canonical_link(each) for each in found]
    twice = next((each for each in links if links.count(each) > 1), None)
    if twice is not None:
        raise NetworkError(
            f"address {twice} is given twice",
            "each redundant network link needs its own address",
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
    if not host or not port.isdecimal() or not 0 < clamped_int(port) < 65535:
        raise NetworkError(f'"{text}" is not HOST or HOST:PORT (port below 65535)', "")
    return f"{host}:{port}"


def links_of(address: str) -> tuple[str, ...]:
    """Return each `host:port` of a member's address, in order of preference."""
    return tuple(each.strip() for each in address.split(","))


def canonical_link(link: str) -> str:
    """Return the one spelling of `host:port` by which links can be compared."""
    host, port = split_address(link)
    with contextlib.suppress(ValueError):
        ip = ipaddress.ip_address(host)
        host = str(getattr(ip, "ipv4_mapped", None) or ip)
    return format_address(host.lower(), port)


def hosts_of(address: str) -> tuple[str, ...]:
    """Return the host name or IP address of each link of a member's address."""
    return tuple(each.rpartition(":")[0].strip("[]") for each in links_of(address))


def join_service_address(peer_address: str) -> str:
    """Return the address of a member's join service: its peer port plus one."""
    host, port = split_address(links_of(peer_address)[0])
    return format_address(host, port + 1)


def tls_api_address(peer_address: str) -> str:
    """Return the address of a member's TLS API: its peer port plus two."""
    host, port = split_address(links_of(peer_address)[0])
    return format_address(host, port + 2)
