"""Detect removed IP addresses and lost carrier through netlink notifications."""

import contextlib
import errno
import socket
import struct
from collections.abc import Callable

from clusterd.netlink.addresses import packed
from clusterd.netlink.messages import NetlinkSocket, parse_attributes
from clusterd.netlink.route import is_link_local

# linux/rtnetlink.h, linux/if_addr.h, linux/if_link.h
_GROUPS = 0x1 | 0x10 | 0x100  # RTMGRP_LINK, RTMGRP_IPV4_IFADDR, RTMGRP_IPV6_IFADDR
_RTM_NEWLINK, _RTM_DELLINK, _RTM_GETLINK = 16, 17, 18
_RTM_NEWADDR, _RTM_DELADDR, _RTM_GETADDR = 20, 21, 22
_IFADDRMSG = struct.Struct("=BBBBI")
_IFINFOMSG = struct.Struct("=BBHiII")
_IFA_ADDRESS, _IFA_LOCAL, _IFLA_IFNAME = 1, 2, 3
_IFF_LOWER_UP = 0x10000


class LinkMonitor:
    """Tracks the interface of each address and the carrier of each interface.

    `on_loss(ip, interface, description)` is called for watched addresses only, and for
    each copy of a link-local one. IPs are packed.
    """

    def __init__(self, on_loss: Callable[[bytes, str, str], None]) -> None:
        self._on_loss = on_loss
        self._watched: set[bytes] = set()
        self._interfaces: dict[tuple[bytes, int], int] = {}
        """The interface of each address, by its `_key`."""
        self._carriers: dict[int, bool] = {}
        self._names: dict[int, str] = {}
        self._events = NetlinkSocket(socket.NETLINK_ROUTE, groups=_GROUPS)
        self._load()

    def fileno(self) -> int:
        """Return the descriptor to poll; call `read` when it is readable."""
        return self._events.fileno()

    def watch(self, ip: bytes) -> None:
        """Report when this address is removed or its link goes down."""
        self._watched.add(ip)

    def forget(self, ip: bytes) -> None:
        """Stop watching this address."""
        self._watched.discard(ip)

    def read(self) -> None:
        """Process pending notifications without blocking."""
        try:
            for message in self._events.received():
                self._apply(message.kind, message.body)
        except OSError as error:
            if error.errno != errno.ENOBUFS:
                raise
            self._resynchronize()  # The kernel dropped notifications.

    def _load(self) -> None:
        with contextlib.closing(NetlinkSocket(socket.NETLINK_ROUTE)) as kernel:
            for body in kernel.dump(_RTM_GETLINK, _IFINFOMSG.pack(0, 0, 0, 0, 0, 0)):
                self._apply(_RTM_NEWLINK, body)
            for body in kernel.dump(_RTM_GETADDR, _IFADDRMSG.pack(0, 0, 0, 0, 0)):
                self._apply(_RTM_NEWADDR, body)

    def _resynchronize(self) -> None:
        before = self._interfaces
        self._interfaces = {}
        self._load()
        for key in sorted(before.keys() - self._interfaces.keys()):
            self._report_loss(key[0], before[key])

    def _apply(self, kind: int, body: bytes) -> None:
        if kind == _RTM_NEWADDR:
            ip, index = _address(body)
            self._interfaces[_key(ip, index)] = index
        elif kind == _RTM_DELADDR:
            ip, index = _address(body)
            if self._interfaces.get(_key(ip, index)) == index:
                del self._interfaces[_key(ip, index)]
                self._report_loss(ip, index)
        elif kind == _RTM_NEWLINK:
            self._apply_link(body)
        elif kind == _RTM_DELLINK:
            self._set_carrier(_IFINFOMSG.unpack_from(body)[3], has_carrier=False)

    def _apply_link(self, body: bytes) -> None:
        _, _, _, index, flags, _ = _IFINFOMSG.unpack_from(body)
        name = parse_attributes(body[_IFINFOMSG.size :]).get(_IFLA_IFNAME, b"")
        if name:
            self._names[index] = name.rstrip(b"\0").decode(errors="replace")
        self._set_carrier(index, has_carrier=bool(flags & _IFF_LOWER_UP))

    def _set_carrier(self, index: int, *, has_carrier: bool) -> None:
        had_carrier = self._carriers.get(index, False)
        self._carriers[index] = has_carrier
        if not had_carrier or has_carrier:
            return
        what = f"link {self._name(index)} went down"
        for ip in sorted(self._watched):
            if self._interfaces.get(_key(ip, index)) == index:
                self._on_loss(ip, self._name(index), what)

    def _report_loss(self, ip: bytes, index: int) -> None:
        if ip in self._watched:
            family = socket.AF_INET if len(ip) == 4 else socket.AF_INET6
            text = socket.inet_ntop(family, ip)
            name = self._name(index)
            self._on_loss(ip, name, f"address {text} vanished from {name}")

    def _name(self, index: int) -> str:
        return self._names.get(index, f"interface {index}")


def _key(ip: bytes, index: int) -> tuple[bytes, int]:
    return ip, index if is_link_local(ip) else 0


def _address(body: bytes) -> tuple[bytes, int]:
    _, _, _, _, index = _IFADDRMSG.unpack_from(body)
    found = parse_attributes(body[_IFADDRMSG.size :])
    return found.get(_IFA_LOCAL) or found.get(_IFA_ADDRESS, b""), index


def parse_ip(text: str) -> bytes | None:
    """Return the packed address in `IP` or `IP/PREFIX`; None if it is invalid."""
    try:
        return packed(text.partition("/")[0].strip())
    except ValueError:
        return None
