"""Determine the address that this node advertises to the other members."""

import asyncio
import errno
import ipaddress
import socket

from clusterd.net.addresses import (
    PEER_PORT,
    complete_address,
    format_address,
    hosts_of,
    links_of,
)
from clusterd.net.errors import NetworkError
from clusterd.netlink.addresses import AddressManager


class AddressError(Exception):
    """No usable address was given or found."""


def advertised_address(requested: str, peer_address: str | None) -> str:
    """Return this node's `host:port`; several links are separated by commas.

    Without `requested`, use the source address of the route to `peer_address` (a
    member's `host:port`), or of the default route if that is None.
    """
    if requested:
        try:
            return complete_address(requested)
        except NetworkError as error:
            raise AddressError(error.text) from None
    target = (
        peer_address.rpartition(":")[0].strip("[]") if peer_address else "192.0.2.1"
    )
    family = socket.AF_INET6 if ":" in target else socket.AF_INET
    try:
        with socket.socket(family, socket.SOCK_DGRAM) as probe:
            probe.connect((target, 9))  # A route lookup; nothing is sent.
            found = probe.getsockname()[0]
    except OSError:
        found = _only_address()
    if ipaddress.ip_address(found).is_loopback:
        raise AddressError(
            "found only a loopback address for this node; specify --address HOST"
        )
    return format_address(found, PEER_PORT)


def reject_loopback_names(address: str, peer_address: str | None) -> None:
    """Raise AddressError if a host name in `address` resolves only to loopback here.

    Debian's installer maps the host's own name to 127.0.1.1. The node would listen
    there, while the others connect to its real address. A loopback address that is
    written as such is accepted, and so is joining a member on this machine. May block
    on DNS.
    """
    for host in hosts_of(address):
        if _is_literal(host) or not (found := _loopback_address(host)):
            continue
        if peer_address is None or not _loopback_address(hosts_of(peer_address)[0]):
            raise AddressError(
                f"`{host}` resolves to the loopback address {found} on this machine,"
                " where other nodes cannot connect; correct its line in /etc/hosts, or"
                " specify --address IP"
            )


async def local_links(address: str) -> tuple[str, ...]:
    """Return the links of `address` whose host this machine could listen on now."""
    if not address:
        return ()
    links = zip(links_of(address), hosts_of(address), strict=True)
    return tuple([e for e, host in links if await asyncio.to_thread(_is_local, host)])


def _is_local(host: str) -> bool:
    try:
        found = socket.getaddrinfo(host, 0, type=socket.SOCK_STREAM)
    except (OSError, UnicodeError):
        return False  # The resolver may be late too.
    for family, kind, _, _, endpoint in found:
        try:
            with socket.socket(family, kind) as probe:
                probe.bind(endpoint)
        except OSError as error:
            if error.errno in (errno.EADDRNOTAVAIL, errno.EAFNOSUPPORT, errno.ENODEV):
                continue  # Any other error is reported when it starts to listen.
        # With `ip_nonlocal_bind`, usual beside HAProxy, any address can be bound.
        ip = ipaddress.ip_address(str(endpoint[0]).partition("%")[0])
        if ip.is_loopback or ip.is_unspecified or str(ip) in _interface_addresses():
            return True
    return False


def _interface_addresses() -> list[str]:
    addresses = AddressManager()
    try:
        return [each.address.ip for each in addresses.all()]
    finally:
        addresses.close()


def _is_literal(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return "localhost" in host.lower().replace("-", ".").split(".")
    return True


def _loopback_address(host: str) -> str | None:
    """Return an address of `host` if all of its addresses are loopback."""
    try:
        found = [str(each[4][0]) for each in socket.getaddrinfo(host, None)]
    except (OSError, UnicodeError):
        return None  # Reported when the node starts to listen.
    is_loopback = all(ipaddress.ip_address(each).is_loopback for each in found)
    return found[0] if is_loopback else None


def _only_address() -> str:
    """Return this machine's only routable address. Raises AddressError otherwise."""
    parsed = ((text, ipaddress.ip_address(text)) for text in _interface_addresses())
    usable = [text for text, ip in parsed if not (ip.is_loopback or ip.is_link_local)]
    if len(usable) == 1:
        return usable[0]
    known = f" (candidates: {', '.join(usable)})" if usable else ""
    raise AddressError(
        f"cannot determine this node's address from its routes{known}; specify "
        "--address HOST[:PORT]"
    )
