"""An rtnetlink client for interfaces, routes and IP addresses.

A request takes microseconds, where running `ip` takes 5 ms. Agents import this module
in every monitor, so it avoids `socket`, `dataclasses` and `typing`.

Sources: rtnetlink(7), linux/rtnetlink.h, linux/if_addr.h.
"""

import _socket
import errno
import struct

from clusterd.netlink.messages import (
    NLM_F_CREATE,
    NLM_F_EXCL,
    NLM_F_REPLACE,
    NetlinkError,
    NetlinkSocket,
    attribute,
    iter_attributes,
    parse_attributes,
)

# linux/rtnetlink.h
RTM_NEWADDR, RTM_DELADDR, RTM_GETADDR = 20, 21, 22
_RTM_GETLINK, _RTM_NEWROUTE, _RTM_DELROUTE, _RTM_GETROUTE = 18, 24, 25, 26
_RTMSG = struct.Struct("=BBBBBBBBI")
# linux/if_addr.h
_IFADDRMSG = struct.Struct("=BBBBI")
_CACHEINFO = struct.Struct("=IIII")
_IFA_ADDRESS, _IFA_LOCAL, _IFA_LABEL, _IFA_BROADCAST = 1, 2, 3, 4
_IFA_CACHEINFO, _IFA_FLAGS, _IFA_RT_PRIORITY, _IFA_PROTO = 6, 8, 9, 11
IFA_SECONDARY, IFA_NODAD, IFA_OPTIMISTIC, IFA_DADFAILED = 0x01, 0x02, 0x04, 0x08
IFA_DEPRECATED, IFA_TENTATIVE, IFA_PERMANENT = 0x20, 0x40, 0x80
IFA_NOPREFIXROUTE = 0x200
# linux/neighbour.h
_RTM_NEWNEIGH, _RTM_DELNEIGH, _RTM_GETNEIGH = 28, 29, 30
_NDMSG = struct.Struct("=BxxxiHxx")
_NDA_DST, _NDA_LLADDR = 1, 2
_NUD_INCOMPLETE, _NUD_STALE = 0x01, 0x04
# linux/if_link.h, linux/if.h
_IFLA_ADDRESS, _IFLA_IFNAME, _IFLA_MASTER, _IFLA_LINKINFO = 1, 3, 10, 18
_IFLA_PROP_LIST = 52
_INFO_KIND, _INFO_DATA, _VRF_TABLE = 1, 2, 1
_IFF_UP, _IFF_LOOPBACK, _IFF_NOARP, _IFF_LOWER_UP = 0x1, 0x8, 0x80, 0x10000
_RTA_DST, _RTA_OIF, _RTA_GATEWAY, _RTA_TABLE, _RTA_VIA = 1, 4, 5, 15, 18
_RTA_PRIORITY, _RTA_EXPIRES = 6, 23
_TYPE_UNICAST = 1
_UNUSED_METRIC = 0xFFFFFF63

FOREVER = 0xFFFFFFFF
"""The kernel's value for an unlimited lifetime."""
MARK = 0x63
"""IFA_PROTO value of the addresses that clusterd adds; `ip -d address` shows it as
`proto 0x63`. Kernels before 5.18 ignore the attribute."""
TABLE_MAIN = 254
"""The routing table of interfaces outside any VRF."""
EVENTS_IPV6_ADDRESS = 1 << 8
"""Multicast group for IPv6 addresses that are added, removed or finish DAD."""


class Link:
    """A network interface; `names` is its name followed by its alternative names.

    `master` is the index of its bridge, bond or VRF. `table` is its routing table if it
    is a VRF itself. Both are 0 otherwise.
    """

    def __init__(
        self,
        index: int,
        names: tuple[str, ...],
        mac: bytes,
        flags: int,
        master: int = 0,
        table: int = 0,
    ) -> None:
        self.index = index
        self.names = names
        self.mac = mac
        self.flags = flags
        self.master = master
        self.table = table

    @property
    def name(self) -> str:
        """The primary name, of at most 15 characters."""
        return self.names[0]

    @property
    def is_operational(self) -> bool:
        """Whether the interface is up and has a carrier.

        IFF_RUNNING is not used because it lags the carrier by up to a second.
        """
        return self.flags & (_IFF_UP | _IFF_LOWER_UP) == _IFF_UP | _IFF_LOWER_UP

    @property
    def is_loopback(self) -> bool:
        """Whether this is `lo`."""
        return bool(self.flags & _IFF_LOOPBACK)

    @property
    def has_neighbours(self) -> bool:
        """Whether this is an Ethernet interface that uses ARP."""
        return not self.flags & (_IFF_LOOPBACK | _IFF_NOARP) and len(self.mac) == 6


class InterfaceAddress:
    """An address as the kernel encodes it; `ip` is packed (4 or 16 bytes).

    `valid` is its lifetime in seconds and `mark` its IFA_PROTO. With `preferred` off it
    is not chosen as a source address.
    """

    def __init__(
        self,
        ip: bytes,
        prefix: int,
        index: int,
        flags: int,
        *,
        label: str = "",
        scope: int = 0,
        metric: int = 0,
        preferred: bool = True,
        valid: int = FOREVER,
        mark: int = MARK,
    ) -> None:
        self.ip = ip
        self.prefix = prefix
        self.index = index
        self.flags = flags
        self.label = label
        self.scope = scope
        self.metric = metric
        self.preferred = preferred
        self.valid = valid
        self.mark = mark

    def covers(self, ip: bytes) -> bool:
        """Whether `ip` lies in this address's subnet."""
        return Route(self.ip, self.prefix, self.index).covers(ip)


class Route:
    """A route through the interface `index`; prefix 0 is the default route.

    `gateway` is empty for a directly connected network.
    """

    def __init__(
        self, network: bytes, prefix: int, index: int, *, gateway: bytes = b""
    ) -> None:
        self.network = network
        self.prefix = prefix
        self.index = index
        self.gateway = gateway

    @property
    def is_direct(self) -> bool:
        """Whether the network is directly connected."""
        return not self.gateway

    def covers(self, ip: bytes) -> bool:
        """Whether `ip` lies in this network."""
        shift = len(ip) * 8 - self.prefix
        mine = int.from_bytes(self.network.ljust(len(ip), b"\0"), "big")
        return mine >> shift == int.from_bytes(ip, "big") >> shift


class RouteSocket:
    """Reads interfaces and routes, and adds and removes addresses. Raises OSError.

    `events` is a bit mask of multicast groups to subscribe to; see `fileno`.
    """

    def __init__(self, *, events: int = 0) -> None:
        self._requests = NetlinkSocket(_socket.NETLINK_ROUTE)
        # A socket of their own keeps events out of the responses to dumps.
        self._events = (
            NetlinkSocket(_socket.NETLINK_ROUTE, groups=events)
            if events
            else self._requests
        )

    def close(self) -> None:
        """Close the sockets."""
        self._requests.close()
        self._events.close()

    def fileno(self) -> int:
        """Return the descriptor that becomes readable when an event arrives."""
        return self._events.fileno()

    def drain(self) -> None:
        """Discard pending events."""
        try:
            for _ in self._events.received():
                continue
        except OSError:  # The buffer overflowed; callers read the state again anyway.
            return

    def links(self) -> "list[Link]":
        """Return all interfaces."""
        return [_link(body) for body in self._requests.dump(_RTM_GETLINK, bytes(16))]

    def link(self, name: str) -> Link | None:
        """Return the interface with this name or alternative name."""
        return next((link for link in self.links() if name in link.names), None)

    def addresses(self, family: int) -> list[InterfaceAddress]:
        """Return all addresses of a family on all interfaces."""
        return dump_addresses(self._requests, family)

    def find(self, ip: bytes) -> list[InterfaceAddress]:
        """Return this address on every interface that has it."""
        found = dump_addresses(self._requests, family_of(ip), containing=ip)
        return [each for each in found if each.ip == ip]

    def routes(self, family: int, table: int = TABLE_MAIN) -> list[Route]:
        """Return the unicast routes of a table that have one output interface."""
        return [route for found, route in self._all_routes(family) if found == table]

    def add(self, address: InterfaceAddress) -> None:
        """Add an address; raise FileExistsError if the interface already has it."""
        body = encode_new_address(address)
        if len(address.ip) == 4 and address.prefix < 31:
            body += attribute(_IFA_BROADCAST, _broadcast(address))
        self._request(RTM_NEWADDR, NLM_F_CREATE | NLM_F_EXCL, body)

    def delete(self, address: InterfaceAddress) -> None:
        """Remove the address with exactly this prefix, unless it is already gone."""
        try:
            self._request(RTM_DELADDR, 0, encode_address(address))
        except OSError as error:
            if error.errno not in (errno.EADDRNOTAVAIL, errno.ENODEV):
                raise

    def cancel_resolution(self, ip: bytes, link: Link) -> None:
        """End a pending ARP or NDP resolution of `ip` without failing its senders.

        Deleting the entry would report "no route to host" to them. It is therefore
        first resolved to the link's own MAC address, which discards the queued packets.
        """
        family, target = family_of(ip), attribute(_NDA_DST, ip)
        everything = _NDMSG.pack(family, 0, 0)
        entries = self._requests.dump(_RTM_GETNEIGH, everything, containing=target)
        if (family, link.index, _NUD_INCOMPLETE) in map(_NDMSG.unpack_from, entries):
            if family == _socket.AF_INET6:
                self._invalidate_cached_routes(ip, link)
            entry = _NDMSG.pack(family, link.index, _NUD_STALE) + target
            resolved = entry + attribute(_NDA_LLADDR, link.mac)
            self._request(_RTM_NEWNEIGH, NLM_F_REPLACE, resolved)
            self._request(_RTM_DELNEIGH, 0, entry)

    def _invalidate_cached_routes(self, ip: bytes, link: Link) -> None:
        """Make sockets look up their route to a new local IPv6 address again.

        The kernel does that only after DAD. Otherwise a socket keeps its route until
        that route's table changes, so a host route is added there and deleted.
        """
        tables = {
            table
            for table, each in self._all_routes(_socket.AF_INET6)
            if each.index == link.index and each.is_direct and each.covers(ip)
        }
        header = (_socket.AF_INET6, 128, 0, 0, 0, MARK, 0, _TYPE_UNICAST, 0)
        route = _RTMSG.pack(*header) + attribute(_RTA_DST, ip)
        route += attribute(_RTA_OIF, struct.pack("=I", link.index))
        route += attribute(_RTA_PRIORITY, struct.pack("=I", _UNUSED_METRIC))
        expiry = attribute(_RTA_EXPIRES, struct.pack("=I", 5))  # In case of a SIGKILL.
        for table in tables:
            in_table = route + attribute(_RTA_TABLE, struct.pack("=I", table))
            self._request(_RTM_NEWROUTE, NLM_F_CREATE, in_table + expiry)
            self._request(_RTM_DELROUTE, 0, in_table)

    def _all_routes(self, family: int) -> list[tuple[int, Route]]:
        """Return the routes of all tables, each after the number of its table."""
        bodies = self._requests.dump(_RTM_GETROUTE, bytes([family]) + bytes(11))
        return [found for body in bodies if (found := _route(body))]

    def _request(self, kind: int, flags: int, body: bytes) -> None:
        try:
            self._requests.request(kind, flags, body)
        except NetlinkError as error:
            # OSError selects the subclass, such as PermissionError, from which the
            # SDK derives the agent's exit code.
            raise OSError(error.errno, error.strerror) from None


def dump_addresses(
    netlink: NetlinkSocket, family: int, *, containing: bytes = b""
) -> list[InterfaceAddress]:
    """Return the IP addresses whose messages contain the given bytes."""
    request = _IFADDRMSG.pack(family, 0, 0, 0, 0)
    return [
        decode_address(body)
        for body in netlink.dump(RTM_GETADDR, request, containing=containing)
        if body[0] in (_socket.AF_INET, _socket.AF_INET6)
    ]


def encode_address(address: InterfaceAddress) -> bytes:
    """Return the message body that identifies an address, as RTM_DELADDR needs it."""
    family = family_of(address.ip)
    return (
        _IFADDRMSG.pack(family, address.prefix, 0, address.scope, address.index)
        + attribute(_IFA_LOCAL, address.ip)
        + attribute(_IFA_ADDRESS, address.ip)
    )


def encode_new_address(address: InterfaceAddress) -> bytes:
    """Return the body of an RTM_NEWADDR request."""
    preferred = address.valid if address.preferred else 0
    body = (
        encode_address(address)
        + attribute(_IFA_CACHEINFO, _CACHEINFO.pack(preferred, address.valid, 0, 0))
        + attribute(_IFA_PROTO, bytes([address.mark]))
        + attribute(_IFA_FLAGS, struct.pack("=I", address.flags))
    )
    if address.metric:
        body += attribute(_IFA_RT_PRIORITY, struct.pack("=I", address.metric))
    if address.label and len(address.ip) == 4:
        body += attribute(_IFA_LABEL, address.label.encode() + b"\0")
    return body


def decode_address(body: bytes) -> InterfaceAddress:
    """Parse the body of an RTM_NEWADDR or RTM_DELADDR message."""
    _, prefix, flags, scope, index = _IFADDRMSG.unpack_from(body)
    attributes = parse_attributes(body[_IFADDRMSG.size :])
    ip = attributes.get(_IFA_LOCAL) or attributes.get(_IFA_ADDRESS, b"")
    if _IFA_FLAGS in attributes:
        (flags,) = struct.unpack("=I", attributes[_IFA_FLAGS])
    (metric,) = struct.unpack("=I", attributes.get(_IFA_RT_PRIORITY, bytes(4)))
    lifetimes = attributes.get(_IFA_CACHEINFO)
    return InterfaceAddress(
        ip,
        prefix,
        index,
        flags,
        label=attributes.get(_IFA_LABEL, b"").rstrip(b"\0").decode(errors="replace"),
        scope=scope if len(ip) == 4 else 0,
        metric=metric,
        preferred=not flags & IFA_DEPRECATED,
        valid=_CACHEINFO.unpack(lifetimes)[1] if lifetimes else FOREVER,
        mark=attributes.get(_IFA_PROTO, b"\0")[0],
    )


def best_routes(routes: list[Route], ip: bytes) -> list[Route]:
    """Return the routes that match `ip` best; several if there is a tie.

    A directly connected network wins over a gateway route, then the longest prefix.
    """
    covering = [route for route in routes if route.covers(ip)]
    ranks = {(route.is_direct, route.prefix) for route in covering}
    best = max(ranks, default=None)
    return [route for route in covering if (route.is_direct, route.prefix) == best]


def family_of(ip: bytes) -> int:
    """Return the address family of an address in network byte order."""
    return _socket.AF_INET if len(ip) == 4 else _socket.AF_INET6


def is_link_local(ip: bytes) -> bool:
    """Return whether an address is in fe80::/10, and so belongs to one interface.

    IPv4's 169.254.0.0/16 does not: Linux answers for it on every interface.
    """
    return len(ip) == 16 and ip[0] == 0xFE and ip[1] & 0xC0 == 0x80


def parse_ip(text: str) -> bytes:
    """Pack an IPv4 or IPv6 address; raise ValueError if it is invalid."""
    family = _socket.AF_INET6 if ":" in text else _socket.AF_INET
    try:
        return _socket.inet_pton(family, text)
    except OSError:
        raise ValueError("must be an IPv4 or IPv6 address") from None


def format_ip(ip: bytes) -> str:
    """Format a packed address in its canonical form."""
    return _socket.inet_ntop(family_of(ip), ip)


def _link(body: bytes) -> Link:
    _, _, index, flags, _ = struct.unpack_from("=BxHiII", body)
    attributes = parse_attributes(body[16:])
    others = iter_attributes(attributes.get(_IFLA_PROP_LIST, b""))
    names = [attributes.get(_IFLA_IFNAME, b""), *(name for _, name in others)]
    (master,) = struct.unpack("=I", attributes.get(_IFLA_MASTER, b"\0\0\0\0"))
    table = _vrf_table(attributes.get(_IFLA_LINKINFO, b""))
    return Link(
        index,
        tuple(name.rstrip(b"\0").decode() for name in names),
        attributes.get(_IFLA_ADDRESS, b""),
        flags,
        master,
        table,
    )


def _vrf_table(data: bytes) -> int:
    """Return the table of a VRF's routes; 0 for links of another kind."""
    about = parse_attributes(data)
    if about.get(_INFO_KIND, b"").rstrip(b"\0") != b"vrf":
        return 0
    (table,) = struct.unpack("=I", parse_attributes(about[_INFO_DATA])[_VRF_TABLE])
    return int(table)


def _route(body: bytes) -> tuple[int, Route] | None:
    _, prefix, _, _, table, _, _, kind, _ = _RTMSG.unpack_from(body)
    attributes = parse_attributes(body[12:])
    if _RTA_TABLE in attributes:
        (table,) = struct.unpack("=I", attributes[_RTA_TABLE])
    if kind != _TYPE_UNICAST or _RTA_OIF not in attributes:
        return None
    (index,) = struct.unpack("=I", attributes[_RTA_OIF])
    # RTA_VIA, an IPv6 next hop for IPv4, starts with two bytes of address family.
    gateway = attributes.get(_RTA_GATEWAY) or attributes.get(_RTA_VIA, b"")[2:]
    return table, Route(attributes.get(_RTA_DST, b""), prefix, index, gateway=gateway)


def _broadcast(address: InterfaceAddress) -> bytes:
    hosts = (1 << (32 - address.prefix)) - 1
    return (int.from_bytes(address.ip, "big") | hosts).to_bytes(4, "big")
