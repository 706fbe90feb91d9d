"""Abort TCP connections from a VIP to itself once that VIP has left this node.

Linux chooses that source for connections to an IPv6 address or a primary IPv4 address.
After a move they can get neither a response nor a reset, so their programs would hang.
"""

import _socket

from clusterd.netlink.route import family_of, format_ip

_DISCARD_PORT = 9


def is_own_source(ip: bytes) -> bool:
    """Return whether a connection to `ip` would have `ip` as its source."""
    probe = _socket.socket(family_of(ip), _socket.SOCK_DGRAM)
    try:
        probe.connect((format_ip(ip), _DISCARD_PORT))  # Sends nothing.
        return bool(probe.getsockname()[0] == format_ip(ip))
    except OSError:
        return False
    finally:
        probe.close()


def abort_self_connections(ip: bytes) -> None:
    """Abort the TCP connections from `ip` to itself. Raises OSError.

    An IPv4 socket that is still connecting is left alone: with `ip_dynaddr` it selects
    another source, and otherwise its connect timeout ends it.
    """
    from clusterd.netlink.tcp_sockets import SYN_SENT, TcpSockets  # noqa: PLC0415  # Few calls need it.

    sockets = TcpSockets()
    try:
        for family in {family_of(ip), _socket.AF_INET6}:
            for each in sockets.connected_from(ip, family=family):
                if each.peer_ip == ip and not (len(ip) == 4 and each.state == SYN_SENT):
                    sockets.abort(each)
    finally:
        sockets.close()
