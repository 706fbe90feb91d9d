"""Keep new connections from this host to a moving VIP from using it as their source.

This applies to connections opened while the VIP is being drained (see `gate`).

Linux gives a connection to a local address that same address as its source, unless it
is a secondary IPv4 address. Such a client could never complete its handshake with
another node. See docs/decisions/host-netlink.md for the alternatives.
"""

import errno
import socket
import struct
from contextlib import closing

from clusterd.builtin_agents.vip.self_connections import is_own_source
from clusterd.netlink.messages import (
    NLM_F_CREATE,
    NLM_F_REPLACE,
    NetlinkSocket,
    attribute,
)
from clusterd.netlink.route import IFA_TENTATIVE, MARK, RouteSocket, format_ip
from clusterd.ocf.process import read_text, write_setting

_DYNAMIC_ADDRESSES = "/proc/sys/net/ipv4/ip_dynaddr"
_RTM_NEWROUTE, _RTM_DELROUTE = 24, 25
_RTA_DST, _RTA_SRC, _RTA_OIF, _RTA_PREFSRC, _RTA_TABLE, _RTA_EXPIRES = (
    1,
    2,
    4,
    7,
    15,
    23,
)
_TABLE_LOCAL, _RTN_LOCAL = 255, 2
_HALVES = (bytes(16), b"\x80" + bytes(15))
"""`::/1` and `8000::/1`. Routes with a source prefix take precedence over the kernel's
local route without replacing it, but hide it from all other sources."""


def use_node_source(ip: bytes, seconds: float) -> None:
    """Keep new connections to `ip` from depending on it, for at least `seconds`.

    IPv4: with `ip_dynaddr`, which stays set, a connecting socket selects another source
    once its own is gone. IPv6: expiring local routes name an address of the node as the
    source. Raises OSError.
    """
    if len(ip) == 4:
        if is_own_source(ip) and read_text(_DYNAMIC_ADDRESSES).strip() == "0":
            write_setting(_DYNAMIC_ADDRESSES, "1")
        return
    with closing(RouteSocket()) as kernel:
        addresses = kernel.addresses(socket.AF_INET6)
        links = {link.index: link for link in kernel.links()}
    index = next((each.index for each in addresses if each.ip == ip), 0)
    if not index:
        return
    candidates = [
        each
        for each in addresses
        if each.ip != ip
        and each.mark != MARK
        and not each.flags & IFA_TENTATIVE
        and each.ip[0] not in (0x00, 0xFE)  # Loopback and link-local.
    ]
    if not candidates:
        raise OSError(f"this node has no IPv6 address besides {format_ip(ip)}")
    source = max(
        candidates, key=lambda e: (e.index == index, e.preferred, e.covers(ip))
    )
    master = links.get(links[index].master)
    details = (
        attribute(_RTA_OIF, struct.pack("=I", index))
        + attribute(_RTA_PREFSRC, source.ip)
        + attribute(_RTA_EXPIRES, struct.pack("=I", int(seconds) + 1))
    )
    table = (master and master.table) or _TABLE_LOCAL
    with closing(NetlinkSocket(socket.NETLINK_ROUTE)) as netlink:
        for half in _HALVES:
            route = _route(ip, half, table) + details
            netlink.request(_RTM_NEWROUTE, NLM_F_CREATE | NLM_F_REPLACE, route)


def restore_source(ip: bytes) -> None:
    """Delete the routes of `use_node_source`, if there are any. Raises OSError."""
    if len(ip) == 4:
        return
    with closing(RouteSocket()) as kernel:
        tables = {_TABLE_LOCAL, *(link.table for link in kernel.links() if link.table)}
    with closing(NetlinkSocket(socket.NETLINK_ROUTE)) as netlink:
        for route in [_route(ip, half, table) for table in tables for half in _HALVES]:
            try:
                netlink.request(_RTM_DELROUTE, 0, route)
            except OSError as error:
                if error.errno != errno.ESRCH:
                    raise


def _route(ip: bytes, half: bytes, table: int) -> bytes:
    head = struct.pack("=8BI", socket.AF_INET6, 128, 1, 0, 0, MARK, 0, _RTN_LOCAL, 0)
    return (
        head
        + attribute(_RTA_TABLE, struct.pack("=I", table))
        + attribute(_RTA_DST, ip)
        + attribute(_RTA_SRC, half)
    )
