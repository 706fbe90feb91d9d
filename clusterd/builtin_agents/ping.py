"""Ping several hosts in parallel with ICMP echo (RFC 792, 4443) on raw sockets.

Running `ping` would fork once per host, and on a busy node a slow fork would look like
an unreachable host.
"""

# The C module: importing `socket` would add `enum` and `selectors`, 6 ms.
import _socket
import errno
import os
import select
import struct
import time

from clusterd.ocf.connection import parse_address, resolve

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Sequence

    from clusterd.ocf.connection import Address

_HEAD = struct.Struct("!BBHHH")
_REQUEST = {_socket.AF_INET: 8, _socket.AF_INET6: 128}
_REPLY = {_socket.AF_INET: 0, _socket.AF_INET6: 129}
_PROTOCOL = {
    _socket.AF_INET: _socket.IPPROTO_ICMP,
    _socket.AF_INET6: _socket.IPPROTO_ICMPV6,
}


def find_unreachable(
    hosts: "Sequence[str]", *, attempts: int, seconds: float
) -> list[str]:
    """Return the hosts that replied to no attempt; each attempt waits `seconds`.

    A name that does not resolve counts as unreachable, as does an IPv6 host on a kernel
    without IPv6. Raises PermissionError without the right to open raw sockets.
    """
    pending = list(dict.fromkeys(hosts))
    known = _addresses(pending, time.monotonic() + attempts * seconds)
    sockets: dict[int, _EchoSocket] = {}
    try:
        for family in {family for family, _ in known.values()}:
            try:
                sockets[family] = _EchoSocket(family)
            except OSError as error:
                if error.errno != errno.EAFNOSUPPORT:
                    raise
        for number in range(attempts):
            until = time.monotonic() + seconds
            targets = _send_requests(pending, number, sockets, known)
            replied = _await_replies(targets, sockets, until)
            pending = [host for host in pending if host not in replied]
            if not pending:
                break
    finally:
        for each in sockets.values():
            each.close()
    return pending


class _EchoSocket:
    """A raw ICMP socket of one family; a random payload identifies our replies."""

    def __init__(self, family: int) -> None:
        self._family = family
        self._mark = os.urandom(8)
        self._socket = _socket.socket(
            family, _socket.SOCK_RAW | _socket.SOCK_CLOEXEC, _PROTOCOL[family]
        )
        self._socket.settimeout(0)

    def fileno(self) -> int:
        return self._socket.fileno()

    def close(self) -> None:
        self._socket.close()

    def send_request(self, address: "Address", number: int) -> None:
        body = self._mark + bytes([number])
        kind = _REQUEST[self._family]
        packet = _HEAD.pack(kind, 0, 0, 0, number) + body
        # The kernel computes it for ICMPv6 only.
        total = checksum(packet) if self._family == _socket.AF_INET else 0
        packet = _HEAD.pack(kind, 0, total, 0, number) + body
        self._socket.sendto(packet, address)

    def read_replies(self) -> set[str]:
        """Return the addresses that have replied since the last call."""
        found: set[str] = set()
        while True:
            try:
                packet, sender = self._socket.recvfrom(2048)
            except BlockingIOError:
                return found
            if self._family == _socket.AF_INET:  # IPv4 comes with its own header.
                packet = packet[(packet[0] & 15) * 4 :]
            if packet[:1] == bytes([_REPLY[self._family]]) and self._mark in packet:
                found.add(str(sender[0]))


def checksum(data: bytes) -> int:
    """Return the internet checksum (RFC 1071)."""
    if len(data) % 2:
        data += b"\0"
    words = range(0, len(data), 2)
    total = sum(int.from_bytes(data[at : at + 2], "big") for at in words)
    while total >> 16:
        total = (total & 0xFFFF) + (total >> 16)
    return ~total & 0xFFFF


def _addresses(
    hosts: "Sequence[str]", until: float
) -> "dict[str, tuple[int, Address]]":
    """Return the family and address of each host that resolves.

    Names are resolved in parallel, because each takes the full timeout if DNS is down.
    """
    found: dict[str, tuple[int, Address]] = {}

    def look_up(host: str) -> None:
        try:
            found.update((host, each) for each in resolve(host, 0, until)[:1])
        except OSError:  # Counts as unreachable.
            return

    names = []
    for host in hosts:
        try:
            found[host] = (parse_address(host), (host, 0))
        except ValueError:
            names.append(host)
    if names:
        import threading  # noqa: PLC0415  # Only for hosts that are names.

        threads = [threading.Thread(target=look_up, args=(host,)) for host in names]
        for each in threads:
            each.start()
        for each in threads:
            each.join()
    return found


def _send_requests(
    hosts: "Sequence[str]",
    number: int,
    sockets: "dict[int, _EchoSocket]",
    known: "dict[str, tuple[int, Address]]",
) -> dict[str, str]:
    """Send a request to each host; return the address used for each."""
    targets = {}
    for host in hosts:
        if host not in known or known[host][0] not in sockets:
            continue
        family, address = known[host]
        try:
            sockets[family].send_request(address, number)
            targets[host] = str(address[0])
        except OSError:  # No route: counts as unreachable.
            continue
    return targets


def _await_replies(
    targets: dict[str, str], sockets: "dict[int, _EchoSocket]", until: float
) -> set[str]:
    poll = select.poll()
    for each in sockets.values():
        poll.register(each.fileno(), select.POLLIN)
    replied: set[str] = set()
    is_over = False
    while not is_over and not replied.issuperset(targets.values()):
        left = until - time.monotonic()
        is_over = left <= 0  # Poll once more for replies that are already queued.
        if poll.poll(max(0.0, left) * 1000):
            for each in sockets.values():
                replied |= each.read_replies()
    return {host for host, address in targets.items() if address in replied}
