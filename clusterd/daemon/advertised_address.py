"""Determine the address that this node advertises to the other members."""

import ipaddress
import socket

from clusterd.net.addresses import PEER_PORT, complete_address, format_address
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
        raise AddressError("found only a loopback address; specify --address HOST")
    return format_address(found, PEER_PORT)


def _only_address() -> str:
    """Return this machine's only routable address. Raises AddressError otherwise."""
    addresses = AddressManager()
    try:
        found = [each.address.ip for each in addresses.all()]
    finally:
        addresses.close()
    parsed = ((text, ipaddress.ip_address(text)) for text in found)
    usable = [text for text, ip in parsed if not (ip.is_loopback or ip.is_link_local)]
    if len(usable) == 1:
        return usable[0]
    known = f" (candidates: {', '.join(usable)})" if usable else ""
    raise AddressError(
        f"cannot determine this node's address from its routes{known}; specify "
        "--address HOST[:PORT]"
    )
