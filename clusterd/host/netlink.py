"""Netlink framing, and IP addresses over rtnetlink.

Written directly on `AF_NETLINK` because pyroute2 costs 250 ms and 25 MB at import
(see docs/decisions/host-netlink.md). `clusterd.host.nft` and `clusterd.guard.routes`
build on the framing.

Sources: rtnetlink(7), netlink(7), linux/if_addr.h.
"""

import errno
import os
import socket
import struct
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

MARK = 0x63
"""Our value of IFA_PROTO (`ip -d address` shows `proto 0x63`): who made it.
Kernels before 5.18 ignore the attribute."""

FOREVER = 0xFFFFFFFF
"""A lifetime without end, as the kernel writes it."""

# Source: manual page netlink, section 7.
NLM_F_REQUEST, NLM_F_ACK, NLM_F_DUMP = 0x1, 0x4, 0x300
NLM_F_REPLACE, NLM_F_EXCL, NLM_F_CREATE, NLM_F_APPEND = 0x100, 0x200, 0x400, 0x800
_NLMSG_ERROR, _NLMSG_DONE = 2, 3
_NLM_F_CAPPED, _NLM_F_ACK_TLVS = 0x100, 0x200
_NLMSGERR_ATTR_MSG = 1
_SOL_NETLINK, _NETLINK_CAP_ACK, _NETLINK_EXT_ACK = 270, 10, 11
_SO_SNDBUFFORCE, _SO_RCVBUFFORCE = 32, 33
_HEADER = struct.Struct("=IHHII")

# linux/rtnetlink.h and linux/if_addr.h
_RTM_NEWADDR, RTM_DELADDR, _RTM_GETADDR = 20, 21, 22
RTMGRP_ADDRESSES = 0x10 | 0x100
_IFADDRMSG = struct.Struct("=BBBBI")
_CACHEINFO = struct.Struct("=IIII")
_IFA_ADDRESS, _IFA_LOCAL, _IFA_LABEL, _IFA_CACHEINFO = 1, 2, 3, 6
_IFA_FLAGS, _IFA_RT_PRIORITY, _IFA_PROTO = 8, 9, 11
_IFA_F_SECONDARY = 0x01
_IFA_F_NODAD, _IFA_F_DEPRECATED, _IFA_F_NOPREFIXROUTE = 0x02, 0x20, 0x200

_RECEIVE_BYTES = 1 << 17
_EVENT_BUFFER_BYTES = 4 << 20
"""Each renewal of an address is an event; the default buffer overflows at hundreds."""

LOOPBACK = "lo"


class NetlinkError(OSError):
    """The kernel refused a request; `strerror` says why in its own words."""


@dataclass(frozen=True, slots=True)
class Message:
    """One netlink message as received. `port` 0: the kernel acted by itself."""

    kind: int
    flags: int
    sequence: int
    port: int
    body: bytes


@dataclass(frozen=True, slots=True, kw_only=True)
class Address:
    """One address on one interface. `label` (IPv4 only) is at most 15 bytes.

    The rest is how the kernel uses it, as in ip-address(8); `preferred` off: not as a
    source. With other values it is still the same address.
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

    def covers(self, ip: str) -> bool:
        """Return whether `ip` lies in this address's subnet."""
        same_family = family_of(ip) == self.family
        return same_family and subnet(ip, self.prefix) == subnet(self.ip, self.prefix)


@dataclass(frozen=True, slots=True, kw_only=True)
class Lifetime:
    """An address as the kernel has it: seconds left (None: no end) and its maker.

    `secondary`: an IPv4 address that is not the first of its subnet on the interface.
    """

    address: Address
    valid: int | None
    mark: int
    secondary: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Removal:
    """An address vanished from an interface.

    `port` is the netlink socket that asked for it, 0 for the kernel itself.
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
    """Return `ip` as the kernel writes it; ValueError when it is not an address."""
    return socket.inet_ntop(family_of(ip), packed(ip))


def subnet(ip: str, prefix: int) -> bytes:
    """Return the packed network address of `ip/prefix`."""
    raw = packed(ip)
    shift = len(raw) * 8 - prefix
    return (int.from_bytes(raw, "big") >> shift << shift).to_bytes(len(raw), "big")


def attribute(kind: int, payload: bytes) -> bytes:
    """Frame one attribute, padded to four bytes."""
    padding = b"\0" * (-len(payload) % 4)
    return struct.pack("=HH", len(payload) + 4, kind) + payload + padding


def parse_attributes(data: bytes) -> dict[int, bytes]:
    """Split framed attributes; flag bits of the kind are dropped."""
    found = {}
    start = 0
    while len(data) - start >= 4:
        length, kind = struct.unpack_from("=HH", data, start)
        if length < 4:
            break
        found[kind & 0x3FFF] = data[start + 4 : start + length]
        start += (length + 3) & ~3
    return found


def frame(kind: int, flags: int, sequence: int, body: bytes) -> bytes:
    """Frame one message."""
    return _HEADER.pack(_HEADER.size + len(body), kind, flags, sequence, 0) + body


def unframe(data: bytes) -> Iterator[Message]:
    """Split what one receive call returned into messages."""
    start = 0
    while len(data) - start >= _HEADER.size:
        length, kind, flags, sequence, port = _HEADER.unpack_from(data, start)
        if length < _HEADER.size:
            return
        body = data[start + _HEADER.size : start + length]
        yield Message(kind, flags, sequence, port, body)
        start += (length + 3) & ~3


class NetlinkSocket:
    """A netlink socket for requests that are answered while they are sent.

    The kernel works on a request inside `send`, so its answer is there when
    that returns, and a request costs two system calls.
    """

    def __init__(self, protocol: int, *, groups: int = 0) -> None:
        self._socket = socket.socket(
            socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_CLOEXEC, protocol
        )
        self._socket.setsockopt(_SOL_NETLINK, _NETLINK_EXT_ACK, 1)
        # Otherwise an error echoes its request, which may not fit the buffer.
        self._socket.setsockopt(_SOL_NETLINK, _NETLINK_CAP_ACK, 1)
        if groups:
            self._resize(_SO_RCVBUFFORCE, socket.SO_RCVBUF, _EVENT_BUFFER_BYTES)
        self._socket.bind((0, groups))
        self._send_limit = _RECEIVE_BYTES
        self._sequence = 0

    @property
    def port(self) -> int:
        """What the kernel writes as the originator of what we ask for."""
        port: int = self._socket.getsockname()[0]
        return port

    def fileno(self) -> int:
        """Return the descriptor, to be polled."""
        return self._socket.fileno()

    def close(self) -> None:
        """Close the socket; requests are refused afterwards."""
        self._socket.close()

    def next_sequence(self) -> int:
        """Return a number that ties an answer to its request."""
        self._sequence = (self._sequence + 1) & 0x7FFFFFFF
        return self._sequence

    def request(self, kind: int, flags: int, body: bytes) -> None:
        """Send one request and wait for its acknowledgement."""
        flags |= NLM_F_REQUEST | NLM_F_ACK
        self.transact(frame(kind, flags, self.next_sequence(), body))

    def query(self, kind: int, body: bytes) -> bytes:
        """Send a request for one object and return the body of the response."""
        self._socket.send(frame(kind, NLM_F_REQUEST, self.next_sequence(), body))
        message = next(unframe(self._socket.recv(_RECEIVE_BYTES)))
        if failure := _failure(message):
            raise failure
        return message.body

    def transact(self, frames: bytes) -> None:
        """Send frames of which at least one asks for an acknowledgement.

        Raises the first error that the kernel reports.
        """
        for _ in self.received():
            pass  # An answer to an earlier request that was cut short.
        if len(frames) > self._send_limit:
            self._resize(_SO_SNDBUFFORCE, socket.SO_SNDBUF, len(frames))
            self._send_limit = len(frames)
        self._socket.send(frames)
        failure = None
        for message in self.received():
            failure = failure or _failure(message)
        if failure is not None:
            raise failure

    def dump(self, kind: int, body: bytes, *, containing: bytes = b"") -> list[bytes]:
        """Return the bodies of a dump that contain these bytes.

        Datagrams without them are not parsed, which keeps a search in a large table
        cheap.
        """
        flags = NLM_F_REQUEST | NLM_F_DUMP
        sequence = self.next_sequence()
        self._socket.send(frame(kind, flags, sequence, body))
        done = struct.pack("=IH", _HEADER.size + 4, _NLMSG_DONE)
        found: list[bytes] = []
        while True:
            data = self._socket.recv(_RECEIVE_BYTES)
            is_data = _HEADER.unpack_from(data)[1] > _NLMSG_DONE
            if is_data and containing not in data and done not in data:
                continue
            for message in unframe(data):
                if message.kind == _NLMSG_DONE:
                    return found
                failure = _failure(message)
                if failure is not None:
                    raise failure
                if containing in message.body:
                    found.append(message.body)

    def received(self) -> Iterator[Message]:
        """Yield what has arrived, without waiting."""
        while True:
            try:
                data = self._socket.recv(_RECEIVE_BYTES, socket.MSG_DONTWAIT)
            except BlockingIOError:
                return
            yield from unframe(data)

    def _resize(self, privileged: int, capped: int, size: int) -> None:
        """Set a buffer size; the kernel doubles it. See socket(7)."""
        try:
            self._socket.setsockopt(socket.SOL_SOCKET, privileged, size)
        except PermissionError:
            self._socket.setsockopt(socket.SOL_SOCKET, capped, size)


class Addresses:
    """Addresses of this network namespace."""

    def __init__(self) -> None:
        self._netlink = NetlinkSocket(socket.NETLINK_ROUTE)

    @property
    def port(self) -> int:
        """Tells our own removals from those of others; see `Removal`."""
        return self._netlink.port

    def close(self) -> None:
        """Close the socket."""
        self._netlink.close()

    def put(self, address: Address, *, valid: int) -> None:
        """Add `address`, or set its lifetime anew: `valid` whole seconds (>= 1).

        The kernel removes it at the end, at most 0.25 s late, or 1 s when another
        address changed within the last second. An absent address is created
        again in any case: check the clock after a late call.

        An IPv6 address gets no prefix route: the kernel would apply the lifetime to
        that route, which the host's own addresses share.
        """
        assert valid >= 1, "the kernel refuses a lifetime of zero"
        self._netlink.request(
            _RTM_NEWADDR, NLM_F_CREATE | NLM_F_REPLACE, _new_body(address, valid)
        )

    def restore(self, address: Address) -> None:
        """Add a permanent address of the host; raises OSError if it is there."""
        body = _new_body(address, FOREVER, leased=False)
        self._netlink.request(_RTM_NEWADDR, NLM_F_CREATE | NLM_F_EXCL, body)

    def delete(self, address: Address) -> bool:
        """Remove `address`; False when it, or its interface, was not there."""
        try:
            self._netlink.request(RTM_DELADDR, 0, _body(address))
        except OSError as error:
            if error.errno in {errno.EADDRNOTAVAIL, errno.ENODEV}:
                return False
            raise
        return True

    def all(self) -> list[Lifetime]:
        """Return every address of every interface; IPv4 primaries come first."""
        return self._dump(socket.AF_UNSPEC, b"")

    def find(self, ip: str) -> list[Lifetime]:
        """Return this address on every interface that has it."""
        found = self._dump(family_of(ip), packed(ip))
        return [each for each in found if each.address.ip == ip]

    def locate(self, ip: str, nic: str) -> list[Lifetime]:
        """Return the copies of `ip` that a resource with this `nic` parameter owns.

        Without `nic` that is every copy except one on `lo`, which belongs to the host
        (LVS direct routing) unless a subnet of `lo` contains the address.
        """
        found = self.find(ip)
        if nic:
            with suppress(OSError):  # The parameter may be an alternative name.
                nic = socket.if_indextoname(socket.if_nametoindex(nic))
            return [each for each in found if each.address.nic == nic]
        elsewhere = [each for each in found if each.address.nic != LOOPBACK]
        if elsewhere or not found:
            return elsewhere
        others = (each.address for each in self.all() if each.address.ip != ip)
        is_local = any(each.nic == LOOPBACK and each.covers(ip) for each in others)
        return found if is_local else []

    def _dump(self, family: int, containing: bytes) -> list[Lifetime]:
        request = _IFADDRMSG.pack(family, 0, 0, 0, 0)
        names: dict[int, str] = {}
        bodies = self._netlink.dump(_RTM_GETADDR, request, containing=containing)
        return [each for body in bodies if (each := _lifetime(body, names))]


def keep_secondaries(present: Lifetime) -> None:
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
    found = parse_attributes(body[_IFADDRMSG.size :])
    return _ip(body[0], found), _IFADDRMSG.unpack_from(body)[4]


def _failure(message: Message) -> NetlinkError | None:
    if message.kind != _NLMSG_ERROR:
        return None
    (code,) = struct.unpack_from("=i", message.body)
    if code == 0:
        return None
    said = _explanation(message)
    reason = os.strerror(-code)
    return NetlinkError(-code, f"{reason} ({said})" if said else reason)


def _explanation(message: Message) -> str:
    """Return the kernel's own sentence about an error, if it sent one."""
    if not message.flags & _NLM_F_ACK_TLVS:
        return ""
    (length,) = struct.unpack_from("=I", message.body, 4)
    echoed = _HEADER.size if message.flags & _NLM_F_CAPPED else (length + 3) & ~3
    said = parse_attributes(message.body[4 + echoed :]).get(_NLMSGERR_ATTR_MSG, b"")
    return said.rstrip(b"\0").decode(errors="replace")


def _body(address: Address) -> bytes:
    try:
        index = socket.if_nametoindex(address.nic)
    except OSError:  # Without a number: Python's own sentence.
        reason = f"no interface is named `{address.nic}`"
        raise NetlinkError(errno.ENODEV, reason) from None
    ip = packed(address.ip)
    return (
        _IFADDRMSG.pack(address.family, address.prefix, 0, address.scope, index)
        + attribute(_IFA_LOCAL, ip)
        + attribute(_IFA_ADDRESS, ip)
    )


def _new_body(address: Address, valid: int, *, leased: bool = True) -> bytes:
    preferred = valid if address.preferred else 0
    flags = _IFA_F_NOPREFIXROUTE if address.noprefixroute else 0
    if address.family == socket.AF_INET6:
        # Without it the address is tentative, so useless, for a second or more.
        # That nobody else has it is the lease's business.
        flags |= _IFA_F_NODAD | (_IFA_F_NOPREFIXROUTE if leased else 0)
    body = (
        _body(address)
        + attribute(_IFA_CACHEINFO, _CACHEINFO.pack(preferred, valid, 0, 0))
        + attribute(_IFA_PROTO, bytes([MARK if leased else 0]))
        + attribute(_IFA_FLAGS, struct.pack("=I", flags))
    )
    if address.metric:
        body += attribute(_IFA_RT_PRIORITY, struct.pack("=I", address.metric))
    if address.label and address.family == socket.AF_INET:
        body += attribute(_IFA_LABEL, address.label.encode() + b"\0")
    return body


def _ip(family: int, found: dict[int, bytes]) -> str:
    raw = found.get(_IFA_LOCAL) or found.get(_IFA_ADDRESS, b"")
    return socket.inet_ntop(family, raw)


def _lifetime(body: bytes, names: dict[int, str]) -> Lifetime | None:
    """Parse an address message; `names` caches interface names by index."""
    family, prefix, _, scope, index = _IFADDRMSG.unpack_from(body)
    if family not in {socket.AF_INET, socket.AF_INET6}:
        return None
    found = parse_attributes(body[_IFADDRMSG.size :])
    label = found.get(_IFA_LABEL, b"").rstrip(b"\0").decode(errors="replace")
    _, valid, _, _ = _CACHEINFO.unpack(found[_IFA_CACHEINFO])
    (flags,) = struct.unpack("=I", found[_IFA_FLAGS])
    (metric,) = struct.unpack("=I", found.get(_IFA_RT_PRIORITY, bytes(4)))
    try:
        nic = names.get(index) or names.setdefault(index, socket.if_indextoname(index))
    except OSError:
        return None  # The interface went away since.
    return Lifetime(
        address=Address(
            ip=_ip(family, found),
            prefix=prefix,
            nic=nic,
            label=label,
            scope=scope if family == socket.AF_INET else 0,
            metric=metric,
            preferred=not flags & _IFA_F_DEPRECATED,
            noprefixroute=bool(flags & _IFA_F_NOPREFIXROUTE),
        ),
        valid=None if valid == FOREVER else valid,
        mark=found.get(_IFA_PROTO, b"\0")[0],
        secondary=family == socket.AF_INET and bool(flags & _IFA_F_SECONDARY),
    )
