"""The nftables filter that drops a virtual IP's packets once the node's lease expires.

There are three tables named `clusterd` (families ip, ip6, arp), each with two sets.
`guarded` lists the addresses under the lease; `leased` lists those whose lease is
valid, with a timeout in milliseconds. Packets of an address that is guarded and not
leased are dropped, so the kernel silences it on time whatever happens to the guard.

A link-local address belongs to one interface. Table ip6 has a second pair of sets for
those, `guarded_links` and `leased_links`, whose elements include the interface's name.

Packets to the address are dropped in prerouting, before conntrack and NAT; packets from
it in postrouting, after NAT. That includes IPv6 neighbour advertisements, whose source
is the advertised address. ARP requests for it and ARP packets that claim it are dropped
too. This machine can still reach the address as a client once it has moved.

After the lease, a stop may still need an address. Tables ip and ip6 list such an
address in a third set, `stopping`, which lets its packets pass on the loopback device.

An IPv6 socket can go on sending from an address that has been removed. The table
`clusterd_released` lists such addresses without a timeout. Its rule drops only what
this host sends itself while it does not have the address, so an entry harms neither
forwarding nor whoever adds the address later. It is a table of its own because it needs
the kernel's `fib` expression, which the lease must not depend on.

Administrators save `nft list ruleset` and load it later. So the rules use only matches
that every version of `nft` prints in a form it can read back, `guarded` elements expire
too, and each renewal replaces the whole contents of the sets.

Sources: linux/netfilter/nf_tables.h, nfnetlink.h; RFC 826; RFC 4861.
"""

import errno
import struct
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, replace

from clusterd.netlink import nft_messages as nft
from clusterd.netlink.addresses import packed, split_key
from clusterd.netlink.messages import NetlinkSocket, attribute

TABLE = "clusterd"
SHORTEST = 0.002
"""Shortest timeout in seconds that is sent; zero would mean no timeout."""
GUARDED_AFTER_LEASE = 5.0
"""Seconds for which an address stays guarded after its lease. Its lifetime has removed
it within 4.5 s: 1 s from rounding up, 2 s with many addresses, 0.5 s if a stop may need
it, and 1 s of kernel delay."""

_ELEMENTS_PER_MESSAGE = 1000
"""The list of elements is one attribute, and an attribute holds less than 64 KiB."""

# How `nft list` shows the elements. A concatenation has six bits for each type.
_TYPE_IPV4_ADDR, _TYPE_IPV6_ADDR, _TYPE_IFNAME = 7, 8, 41
_IFNAMSIZ = 16
_SETS = ("guarded", "leased")
_STOPPING = "stopping"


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
    """The family, key type, chains and matches of one pair of sets."""

    family: int
    key_type: int
    key_bytes: int
    hooks: tuple[_Hook, ...]
    matches: tuple[_Match, ...]
    has_interface: bool = False
    """A key ends with the name of an interface."""

    def set_name(self, name: str) -> str:
        """Return this layout's name for the set `guarded` or `leased`."""
        return f"{name}_links" if self.has_interface else name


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
_LINK_LOCAL = replace(
    _IPV6,
    key_type=_TYPE_IPV6_ADDR << 6 | _TYPE_IFNAME,
    key_bytes=16 + _IFNAMSIZ,
    has_interface=True,
)
_OUTPUT = _Hook(chain="output", number=3, priority=_FIRST)
_LAYOUTS = (_IPV4, _ARP, _IPV6, _LINK_LOCAL)
_WITH_LOOPBACK = (_IPV4, _IPV6)
_FAMILIES = tuple(dict.fromkeys(each.family for each in _LAYOUTS))


class LeaseFilter:
    """The tables of this network namespace. Every call is one atomic batch.

    `ips` have a lifetime in the kernel. `pinned` addresses may have none, because an
    agent adds them, so they stay guarded until they are withdrawn. `seconds` is the
    remaining lease; with zero or less the addresses are guarded and silent.

    An address is given as its `address_key`.
    """

    def __init__(self, *, table: str = TABLE) -> None:
        self._table = table
        self._released = f"{table}_released"
        self._netlink = NetlinkSocket(nft.NETLINK_NETFILTER)
        self._flushes = [
            nft.request(
                layout.family,
                nft.DELSETELEM,
                nft.text(1, table),
                nft.text(2, layout.set_name(name)),
            )
            for layout in _LAYOUTS
            for name in _SETS
        ]

    def close(self) -> None:
        """Close the socket; the tables stay."""
        self._netlink.close()

    def probe(self) -> None:
        """Raise NetlinkError unless the kernel supports all the features used here."""
        trial = f"{self._table}_probe"
        nft.commit(self._netlink, [*_build(trial), *_tables(trial, nft.DELTABLE)])
        with suppress(OSError):  # Loads the module now, and not at the end of a lease.
            removal = nft.table_request(_IPV6.family, trial, nft.DELTABLE)
            nft.commit(self._netlink, [*_build_released(trial), removal])

    def install(
        self, ips: Collection[str], seconds: float, pinned: Collection[str] = ()
    ) -> None:
        """Rebuild the tables with exactly these addresses, without a gap."""
        requests = [
            *_tables(self._table, nft.NEWTABLE),
            *_tables(self._table, nft.DELTABLE),
            *_build(self._table),
        ]
        nft.commit(self._netlink, [*requests, *self._additions(ips, seconds, pinned)])

    def renew(
        self, ips: Collection[str], seconds: float, pinned: Collection[str] = ()
    ) -> bool:
        """Replace the contents of the sets; False if the tables must be installed."""
        return self._update([*self._flushes, *self._additions(ips, seconds, pinned)])

    def admit(
        self, ips: Collection[str], seconds: float, pinned: Collection[str] = ()
    ) -> bool:
        """Add or update these addresses; False if the tables must be installed."""
        # Before Linux 6.11 only a new element can be given a timeout.
        removals = self._removals([*ips, *pinned])
        return self._update([*removals, *self._additions(ips, seconds, pinned)])

    def cut_off(
        self,
        ips: Collection[str],
        pinned: Collection[str],
        kept: Collection[str],
        seconds: float,
    ) -> bool:
        """Drop the packets of all these addresses; False if the tables are gone.

        For `seconds`, `kept` addresses stay up and this host can still reach them. They
        must not be link-local, nor in `ips`.
        """
        keys, timeout = _keys(kept), seconds + GUARDED_AFTER_LEASE
        names = nft.text(1, self._table) + nft.text(2, _STOPPING)
        return self._update(
            [
                *self._flushes,
                *(nft.request(e.family, nft.DELSETELEM, names) for e in _WITH_LOOPBACK),
                *self._additions(ips, 0.0, pinned),
                *self._elements(nft.NEWSETELEM, "guarded", keys, timeout),
                *self._elements(nft.NEWSETELEM, _STOPPING, keys, timeout),
            ]
        )

    def withdraw(self, ips: Collection[str]) -> None:
        """Take these addresses out of the filter; unknown ones are ignored."""
        self._update(list(self._removals(ips)))

    def silence(self, ips: Collection[str]) -> None:
        """Drop what this host sends from these IPv6 addresses while it lacks them."""
        additions = list(self._released_elements(nft.NEWSETELEM, ips))
        if not self._update(additions):
            nft.commit(self._netlink, [*_build_released(self._released), *additions])

    def unsilence(self, ip: str) -> None:
        """Undo `silence`; an unknown address is ignored."""
        kinds = (nft.NEWSETELEM, nft.DELSETELEM)
        self._update([e for k in kinds for e in self._released_elements(k, [ip])])

    def _released_elements(
        self, kind: int, ips: Collection[str]
    ) -> "Iterator[nft.Request]":
        names = nft.text(1, self._released) + nft.text(2, "released")
        elements = [nft.nested(1, nft.nested(1, attribute(1, packed(e)))) for e in ips]
        for start in range(0, len(elements), _ELEMENTS_PER_MESSAGE):
            part = b"".join(elements[start : start + _ELEMENTS_PER_MESSAGE])
            yield nft.request(_IPV6.family, kind, names, nft.nested(3, part))

    def _additions(
        self, ips: Collection[str], seconds: float, pinned: Collection[str]
    ) -> "Iterator[nft.Request]":
        timed, untimed = _keys(ips), _keys(pinned)
        if seconds >= SHORTEST:
            yield from self._elements(
                nft.NEWSETELEM, "leased", timed + untimed, seconds
            )
        guarded_for = max(seconds, 0.0) + GUARDED_AFTER_LEASE
        yield from self._elements(nft.NEWSETELEM, "guarded", timed, guarded_for)
        yield from self._elements(nft.NEWSETELEM, "guarded", untimed, None)

    def _removals(self, ips: Collection[str]) -> "Iterator[nft.Request]":
        keys = _keys(ips)
        for name in ("leased", "guarded"):
            # Deleting a missing element fails the batch, so add it first.
            yield from self._elements(nft.NEWSETELEM, name, keys, None)
            yield from self._elements(nft.DELSETELEM, name, keys, None)

    def _elements(
        self, kind: int, name: str, keys: list[bytes], seconds: float | None
    ) -> "Iterator[nft.Request]":
        """Yield requests for the set `name` in every table that the keys belong in."""
        timeout = b""
        if seconds is not None:
            timeout = attribute(4, struct.pack(">Q", int(seconds * 1000)))
        for layout in _WITH_LOOPBACK if name == _STOPPING else _LAYOUTS:
            if all(len(key) != layout.key_bytes for key in keys):
                continue
            # The framing is the same for every key of one size.
            blank = nft.nested(
                1, timeout + nft.nested(1, attribute(1, bytes(layout.key_bytes)))
            )
            head = blank[: -layout.key_bytes]
            fitting = [head + key for key in keys if len(key) == layout.key_bytes]
            for start in range(0, len(fitting), _ELEMENTS_PER_MESSAGE):
                elements = b"".join(fitting[start : start + _ELEMENTS_PER_MESSAGE])
                names = nft.text(1, self._table) + nft.text(2, layout.set_name(name))
                yield nft.request(layout.family, kind, names, nft.nested(3, elements))

    def _update(self, requests: "list[nft.Request]") -> bool:
        try:
            nft.commit(self._netlink, requests)
        except OSError as error:
            # The tables were flushed, or replaced by ones with other sets.
            if error.errno in {errno.ENOENT, errno.EINVAL}:
                return False
            raise
        return True


def _keys(ips: Iterable[str]) -> list[bytes]:
    return [_key(*split_key(each)) for each in dict.fromkeys(ips)]


def _key(ip: str, nic: str) -> bytes:
    if not nic:
        return packed(ip)
    return packed(ip) + nic.encode()[: _IFNAMSIZ - 1].ljust(_IFNAMSIZ, b"\0")


def _tables(table: str, kind: int) -> list[nft.Request]:
    return [nft.table_request(family, table, kind) for family in _FAMILIES]


def _build(table: str) -> list[nft.Request]:
    """Return the requests that create the complete tables."""
    requests = _tables(table, nft.NEWTABLE)
    for family, hooks in {each.family: each.hooks for each in _LAYOUTS}.items():
        requests += [
            nft.chain_request(family, table, each.chain, each.number, each.priority)
            for each in hooks
        ]
    for layout in _WITH_LOOPBACK:
        key = layout.key_type, layout.key_bytes
        requests.append(nft.set_request(layout.family, table, _STOPPING, *key))
        requests += [_exemption_request(layout, table, e) for e in layout.matches]
    for layout in _LAYOUTS:
        requests += [
            nft.set_request(
                layout.family, table, name, layout.key_type, layout.key_bytes
            )
            for name in map(layout.set_name, _SETS)
        ]
        requests += [_rule_request(layout, table, each) for each in layout.matches]
    return requests


def _build_released(table: str) -> list[nft.Request]:
    """Return the requests that replace the table of released addresses."""
    family, hook = _IPV6.family, _OUTPUT
    conditions = [
        nft.load(nft.NETWORK_HEADER, 8, _IPV6.key_bytes),
        nft.lookup("released"),
        nft.source_is_not_local(),
    ]
    kinds = (nft.NEWTABLE, nft.DELTABLE, nft.NEWTABLE)
    return [
        *(nft.table_request(family, table, each) for each in kinds),
        nft.chain_request(family, table, hook.chain, hook.number, hook.priority),
        nft.set_request(family, table, "released", _IPV6.key_type, _IPV6.key_bytes),
        nft.drop_rule_request(family, table, hook.chain, conditions),
    ]


def _exemption_request(layout: _Layout, table: str, match: _Match) -> nft.Request:
    conditions = [
        nft.is_loopback(is_incoming=match.chain == "before"),
        nft.load(nft.NETWORK_HEADER, match.offset, layout.key_bytes),
        nft.lookup(_STOPPING),
    ]
    return nft.accept_rule_request(layout.family, table, match.chain, conditions)


def _rule_request(layout: _Layout, table: str, match: _Match) -> nft.Request:
    address_bytes = layout.key_bytes - _IFNAMSIZ * layout.has_interface
    conditions = [nft.load(nft.NETWORK_HEADER, match.offset, address_bytes)]
    if layout.has_interface:
        conditions.append(nft.append_interface(is_incoming=match.chain == "before"))
    conditions += [
        nft.lookup(layout.set_name("guarded")),
        nft.lookup(layout.set_name("leased"), invert=True),
    ]
    return nft.drop_rule_request(layout.family, table, match.chain, conditions)
