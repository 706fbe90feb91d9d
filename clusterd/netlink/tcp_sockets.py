"""List and abort TCP sockets, as `ss` and `ss --kill` do.

Sources: sock_diag(7), linux/inet_diag.h, `struct tcp_info` in linux/tcp.h.
"""

import _socket
import errno
import struct

from clusterd.netlink.messages import NetlinkSocket, parse_attributes
from clusterd.netlink.route import family_of

SYN_SENT, SYN_RECV = 2, 3
ESTABLISHED, _FIN_WAIT1 = 1, 4
_CLOSE_WAIT, _LAST_ACK, _LISTEN, _CLOSING = 8, 9, 10, 11
_SENDING = (
    ESTABLISHED,
    SYN_SENT,
    SYN_RECV,
    _FIN_WAIT1,
    _CLOSE_WAIT,
    _LAST_ACK,
    _CLOSING,
)
"""The states in which a socket may still have something to deliver."""

_NETLINK_SOCK_DIAG = 4
_SOCK_DIAG_BY_FAMILY, _SOCK_DESTROY = 20, 21
_INET_DIAG_INFO, _INET_DIAG_SKV6ONLY = 2, 11
_RETRANSMIT_TIMER = 1
_REQUEST = struct.Struct("=BBBxI")
_ID_BYTES = 48
_MESSAGE = struct.Struct(f"=BBBB{_ID_BYTES}s4xII8x")
_INTERFACE_AND_INODE = struct.Struct("=40xI24xI")
_LAST_DATA = struct.Struct("=44xI4xII")
_IPV4_MAPPED = bytes(10) + b"\xff\xff"


class TcpSocket:
    """One TCP socket; addresses are packed, and IPv4-mapped ones have four bytes.

    `queued` counts the bytes that are unread or unacknowledged. `silent_for` is the
    number of seconds since data was last sent or received. `retransmits` counts the
    retransmission timeouts since the peer last acknowledged anything. `has_replied`
    is true if the last data is known to have gone to the peer.
    """

    def __init__(self, body: bytes) -> None:
        fields = _MESSAGE.unpack_from(body)
        self.family, self.state, timer, count, self.id, unread, unacknowledged = fields
        self.retransmits: int = count if timer == _RETRANSMIT_TIMER else 0
        self.port, self.peer_port = struct.unpack_from(">HH", self.id)
        size = 4 if self.family == _socket.AF_INET else 16
        self.ip: bytes = self.id[4 : 4 + size].removeprefix(_IPV4_MAPPED)
        self.peer_ip: bytes = self.id[20 : 20 + size].removeprefix(_IPV4_MAPPED)
        self.queued: int = unread + unacknowledged
        info = parse_attributes(body[_MESSAGE.size :]).get(_INET_DIAG_INFO)
        sent, received, acked = _LAST_DATA.unpack_from(info) if info else (0, 0, 0)
        self.silent_for: float = min(sent, received) / 1000
        # These ages count in clock ticks, so they are often equal. A later ACK then
        # shows the order: data from the peer would have carried it.
        self.has_replied: bool = sent < received or acked < sent == received


class TcpListener:
    """A listening socket. `ip` is packed; `interface` is 0 if it accepts on all."""

    def __init__(self, ip: bytes, port: int, interface: int, inode: int) -> None:
        self.ip = ip
        self.port = port
        self.interface = interface
        self.inode = inode


class TcpSockets:
    """The TCP sockets of this network namespace. Methods raise OSError."""

    def __init__(self) -> None:
        self._netlink = NetlinkSocket(_NETLINK_SOCK_DIAG)

    def close(self) -> None:
        """Close the netlink socket."""
        self._netlink.close()

    def connected_from(self, ip: bytes, *, family: int = 0) -> list[TcpSocket]:
        """Return the connections with this local address that have not ended.

        With `family` AF_INET6 and an IPv4 address: those of dual-stack sockets.
        """
        request = _request(family or family_of(ip), bytes(_ID_BYTES))
        bodies = self._netlink.dump(_SOCK_DIAG_BY_FAMILY, request, containing=ip)
        return [each for each in map(TcpSocket, bodies) if each.ip == ip]

    def connections(self) -> list[TcpSocket]:
        """Return all connections that have not ended."""
        requests = [
            _request(e, bytes(_ID_BYTES)) for e in (_socket.AF_INET, _socket.AF_INET6)
        ]
        return [
            TcpSocket(body)
            for each in requests
            for body in self._netlink.dump(_SOCK_DIAG_BY_FAMILY, each)
        ]

    def listeners(self) -> list[TcpListener]:
        """Return the listening sockets; a dual-stack one once for each family."""
        found = []
        for family in (_socket.AF_INET, _socket.AF_INET6):
            request = _REQUEST.pack(family, _socket.IPPROTO_TCP, 0, 1 << _LISTEN)
            request += bytes(_ID_BYTES)
            for body in self._netlink.dump(_SOCK_DIAG_BY_FAMILY, request):
                each, rest = TcpSocket(body), _INTERFACE_AND_INODE.unpack_from(body)
                found.append(TcpListener(each.ip, each.port, *rest))
                only = parse_attributes(body[_MESSAGE.size :]).get(_INET_DIAG_SKV6ONLY)
                if each.ip == bytes(16) and only == b"\0":
                    found.append(TcpListener(bytes(4), each.port, *rest))
        return found

    def refresh(self, known: TcpSocket) -> TcpSocket | None:
        """Return the present state of a socket; None if it has ended."""
        request = _request(known.family, known.id)
        try:
            found = TcpSocket(self._netlink.query(_SOCK_DIAG_BY_FAMILY, request))
        except OSError as error:
            if error.errno in (errno.ENOENT, errno.ESTALE):
                return None
            raise
        return found if found.state in _SENDING else None

    def abort(self, known: TcpSocket) -> None:
        """Reset a connection, unless it has ended; its owner gets ECONNABORTED.

        The error is EOPNOTSUPP if the kernel lacks CONFIG_INET_DIAG_DESTROY.
        """
        try:
            self._netlink.request(_SOCK_DESTROY, 0, _request(known.family, known.id))
        except OSError as error:
            if error.errno not in (errno.ENOENT, errno.ESTALE):
                raise


def _request(family: int, socket_id: bytes) -> bytes:
    states = sum(1 << state for state in _SENDING)
    wanted = 1 << (_INET_DIAG_INFO - 1)
    return _REQUEST.pack(family, _socket.IPPROTO_TCP, wanted, states) + socket_id
