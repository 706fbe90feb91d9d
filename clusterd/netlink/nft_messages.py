"""Encode nftables requests and expressions, and commit them as one atomic batch.

Sources: linux/netfilter/nf_tables.h, nfnetlink.h.
"""

import socket
import struct
from dataclasses import dataclass

from clusterd.netlink.messages import (
    NLM_F_ACK,
    NLM_F_APPEND,
    NLM_F_CREATE,
    NLM_F_REQUEST,
    NetlinkSocket,
    attribute,
    frame,
)

NETLINK_NETFILTER = 12
NEWTABLE, DELTABLE, NEWSETELEM, DELSETELEM = 0, 2, 12, 14
NETWORK_HEADER, TRANSPORT_HEADER = 1, 2

_NEWCHAIN, _NEWRULE, _NEWSET = 3, 6, 9
_SUBSYSTEM = 10 << 8
_BATCH_BEGIN, _BATCH_END = 0x10, 0x11
_NESTED = 0x8000
_SET_HAS_TIMEOUT = 0x10
_DROP, _ACCEPT = 0, 1
_VERDICT_REGISTER, _REGISTER, _NEXT_REGISTER = 0, 1, 2
"""Each holds 16 bytes; a longer key continues in the next."""
_META_IIFNAME, _META_OIFNAME, _META_L4PROTO = 6, 7, 16
_FIB_ADDRTYPE, _FIB_SADDR, _RTN_LOCAL = 3, 1, 2


@dataclass(frozen=True, slots=True)
class Request:
    """One message of a batch."""

    kind: int
    flags: int
    body: bytes


def commit(netlink: NetlinkSocket, requests: list[Request]) -> None:
    """Apply all of these requests or none. Raises NetlinkError."""
    if not requests:
        return
    frames = [_batch(_BATCH_BEGIN, netlink.next_sequence())]
    for count, each in enumerate(requests, start=1):
        flags = each.flags | NLM_F_REQUEST
        flags |= NLM_F_ACK if count == len(requests) else 0
        frames.append(frame(each.kind, flags, netlink.next_sequence(), each.body))
    frames.append(_batch(_BATCH_END, netlink.next_sequence()))
    netlink.transact(b"".join(frames))


def request(family: int, kind: int, *attributes: bytes) -> Request:
    """Return a request; creating an object that exists is not an error."""
    flags = NLM_F_CREATE if kind in {NEWTABLE, _NEWCHAIN, _NEWSET} else 0
    if kind in {_NEWRULE, NEWSETELEM}:
        flags = NLM_F_CREATE | (NLM_F_APPEND if kind == _NEWRULE else 0)
    head = struct.pack("=BBH", family, 0, 0)
    return Request(_SUBSYSTEM | kind, flags, head + b"".join(attributes))


def table_request(family: int, table: str, kind: int) -> Request:
    """Create or delete a table."""
    return request(family, kind, text(1, table))


def set_request(
    family: int, table: str, name: str, key_type: int, key_bytes: int
) -> Request:
    """Create a set whose elements may have a timeout."""
    return request(
        family,
        _NEWSET,
        text(1, table),
        text(2, name),
        _number(3, _SET_HAS_TIMEOUT),
        _number(4, key_type),
        _number(5, key_bytes),
        _number(10, 1),  # An id within the batch; required, not used.
    )


def chain_request(
    family: int, table: str, chain: str, hook: int, priority: int
) -> Request:
    """Create a filter chain on a netfilter hook."""
    place = _number(1, hook) + attribute(2, struct.pack(">i", priority))
    return request(
        family,
        _NEWCHAIN,
        text(1, table),
        text(3, chain),
        nested(4, place),
        text(7, "filter"),
    )


def drop_rule_request(
    family: int, table: str, chain: str, conditions: list[bytes]
) -> Request:
    """Append a rule that counts and drops the packets that meet all conditions."""
    return _rule(family, table, chain, [*conditions, _expression("counter")], _DROP)


def accept_rule_request(
    family: int, table: str, chain: str, conditions: list[bytes]
) -> Request:
    """Append a rule that exempts these packets from the rest of its chain."""
    return _rule(family, table, chain, conditions, _ACCEPT)


def _rule(
    family: int, table: str, chain: str, conditions: list[bytes], verdict: int
) -> Request:
    data = nested(2, nested(2, _number(1, verdict)))
    action = _expression("immediate", _number(1, _VERDICT_REGISTER), data)
    expressions = b"".join([*conditions, action])
    return request(
        family, _NEWRULE, text(1, table), text(2, chain), nested(4, expressions)
    )


def load(header: int, offset: int, length: int) -> bytes:
    """Return the expression that loads bytes of a packet for the next comparison."""
    return _expression(
        "payload",
        _number(1, _REGISTER),
        _number(2, header),
        _number(3, offset),
        _number(4, length),
    )


def load_protocol() -> bytes:
    """Return the expression that loads the transport protocol, as one byte."""
    return _expression("meta", _number(1, _REGISTER), _number(2, _META_L4PROTO))


def append_interface(*, is_incoming: bool) -> bytes:
    """Return the expression that appends the interface's name to a 16-byte value."""
    key = _META_IIFNAME if is_incoming else _META_OIFNAME
    return _expression("meta", _number(1, _NEXT_REGISTER), _number(2, key))


def is_loopback(*, is_incoming: bool) -> bytes:
    """Return the condition that a packet stays on this host."""
    key = _META_IIFNAME if is_incoming else _META_OIFNAME
    name = _expression("meta", _number(1, _REGISTER), _number(2, key))
    return name + equals(b"lo".ljust(16, b"\0"))


def mask(bits: bytes) -> bytes:
    """Return the expression that keeps only these bits of the loaded value."""
    return _expression(
        "bitwise",
        _number(1, _REGISTER),
        _number(2, _REGISTER),
        _number(3, len(bits)),
        nested(4, attribute(1, bits)),
        nested(5, attribute(1, bytes(len(bits)))),
    )


def source_is_not_local() -> bytes:
    """Return the condition that this host does not have the source address."""
    address_type = _expression(
        "fib", _number(1, _REGISTER), _number(2, _FIB_ADDRTYPE), _number(3, _FIB_SADDR)
    )
    return address_type + equals(struct.pack("=I", _RTN_LOCAL), invert=True)


def equals(value: bytes, *, invert: bool = False) -> bytes:
    """Return the condition that the loaded value is `value`, or is not."""
    return _expression(
        "cmp", _number(1, _REGISTER), _number(2, invert), nested(3, attribute(1, value))
    )


def lookup(name: str, *, invert: bool = False) -> bytes:
    """Return the condition that the loaded value is in a set, or is not."""
    flags = _number(5, 1) if invert else b""
    return _expression("lookup", text(1, name), _number(2, _REGISTER), flags)


def nested(kind: int, content: bytes) -> bytes:
    """Encode an attribute that contains attributes."""
    return attribute(kind | _NESTED, content)


def text(kind: int, value: str) -> bytes:
    """Encode a string attribute."""
    return attribute(kind, value.encode() + b"\0")


def _expression(name: str, *attributes: bytes) -> bytes:
    return nested(1, text(1, name) + nested(2, b"".join(attributes)))


def _batch(kind: int, sequence: int) -> bytes:
    head = struct.pack("=BBH", 0, 0, socket.htons(_SUBSYSTEM >> 8))
    return frame(kind, NLM_F_REQUEST, sequence, head)


def _number(kind: int, value: int) -> bytes:
    return attribute(kind, struct.pack(">I", value))
