"""Announce a VIP and detect address conflicts with ARP and IPv6 neighbour discovery.

IPv4 uses ARP over AF_PACKET (RFC 826, 5227). IPv6 uses unsolicited neighbour
advertisements over raw ICMPv6 (RFC 4861, 7.2.6).
"""

# The C module: importing `socket` would add `enum` and `selectors`, 6 ms.
import _socket
import select
import struct
import time

from clusterd.netlink.route import Link

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Sequence

_ETH_ARP = 0x0806
_BROADCAST = b"\xff" * 6
_ZERO_MAC = b"\0" * 6
_REQUEST, _REPLY = 1, 2
# Hardware Ethernet, protocol IPv4, their address lengths; then the operation.
_ARP = struct.Struct("!HHBBH6s4s6s4s")
_ETHERNET, _IPV4 = 1, 0x0800

_ALL_NODES = "ff02::1"
_SOLICITED = bytes.fromhex("ff0200000000000000000001ff")
"""Prefix of the solicited-node multicast group; an address's last 3 bytes follow."""
_SOLICITATION, _ADVERTISEMENT = 135, 136
_OVERRIDE, _ROUTER = 0x20000000, 0x80000000
_SOURCE_MAC, _TARGET_MAC = 1, 2
_HOP_LIMIT = 255
"""Receivers drop neighbour discovery packets with any other hop limit."""
_PACKET_INFO = 50
"""IPV6_PKTINFO, which `_socket` lacks: source address and interface of a packet."""

_PROBE_COUNT = 3
"""Requests per probe, in case one is lost."""


class ArpSocket:
    """ARP on one link, for probes and announcements of one IPv4 address.

    Closing waits 12 ms inside the kernel, so one socket serves both.
    """

    def __init__(self, link: Link, ip: bytes) -> None:
        self._mac = link.mac
        self.ip = ip
        self._socket = _socket.socket(
            _socket.AF_PACKET,
            _socket.SOCK_DGRAM | _socket.SOCK_CLOEXEC,
            _socket.htons(_ETH_ARP),
        )
        self._to = (link.name, _ETH_ARP, 0, _ETHERNET, _BROADCAST)
        self._socket.bind((link.name, _ETH_ARP))

    def fileno(self) -> int:
        """Return the descriptor, which a child may inherit."""
        return self._socket.fileno()

    def probe(self, seconds: float, own: "Collection[bytes]" = ()) -> bytes | None:
        """Send ARP probes; return the MAC of another holder of the address, or None.

        A probe has no sender address, so it changes no neighbour's ARP cache. `own`
        lists further MAC addresses of this host.
        """
        request = _arp(_REQUEST, self._mac, b"\0" * 4, _ZERO_MAC, self.ip)
        return _find_other_holder(
            self._socket,
            lambda: self._socket.sendto(request, self._to),
            lambda packet: parse_arp_claim(packet, self.ip),
            (self._mac, *own),
            seconds,
        )

    def announce(self, kinds: str = "both") -> None:
        """Broadcast a gratuitous ARP request, reply, or both.

        Some switches and hosts learn from only one kind.
        """
        if kinds != "reply":
            self.send_request(self.ip)
        if kinds != "request":
            packet = _arp(_REPLY, self._mac, self.ip, self._mac, self.ip)
            self._socket.sendto(packet, self._to)

    def send_request(self, host: bytes) -> None:
        """Send an ARP request for `host` from the VIP, which updates its cache."""
        packet = _arp(_REQUEST, self._mac, self.ip, _ZERO_MAC, host)
        self._socket.sendto(packet, self._to)


class NdpSocket:
    """Neighbour discovery on one link, to probe and announce an IPv6 address."""

    def __init__(self, link: Link, ip: bytes) -> None:
        self._link = link
        self._ip = ip
        self._socket = _socket.socket(
            _socket.AF_INET6,
            _socket.SOCK_RAW | _socket.SOCK_CLOEXEC,
            _socket.IPPROTO_ICMPV6,
        )
        for option, value in (
            (_socket.IPV6_MULTICAST_HOPS, _HOP_LIMIT),
            (_socket.IPV6_MULTICAST_LOOP, 0),
        ):
            self._socket.setsockopt(_socket.IPPROTO_IPV6, option, value)

    def fileno(self) -> int:
        """Return the descriptor, which a child may inherit."""
        return self._socket.fileno()

    def probe(self, seconds: float, own: "Collection[bytes]" = ()) -> bytes | None:
        """Solicit the address; return the MAC of another holder, or None."""
        return _find_other_holder(
            self._socket,
            lambda: self._solicit(self._ip, b"\0" * 16),
            lambda packet: parse_ndp_claim(packet, self._ip),
            (self._link.mac, *own),
            seconds,
        )

    def announce(self, kinds: str = "both") -> None:
        """Advertise the address to all nodes on the link; `kinds` is ignored."""
        flags = _OVERRIDE | (_ROUTER if _forwards(self._link.name) else 0)
        packet = _discovery(
            _ADVERTISEMENT, flags, self._ip, _TARGET_MAC, self._link.mac
        )
        self._send(packet, _ALL_NODES, self._ip)

    def send_request(self, host: bytes) -> None:
        """Send a solicitation for `host` from the VIP, which updates its cache."""
        self._solicit(host, self._ip)

    def _solicit(self, host: bytes, sender: bytes) -> None:
        packet = _discovery(_SOLICITATION, 0, host, _SOURCE_MAC, self._link.mac)
        group = _socket.inet_ntop(_socket.AF_INET6, _SOLICITED + host[-3:])
        self._send(packet, group, sender)

    def _send(self, packet: bytes, group: str, sender: bytes) -> None:
        """Send to a multicast group; a zero `sender` lets the kernel choose."""
        place = sender + struct.pack("=I", self._link.index)
        ancillary = [(_socket.IPPROTO_IPV6, _PACKET_INFO, place)]
        self._socket.sendmsg([packet], ancillary, 0, (group, 0, 0, self._link.index))


def open_neighbour_socket(link: Link, ip: bytes) -> ArpSocket | NdpSocket:
    """Return an ARP or NDP socket, depending on the address family."""
    return ArpSocket(link, ip) if len(ip) == 4 else NdpSocket(link, ip)


def announce_all(link: Link, ips: "Sequence[bytes]") -> None:
    """Announce many addresses of one link once. Raises OSError."""
    shared = None
    for ip in ips:
        if len(ip) != 4:
            NdpSocket(link, ip).announce()
            continue
        shared = shared or ArpSocket(link, ip)
        shared.ip = ip
        shared.announce()


def parse_arp_claim(packet: bytes, ip: bytes) -> bytes | None:
    """Return the MAC that claims `ip` in this ARP packet; None if it does not.

    Another host's probe for the same address (RFC 5227, 2.1.1) is no claim:
    its sender address is zero.
    """
    if len(packet) < _ARP.size:
        return None
    hardware, protocol, _, _, _, mac, sender, _, _ = _ARP.unpack_from(packet)
    if (hardware, protocol) != (_ETHERNET, _IPV4) or sender != ip:
        return None
    return bytes(mac)


def parse_ndp_claim(packet: bytes, ip: bytes) -> bytes | None:
    """Return the MAC that claims `ip` in this ICMPv6 packet; None if it does not.

    The MAC is all zeros if the packet omits it, which RFC 4861, 4.4 permits.
    """
    if len(packet) < 24 or packet[0] != _ADVERTISEMENT or packet[8:24] != ip:
        return None
    has_mac = packet[24:26] == bytes((_TARGET_MAC, 1))
    return bytes(packet[26:32]) if has_mac else _ZERO_MAC


def format_mac(mac: bytes) -> str:
    """Format a MAC address as `02:00:5e:10:00:01`."""
    return mac.hex(":")


def _arp(operation: int, mac: bytes, ip: bytes, to_mac: bytes, to_ip: bytes) -> bytes:
    return _ARP.pack(_ETHERNET, _IPV4, 6, 4, operation, mac, ip, to_mac, to_ip)


def _discovery(kind: int, flags: int, ip: bytes, option: int, mac: bytes) -> bytes:
    """Write a message of RFC 4861, 4.3 or 4.4; the kernel adds the checksum."""
    return struct.pack("!BBHI16sBB", kind, 0, 0, flags, ip, option, 1) + mac


def _find_other_holder(
    socket: _socket.socket,
    send_probe: "Callable[[], object]",
    holder: "Callable[[bytes], bytes | None]",
    own: "Collection[bytes]",
    seconds: float,
) -> bytes | None:
    """Send a few requests; return the first claiming MAC that is not ours."""
    poll = select.poll()
    poll.register(socket.fileno(), select.POLLIN)
    started = time.monotonic()
    for attempt in range(1, _PROBE_COUNT + 1):
        send_probe()
        until = started + seconds * attempt / _PROBE_COUNT
        while (left := until - time.monotonic()) > 0:
            if poll.poll(left * 1000):
                found = holder(socket.recv(256))
                if found is not None and found not in own:
                    return found
    return None


def _forwards(nic: str) -> bool:
    try:
        with open(f"/proc/sys/net/ipv6/conf/{nic}/forwarding", "rb") as file:  # noqa: PTH123  # `pathlib` is slow to import.
            return file.read().strip() == b"1"
    except OSError:
        return False
