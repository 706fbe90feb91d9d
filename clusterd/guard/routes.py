"""Preserve routes that the kernel would delete when a virtual IP is removed.

These are routes whose source (`src`) is the virtual IP, and IPv6 prefix routes.

When an IPv4 address is removed, the kernel deletes the routes of the main table that
name it as their source, and leaves those of other tables with a source that is no
longer local. For IPv6 it usually clears the source itself. `RouteTable` mirrors the
routes that have a source, so that they can be put back without it.

Sources: rtnetlink(7), linux/rtnetlink.h.
"""

import errno
import socket
import struct
from collections.abc import Container, Iterable
from contextlib import suppress

from clusterd.netlink.addresses import Address, address_key, packed, subnet
from clusterd.netlink.messages import (
    NLM_F_APPEND,
    NLM_F_CREATE,
    NLM_F_REPLACE,
    Message,
    NetlinkSocket,
    attribute,
    parse_attributes,
)

RTMGRP_ROUTES = 0x40 | 0x400
RTM_NEWROUTE, RTM_DELROUTE, _RTM_GETROUTE = 24, 25, 26

_RTMSG = struct.Struct("=BBBBBBBBI")
_RTNEXTHOP = struct.Struct("=HBBi")
_RTA_DST, _RTA_SRC, _RTA_OIF, _RTA_GATEWAY, _RTA_PRIORITY = 1, 2, 4, 5, 6
_RTA_PREFSRC, _RTA_MULTIPATH, _RTA_FLOW, _RTA_CACHEINFO, _RTA_TABLE = 7, 9, 11, 12, 15
_RTA_VIA, _RTA_ENCAP_TYPE, _RTA_ENCAP, _RTA_NH_ID = 18, 21, 22, 30
_NEXT_HOP = (_RTA_OIF, _RTA_GATEWAY, _RTA_VIA, _RTA_MULTIPATH)
_NEXT_HOP_OPTIONS = (_RTA_FLOW, _RTA_ENCAP_TYPE, _RTA_ENCAP)
_RTNH_F_ONLINK = 0x4
_RTM_F_CLONED = 0x200
_RTPROT_KERNEL, _RTN_UNICAST, _RT_TABLE_MAIN = 2, 1, 254
_IPV6_PREFIX_METRIC = 256

# linux/if_link.h
IFINFOMSG = struct.Struct("=BxHiII")
_RTM_GETLINK = 18
_IFLA_MASTER, _IFLA_LINKINFO = 10, 18
_IFLA_INFO_KIND, _IFLA_INFO_DATA, _IFLA_VRF_TABLE = 1, 2, 1


def indexed_key(ip: str, index: int) -> str:
    """Return the `address_key` of `ip` on the interface with this index."""
    if ip.startswith("fe"):  # Saves the system call for most addresses.
        with suppress(OSError):
            return address_key(ip, socket.if_indextoname(index))
    return ip


class Route:
    """A route as the kernel reported it; `body` is the netlink payload."""

    __slots__ = ("_attributes", "body")

    def __init__(self, body: bytes) -> None:
        self.body = body
        self._attributes = parse_attributes(body[_RTMSG.size :])

    @property
    def family(self) -> int:
        """AF_INET or AF_INET6."""
        return self.body[0]

    @property
    def scope(self) -> int:
        """0 for a route through a gateway; higher for on-link and local routes."""
        return self.body[6]

    @property
    def source(self) -> str:
        """The preferred source address, or ""."""
        raw = self._attributes.get(_RTA_PREFSRC)
        return socket.inet_ntop(self.family, raw) if raw else ""

    @property
    def source_key(self) -> str:
        """The `address_key` of the source; a link-local one is on the route's link."""
        return indexed_key(self.source, self.interface)

    @property
    def interface(self) -> int:
        """The index of the outgoing interface; 0 with several next hops."""
        return int(struct.unpack("=I", self._attributes.get(_RTA_OIF, bytes(4)))[0])

    @property
    def key(self) -> tuple[bytes | None, ...]:
        """Table, destination and metric: what `ip route replace` matches on."""
        kinds = (_RTA_TABLE, _RTA_DST, _RTA_SRC, _RTA_PRIORITY)
        return (self.body[:4], *map(self._attributes.get, kinds))

    @property
    def is_connected(self) -> bool:
        """Whether this is the kernel's route to the subnet of its source address."""
        if self.body[5] != _RTPROT_KERNEL or not self.source:
            return False
        return self._attributes.get(_RTA_DST) == subnet(self.source, self.body[1])

    def is_subnet_of(self, address: Address) -> bool:
        """Return whether this route leads to the subnet of `address`."""
        network = subnet(address.ip, address.prefix)
        destination = (self._attributes.get(_RTA_DST), self.body[1])
        return destination == (network, address.prefix)

    def request(self, source: str) -> bytes:
        """Return this route as a request, with another source address or none."""
        attributes = dict(self._attributes)
        unwanted = [_RTA_PREFSRC, _RTA_CACHEINFO]
        if _RTA_NH_ID in attributes:  # A dump also expands the nexthop object.
            unwanted += [*_NEXT_HOP, *_NEXT_HOP_OPTIONS]
        for kind in unwanted:
            attributes.pop(kind, None)
        if _RTA_MULTIPATH in attributes:
            attributes[_RTA_MULTIPATH] = _without_state(attributes[_RTA_MULTIPATH])
        if source:
            attributes[_RTA_PREFSRC] = packed(source)
        *head, flags = _RTMSG.unpack_from(self.body)
        framed = (attribute(kind, value) for kind, value in attributes.items())
        return _RTMSG.pack(*head, flags & _RTNH_F_ONLINK) + b"".join(framed)


class RouteTable:
    """A mirror of the routes that name a source address, in all tables."""

    def __init__(self) -> None:
        self._netlink = NetlinkSocket(socket.NETLINK_ROUTE)
        self._routes: dict[tuple[bytes | None, ...], list[Route]] = {}

    def close(self) -> None:
        """Close the socket."""
        self._netlink.close()

    def reload(self) -> None:
        """Replace the mirror with what the kernel has now."""
        routes = [*self._dump(socket.AF_INET), *self._dump(socket.AF_INET6)]
        self._routes = {}
        for route in routes:
            self._routes.setdefault(route.key, []).append(route)

    def apply(self, event: Message) -> set[str]:
        """Apply a route notification; return the sources whose routes changed."""
        if not _is_relevant(event.body):
            return set()
        route = Route(event.body)
        known = self._routes.pop(route.key, [])
        request = route.request(route.source)
        gone = [each for each in known if each.request(each.source) == request]
        if event.flags & NLM_F_REPLACE:
            gone = known[:1]
        known = [each for each in known if each not in gone]
        if event.kind == RTM_NEWROUTE and route.source:
            known.insert(len(known) if event.flags & NLM_F_APPEND else 0, route)
        if known:
            self._routes[route.key] = known
        return {each.source_key for each in (route, *gone)}

    def with_source(self, keys: Container[str]) -> list[Route]:
        """Return the routes that name one of these addresses as their source."""
        every = (route for routes in self._routes.values() for route in routes)
        return [route for route in every if route.source_key in keys]

    def discard(self, routes: Iterable[Route]) -> None:
        """Drop routes from the mirror; the kernel does not report all deletions."""
        for route in routes:
            others = [e for e in self._routes.pop(route.key, []) if e is not route]
            if others:
                self._routes[route.key] = others

    def discard_interface(self, index: int) -> set[str]:
        """Drop the routes of an interface that went down; return their sources."""
        every = (route for routes in self._routes.values() for route in routes)
        gone = [route for route in every if route.interface == index]
        self.discard(gone)
        return {route.source_key for route in gone}

    def replace_source(self, route: Route, source: str) -> None:
        """Give an IPv4 route another source or none, whether or not it still exists.

        The new route is added before the old one is deleted, so there is no gap. It
        goes behind routes with the same key unless the old one is in effect now.
        Raises OSError, for example if the gateway is no longer reachable.
        """
        is_first = self._routes.get(route.key, [])[:1] == [route]
        flags = NLM_F_CREATE if is_first else NLM_F_CREATE | NLM_F_APPEND
        try:
            self._add(route.request(source), flags)
        finally:
            self._delete(route.request(route.source))

    def clear_ipv6_sources(self, keys: Container[str]) -> None:
        """Clear these sources where the kernel has left them in IPv6 routes."""
        for route in self._dump(socket.AF_INET6):
            if route.source_key in keys:
                self._netlink.request(RTM_NEWROUTE, NLM_F_REPLACE, route.request(""))

    def add_prefix_route(self, address: Address) -> None:
        """Add the route that the kernel adds for a permanent IPv6 address.

        If the route exists with an expiry time, the kernel clears that.
        """
        self._add(self._prefix(address), NLM_F_CREATE)

    def delete_prefix_route(self, address: Address) -> None:
        """Undo `add_prefix_route`."""
        self._delete(self._prefix(address))

    def _prefix(self, address: Address) -> bytes:
        index = socket.if_nametoindex(address.nic)
        head = (address.family, address.prefix, 0, 0, 0, _RTPROT_KERNEL, 0)
        metric = address.metric or _IPV6_PREFIX_METRIC
        return (
            _RTMSG.pack(*head, _RTN_UNICAST, 0)
            + attribute(_RTA_TABLE, struct.pack("=I", self._table_of(index)))
            + attribute(_RTA_DST, subnet(address.ip, address.prefix))
            + attribute(_RTA_OIF, struct.pack("=I", index))
            + attribute(_RTA_PRIORITY, struct.pack("=I", metric))
        )

    def _table_of(self, index: int) -> int:
        """Return the table of an interface's prefix routes: its VRF's, or main."""
        link = self._link(index)
        if _IFLA_MASTER in link:
            link = self._link(struct.unpack("=I", link[_IFLA_MASTER])[0])
        about = parse_attributes(link.get(_IFLA_LINKINFO, b""))
        if about.get(_IFLA_INFO_KIND) != b"vrf\0":
            return _RT_TABLE_MAIN
        table = parse_attributes(about[_IFLA_INFO_DATA])[_IFLA_VRF_TABLE]
        return int(struct.unpack("=I", table)[0])

    def _link(self, index: int) -> dict[int, bytes]:
        body = self._netlink.query(_RTM_GETLINK, IFINFOMSG.pack(0, 0, index, 0, 0))
        return parse_attributes(body[IFINFOMSG.size :])

    def _add(self, request: bytes, flags: int) -> None:
        try:
            self._netlink.request(RTM_NEWROUTE, flags, request)
        except OSError as error:
            if error.errno != errno.EEXIST:
                raise

    def _delete(self, request: bytes) -> None:
        try:
            self._netlink.request(RTM_DELROUTE, 0, request)
        except OSError as error:
            if error.errno != errno.ESRCH:
                raise

    def _dump(self, family: int) -> list[Route]:
        request = _RTMSG.pack(family, 0, 0, 0, 0, 0, 0, 0, 0)
        size = 4 if family == socket.AF_INET else 16
        header = attribute(_RTA_PREFSRC, bytes(size))[:4]
        bodies = self._netlink.dump(_RTM_GETROUTE, request, containing=header)
        routes = (Route(body) for body in bodies if _is_relevant(body))
        return [route for route in routes if route.source]


def _is_relevant(body: bytes) -> bool:
    """Exclude cached routes and the kernel's own local and broadcast routes."""
    family, _, _, _, _, protocol, _, kind, flags = _RTMSG.unpack_from(body)
    return (
        family in {socket.AF_INET, socket.AF_INET6}
        and (kind == _RTN_UNICAST or protocol != _RTPROT_KERNEL)
        and not flags & _RTM_F_CLONED
    )


def _without_state(next_hops: bytes) -> bytes:
    """Clear flags such as `linkdown`, which the kernel reports but does not accept."""
    cleaned = bytearray(next_hops)
    start = 0
    while start < len(cleaned):
        cleaned[start + 2] &= _RTNH_F_ONLINK
        start += (_RTNEXTHOP.unpack_from(cleaned, start)[0] + 3) & ~3
    return bytes(cleaned)
