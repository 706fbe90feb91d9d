"""Add, renew, find and remove IP addresses that have a lifetime in the kernel.

The guard, the daemon and the runner use this module. It represents an address as an
immutable value with text fields, on top of the encoding in `clusterd.netlink.route`.
"""

import errno
import socket
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from clusterd.netlink.messages import (
    NLM_F_CREATE,
    NLM_F_EXCL,
    NLM_F_REPLACE,
    NetlinkError,
    NetlinkSocket,
)
from clusterd.netlink.route import (
    FOREVER,
    IFA_NODAD,
    IFA_NOPREFIXROUTE,
    IFA_SECONDARY,
    MARK,
    RTM_DELADDR,
    RTM_NEWADDR,
    InterfaceAddress,
    decode_address,
    dump_addresses,
    encode_address,
    encode_new_address,
    format_ip,
    is_link_local,
)

RTMGRP_ADDRESSES = 0x10 | 0x100
"""The multicast groups for IPv4 and IPv6 address events."""
LOOPBACK = "lo"


@dataclass(frozen=True, slots=True, kw_only=True)
class Address:
    """An IP address on an interface. `label` (IPv4 only) is at most 15 bytes.

    The later fields are options of ip-address(8) and do not affect equality. With
    `preferred` off the address is not chosen as a source.
    """

    ip: str
    prefix: int
    nic: str
    label: str = ""
    scope: int = field(default=0, compare=False)
    metric: int = field(default=0, compare=False)
    preferred: bool = field(default=True, compare=False)
    noprefixroute: bool = field(default=False, compare=False)

    @property
    def family(self) -> socket.AddressFamily:
        """AF_INET or AF_INET6."""
        return family_of(self.ip)

    @property
    def key(self) -> str:
        """What identifies the address on this host; see `address_key`."""
        return address_key(self.ip, self.nic)

    def covers(self, ip: str) -> bool:
        """Return whether `ip` lies in this address's subnet."""
        same_family = family_of(ip) == self.family
        return same_family and subnet(ip, self.prefix) == subnet(self.ip, self.prefix)


@dataclass(frozen=True, slots=True, kw_only=True)
class ConfiguredAddress:
    """A configured address with its remaining seconds (None: permanent).

    `mark` is its IFA_PROTO. `secondary` marks an IPv4 address that is not the first of
    its subnet on the interface.
    """

    address: Address
    valid: int | None
    mark: int
    secondary: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Removal:
    """An event: an address was removed from an interface.

    `port` is the netlink port that requested it, or 0 for the kernel itself.
    """

    ip: str
    port: int


def family_of(ip: str) -> socket.AddressFamily:
    """Return the address family of a numeric address."""
    return socket.AF_INET6 if ":" in ip else socket.AF_INET


def packed(ip: str) -> bytes:
    """Return the 4 or 16 bytes of `ip`; ValueError when it is not an address."""
    try:
        return socket.inet_pton(family_of(ip), ip)
    except OSError:
        raise ValueError(f"`{ip}` is not an IPv4 or IPv6 address") from None


def canonical(ip: str) -> str:
    """Return the canonical form of `ip`; ValueError if it is not an address."""
    return socket.inet_ntop(family_of(ip), packed(ip))


def address_key(ip: str, nic: str) -> str:
    """Return `IP%NIC` for a link-local address on a known interface, otherwise `ip`.

    The same link-local address on two interfaces is two addresses (RFC 4007).
    """
    is_scoped = nic and ip.startswith("fe") and is_link_local(packed(ip))
    return f"{ip}%{nic}" if is_scoped else ip


def split_key(key: str) -> tuple[str, str]:
    """Return the IP address in an `address_key`, and its interface or ""."""
    ip, _, nic = key.partition("%")
    return ip, nic


def interface_name(nic: str) -> str:
    """Return the name of an interface, given that or an alternative name."""
    with suppress(OSError):
        return socket.if_indextoname(socket.if_nametoindex(nic)) if nic else ""
    return nic


def subnet(ip: str, prefix: int) -> bytes:
    """Return the packed network address of `ip/prefix`."""
    raw = packed(ip)
    shift = len(raw) * 8 - prefix
    return (int.from_bytes(raw, "big") >> shift << shift).to_bytes(len(raw), "big")


class AddressManager:
    """Manages the IP addresses of this network namespace."""

    def __init__(self) -> None:
        self._netlink = NetlinkSocket(socket.NETLINK_ROUTE)

    @property
    def port(self) -> int:
        """The netlink port, which identifies our own removals; see `Removal`."""
        return self._netlink.port

    def close(self) -> None:
        """Close the socket."""
        self._netlink.close()

    def put(self, address: Address, *, valid: int) -> None:
        """Add `address` or renew it, with a lifetime of `valid` seconds (>= 1).

        The kernel removes it on expiry, at most 0.25 s late, or 1 s when another
        address changed within the last second. An absent address is created
        again in any case: check the clock after a late call.

        An IPv6 address gets no prefix route: the kernel would apply the lifetime to
        that route, which the host's own addresses share.
        """
        assert valid >= 1, "the kernel refuses a lifetime of zero"
        body = encode_new_address(_to_kernel(address, valid))
        self._netlink.request(RTM_NEWADDR, NLM_F_CREATE | NLM_F_REPLACE, body)

    def restore(self, address: Address) -> None:
        """Add a permanent address of the host; raises OSError if it is there."""
        body = encode_new_address(_to_kernel(address, leased=False))
        self._netlink.request(RTM_NEWADDR, NLM_F_CREATE | NLM_F_EXCL, body)

    def delete(self, address: Address) -> bool:
        """Remove `address`; False when it, or its interface, was not there."""
        try:
            self._netlink.request(RTM_DELADDR, 0, encode_address(_to_kernel(address)))
        except OSError as error:
            if error.errno in {errno.EADDRNOTAVAIL, errno.ENODEV}:
                return False
            raise
        return True

    def all(self) -> list[ConfiguredAddress]:
        """Return every address of every interface; IPv4 primaries come first."""
        return self._dump(socket.AF_UNSPEC, b"")

    def find(self, ip: str) -> list[ConfiguredAddress]:
        """Return this address on every interface that has it."""
        found = self._dump(family_of(ip), packed(ip))
        return [each for each in found if each.address.ip == ip]

    def locate(self, ip: str, nic: str) -> list[ConfiguredAddress]:
        """Return the copies of `ip` that a resource with this `nic` parameter owns.

        Without `nic` that is every copy except one on `lo`, which belongs to the host
        (LVS direct routing) unless a subnet of `lo` contains the address.
        """
        found = self.find(ip)
        if nic:
            nic = interface_name(nic)
            return [each for each in found if each.address.nic == nic]
        elsewhere = [each for each in found if each.address.nic != LOOPBACK]
        if elsewhere or not found:
            return elsewhere
        others = (each.address for each in self.all() if each.address.ip != ip)
        is_local = any(each.nic == LOOPBACK and each.covers(ip) for each in others)
        return found if is_local else []

    def _dump(self, family: int, containing: bytes) -> list[ConfiguredAddress]:
        names: dict[int, str] = {}
        found = dump_addresses(self._netlink, family, containing=containing)
        return [each for raw in found if (each := _from_kernel(raw, names))]


def keep_secondaries(present: ConfiguredAddress) -> None:
    """Make the kernel promote the secondaries of an IPv4 address when it is removed.

    By default it removes them with their primary. Raises OSError.
    """
    address = present.address
    if address.family != socket.AF_INET or address.prefix == 32 or present.secondary:
        return
    setting = Path(f"/proc/sys/net/ipv4/conf/{address.nic}/promote_secondaries")
    if setting.read_text(encoding="ascii").strip() == "0":
        setting.write_text("1", encoding="ascii")


def parse_address(body: bytes) -> tuple[str, int]:
    """Return the IP address and the interface index of an address message."""
    raw = decode_address(body)
    return format_ip(raw.ip), raw.index


def _to_kernel(
    address: Address, valid: int = FOREVER, *, leased: bool = True
) -> InterfaceAddress:
    try:
        index = socket.if_nametoindex(address.nic)
    except OSError:  # Python raises it without an errno.
        reason = f"network interface `{address.nic}` does not exist"
        raise NetlinkError(errno.ENODEV, reason) from None
    flags = IFA_NOPREFIXROUTE if address.noprefixroute else 0
    if address.family == socket.AF_INET6:
        # Duplicate address detection would leave the address unusable for a second
        # or more, and the lease already excludes a second holder.
        flags |= IFA_NODAD | (IFA_NOPREFIXROUTE if leased else 0)
    return InterfaceAddress(
        packed(address.ip),
        address.prefix,
        index,
        flags,
        label=address.label,
        scope=address.scope,
        metric=address.metric,
        preferred=address.preferred,
        valid=valid,
        mark=MARK if leased else 0,
    )


def _from_kernel(
    raw: InterfaceAddress, names: dict[int, str]
) -> ConfiguredAddress | None:
    """Convert a dumped address; `names` caches interface names by index."""
    index = raw.index
    try:
        nic = names.get(index) or names.setdefault(index, socket.if_indextoname(index))
    except OSError:
        return None  # The interface was removed after the dump.
    return ConfiguredAddress(
        address=Address(
            ip=format_ip(raw.ip),
            prefix=raw.prefix,
            nic=nic,
            label=raw.label,
            scope=raw.scope,
            metric=raw.metric,
            preferred=raw.preferred,
            noprefixroute=bool(raw.flags & IFA_NOPREFIXROUTE),
        ),
        valid=None if raw.valid == FOREVER else raw.valid,
        mark=raw.mark,
        secondary=len(raw.ip) == 4 and bool(raw.flags & IFA_SECONDARY),
    )
