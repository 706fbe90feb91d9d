"""The nftables filter that passes an address's packets only while it is leased.

There are three tables named `clusterd` (families ip, ip6, arp), each with two sets.
`guarded` lists the addresses under the lease; `leased` lists those whose lease is
valid, with a timeout in milliseconds. Packets of an address that is guarded and not
leased are dropped, so the kernel silences it on time whatever happens to the guard.

Packets to the address are dropped in prerouting, before conntrack and NAT; packets from
it in postrouting, after NAT. That includes IPv6 neighbour advertisements, whose source
is the advertised address. ARP requests for it and ARP packets that claim it are dropped
too. This machine can still reach the address as a client once it has moved.

Administrators save `nft list ruleset` and load it later. So the rules use only matches
that every version of `nft` prints in a form it can read back, `guarded` elements expire
too, and each renewal replaces the whole contents of the sets.

Sources: linux/netfilter/nf_tables.h, nfnetlink.h; RFC 826; RFC 4861.
"""

import errno
import socket
import struct
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass

from clusterd.netlink.addresses import packed
from clusterd.netlink.messages import (
    NLM_F_ACK,
    NLM_F_APPEND,
    NLM_F_CREATE,
    NLM_F_REQUEST,
    NetlinkSocket,
    attribute,
    frame,
)

TABLE = "clusterd"
SHORTEST = 0.002
"""Shortest timeout in seconds that is sent; zero would mean no timeout."""
GUARDED_AFTER_LEASE = 5.0
"""Seconds for which an address stays guarded after its lease. Its lifetime has removed
it within 4 s: 1 s from rounding up, 2 s with many addresses, 1 s of kernel delay."""

_ELEMENTS_PER_MESSAGE = 1000
"""The list of elements is one attribute, and an attribute holds less than 64 KiB."""

_NETLINK_NETFILTER = 12
_SUBSYSTEM = 10 << 8
_BATCH_BEGIN, _BATCH_END = 0x10, 0x11
_NEWTABLE, _DELTABLE, _NEWCHAIN, _NEWRULE, _NEWSET = 0, 2, 3, 6, 9
_NEWSETELEM, _DELSETELEM = 12, 14
_NESTED = 0x8000
_SET_HAS_TIMEOUT = 0x10
_TYPE_IPV4_ADDR, _TYPE_IPV6_ADDR = 7, 8  # How `nft list` shows the elements.
_NETWORK_HEADER = 1
_REGISTER, _VERDICT_REGISTER = 1, 0


@dataclass(frozen=True, slots=True, kw_only=True)
class _Match:
    """The offset in the network header at which a chain looks for an address."""

    chain: str
    offset: int


@dataclass(frozen=True, slots=True, kw_only=True)
class _Hook:
    chain: str
    number: int
    priority: int


@dataclass(frozen=True, slots=True, kw_only=True)
class _Layout:
    """The family, key type, chains and matches of one of the three tables."""

    family: int
    key_type: int
    key_bytes: int
    hooks: tuple[_Hook, ...]
    matches: tuple[_Match, ...]


_FIRST, _LAST = -300, 300  # Before conntrack (-200) and NAT; after NAT (100).
_ROUTED = (
    _Hook(chain="before", number=0, priority=_FIRST),
    _Hook(chain="after", number=4, priority=_LAST),
)
_IPV4 = _Layout(
    family=2,
    key_type=_TYPE_IPV4_ADDR,
    key_bytes=4,
    hooks=_ROUTED,
    matches=(_Match(chain="before", offset=16), _Match(chain="after", offset=12)),
)
_ARP = _Layout(
    family=3,
    key_type=_TYPE_IPV4_ADDR,
    key_bytes=4,
    hooks=(
        _Hook(chain="before", number=0, priority=0),
        _Hook(chain="after", number=1, priority=0),
    ),
    # Incoming: the target address; outgoing: the sender address (Ethernet, IPv4).
    matches=(_Match(chain="before", offset=24), _Match(chain="after", offset=14)),
)
_IPV6 = _Layout(
    family=10,
    key_type=_TYPE_IPV6_ADDR,
    key_bytes=16,
    hooks=_ROUTED,
    matches=(_Match(chain="before", offset=24), _Match(chain="after", offset=8)),
)
_LAYOUTS = (_IPV4, _ARP, _IPV6)


class LeaseFilter:
    """The tables of this network namespace. Every call is one atomic batch.

    `ips` have a lifetime in the kernel. `pinned` addresses may have none, because an
    agent adds them, so they stay guarded until they are withdrawn. `seconds` is the
    remaining lease; with zero or less the addresses are guarded and silent.
    """

    def __init__(self, *, table: str = TABLE) -> None:
        self._table = table
        self._netlink = NetlinkSocket(_NETLINK_NETFILTER)

    def close(self) -> None:
        """Close the socket; the tables stay."""
        self._netlink.close()

    def probe(self) -> None:
        """Raise NetlinkError unless the kernel supports all the features used here."""
        trial = f"{self._table}_probe"
        requests: list[_Request] = []
        for layout in _LAYOUTS:
            requests += [
                *_build(layout, trial),
                _table_request(layout, trial, _DELTABLE),
            ]
        self._commit(requests)

    def install(
        self, ips: Collection[str], seconds: float, pinned: Collection[str] = ()
    ) -> None:
        """Rebuild the tables with exactly these addresses, without a gap."""
        requests: list[_Request] = []
        for layout in _LAYOUTS:
            requests += [
                _table_request(layout, self._table, _NEWTABLE),
                _table_request(layout, self._table, _DELTABLE),
                *_build(layout, self._table),
            ]
        self._commit([*requests, *self._additions(ips, seconds, pinned)])

    def renew(
        self, ips: Collection[str], seconds: float, pinned: Collection[str] = ()
    ) -> bool:
        """Replace the contents of the sets; False if the tables must be installed."""
        flushes = [
            _request(layout, _DELSETELEM, _text(1, self._table), _text(2, name))
            for layout in _LAYOUTS
            for name in ("guarded", "leased")
        ]
        return self._update([*flushes, *self._additions(ips, seconds, pinned)])

    def admit(
        self, ips: Collection[str], seconds: float, pinned: Collection[str] = ()
    ) -> bool:
        """Add or update these addresses; False if the tables must be installed."""
        # Before Linux 6.11 only a new element can be given a timeout.
        removals = self._removals([*ips, *pinned])
        return self._update([*removals, *self._additions(ips, seconds, pinned)])

    def withdraw(self, ips: Collection[str]) -> None:
        """Take these addresses out of the filter; unknown ones are ignored."""
        self._update(list(self._removals(ips)))

    def _additions(
        self, ips: Collection[str], seconds: float, pinned: Collection[str]
    ) -> "Iterator[_Request]":
        timed, untimed = _keys(ips), _keys(pinned)
        if seconds >= SHORTEST:
            yield from self._elements(_NEWSETELEM, "leased", timed + untimed, seconds)
        guarded_for = max(seconds, 0.0) + GUARDED_AFTER_LEASE
        yield from self._elements(_NEWSETELEM, "guarded", timed, guarded_for)
        yield from self._elements(_NEWSETELEM, "guarded", untimed, None)

    def _removals(self, ips: Collection[str]) -> "Iterator[_Request]":
        keys = _keys(ips)
        for name in ("leased", "guarded"):
            # Deleting a missing element fails the batch, so add it first.
            yield from self._elements(_NEWSETELEM, name, keys, None)
            yield from self._elements(_DELSETELEM, name, keys, None)

    def _elements(
        self, kind: int, name: str, keys: list[bytes], seconds: float | None
    ) -> "Iterator[_Request]":
        """Yield requests for the set `name` in every table that the keys belong in."""
        timeout = b""
        if seconds is not None:
            timeout = attribute(4, struct.pack(">Q", int(seconds * 1000)))
        for layout in _LAYOUTS:
            # The framing is the same for every key of one size.
            blank = _nested(
                1, timeout + _nested(1, attribute(1, bytes(layout.key_bytes)))
            )
            head = blank[: -layout.key_bytes]
            fitting = [head + key for key in keys if len(key) == layout.key_bytes]
            for start in range(0, len(fitting), _ELEMENTS_PER_MESSAGE):
                elements = b"".join(fitting[start : start + _ELEMENTS_PER_MESSAGE])
                names = _text(1, self._table) + _text(2, name)
                yield _request(layout, kind, names, _nested(3, elements))

    def _update(self, requests: "list[_Request]") -> bool:
        try:
            self._commit(requests)
        except OSError as error:
            # The tables were flushed, or replaced by ones with other sets.
            if error.errno in {errno.ENOENT, errno.EINVAL}:
                return False
            raise
        return True

    def _commit(self, requests: "list[_Request]") -> None:
        if not requests:
            return
        netlink = self._netlink
        frames = [_batch(_BATCH_BEGIN, netlink.next_sequence())]
        for number, request in enumerate(requests, start=1):
            last = NLM_F_ACK if number == len(requests) else 0
            frames.append(
                frame(
                    request.kind,
                    request.flags | NLM_F_REQUEST | last,
                    netlink.next_sequence(),
                    request.body,
                )
            )
        frames.append(_batch(_BATCH_END, netlink.next_sequence()))
        netlink.transact(b"".join(frames))


@dataclass(frozen=True, slots=True)
class _Request:
    kind: int
    flags: int
    body: bytes


def _keys(ips: Iterable[str]) -> list[bytes]:
    return [packed(ip) for ip in dict.fromkeys(ips)]


def _build(layout: _Layout, table: str) -> list[_Request]:
    """Return the requests that create one complete table."""
    return [
        _table_request(layout, table, _NEWTABLE),
        _set_request(layout, table, "guarded"),
        _set_request(layout, table, "leased"),
        *(_chain_request(layout, table, hook) for hook in layout.hooks),
        *(_rule_request(layout, table, match) for match in layout.matches),
    ]


def _request(layout: _Layout, kind: int, *attributes: bytes) -> _Request:
    flags = NLM_F_CREATE if kind in {_NEWTABLE, _NEWCHAIN, _NEWSET} else 0
    if kind in {_NEWRULE, _NEWSETELEM}:
        flags = NLM_F_CREATE | (NLM_F_APPEND if kind == _NEWRULE else 0)
    head = struct.pack("=BBH", layout.family, 0, 0)
    return _Request(_SUBSYSTEM | kind, flags, head + b"".join(attributes))


def _table_request(layout: _Layout, table: str, kind: int) -> _Request:
    return _request(layout, kind, _text(1, table))


def _set_request(layout: _Layout, table: str, name: str) -> _Request:
    return _request(
        layout,
        _NEWSET,
        _text(1, table),
        _text(2, name),
        _number(3, _SET_HAS_TIMEOUT),
        _number(4, layout.key_type),
        _number(5, layout.key_bytes),
        _number(10, 1),  # An id within the batch; required, not used.
    )


def _chain_request(layout: _Layout, table: str, hook: _Hook) -> _Request:
    place = _number(1, hook.number) + attribute(2, struct.pack(">i", hook.priority))
    return _request(
        layout,
        _NEWCHAIN,
        _text(1, table),
        _text(3, hook.chain),
        _nested(4, place),
        _text(7, "filter"),
    )


def _rule_request(layout: _Layout, table: str, match: _Match) -> _Request:
    expressions = [
        _load(_NETWORK_HEADER, match.offset, layout.key_bytes),
        _expression("lookup", _text(1, "guarded"), _number(2, _REGISTER)),
        _expression("lookup", _text(1, "leased"), _number(2, _REGISTER), _number(5, 1)),
        _expression("counter"),
        _expression(
            "immediate",
            _number(1, _VERDICT_REGISTER),
            _nested(2, _nested(2, _number(1, 0))),
        ),
    ]
    return _request(
        layout,
        _NEWRULE,
        _text(1, table),
        _text(2, match.chain),
        _nested(4, b"".join(expressions)),
    )


def _load(header: int, offset: int, length: int) -> bytes:
    return _expression(
        "payload",
        _number(1, _REGISTER),
        _number(2, header),
        _number(3, offset),
        _number(4, length),
    )


def _expression(name: str, *attributes: bytes) -> bytes:
    return _nested(1, _text(1, name) + _nested(2, b"".join(attributes)))


def _batch(kind: int, sequence: int) -> bytes:
    head = struct.pack("=BBH", 0, 0, socket.htons(_SUBSYSTEM >> 8))
    return frame(kind, NLM_F_REQUEST, sequence, head)


def _nested(kind: int, content: bytes) -> bytes:
    return attribute(kind | _NESTED, content)


def _number(kind: int, value: int) -> bytes:
    return attribute(kind, struct.pack(">I", value))


def _text(kind: int, value: str) -> bytes:
    return attribute(kind, value.encode() + b"\0")
