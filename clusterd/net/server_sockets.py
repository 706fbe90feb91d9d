"""Socket options and filters of the peer port, for which gRPC has no API.

A server's sockets are found among this process's descriptors. The filters are classic
BPF programs; see SO_ATTACH_FILTER in socket(7) and networking/filter.rst.
"""

import contextlib
import ctypes
import os
import socket
import struct
from collections.abc import Collection, Iterable, Iterator
from ipaddress import IPv4Address, IPv6Address, ip_address
from pathlib import Path
from typing import TypeAlias

Address: TypeAlias = IPv4Address | IPv6Address
Endpoint: TypeAlias = tuple[Address, int]

DSCP = 48
"""CS6, network control, as for VRRP."""
SEGMENT_MAX = 1220
"""Bytes per TCP segment; fits the smallest MTU of IPv6, and so the usual tunnels."""

_UDP_HEADER_BYTES = 8
_SO_ATTACH_FILTER = 26
_INSTRUCTION = struct.Struct("@HBBI")
_LOAD_WORD, _LOAD_BYTE, _SHIFT_RIGHT, _JUMP_IF_EQUAL, _RETURN = (
    0x20,
    0x30,
    0x74,
    0x15,
    6,
)
_IP_HEADER = 2**32 - 0x100000
"""SKF_NET_OFF, as an unsigned number."""
_SOURCE_OFFSET = {4: 12, 6: 8}


def endpoint(host: str, port: int) -> Endpoint:
    """Return an address as it is in packets: IPv4 is not mapped into IPv6."""
    address = ip_address(host.partition("%")[0])
    return getattr(address, "ipv4_mapped", None) or address, port


def limit_segments(port: int) -> None:
    """Make both ends of each new connection to `port` send small segments.

    A path that silently drops large packets then still carries the log.
    """
    for each in _tcp_sockets(port):
        with contextlib.suppress(OSError):  # gRPC has closed it meanwhile.
            if each.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN):
                each.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, SEGMENT_MAX)


def mark_packets(sender: socket.socket) -> None:
    """Set the cluster's DSCP on a socket that is not gRPC's."""
    sender.setsockopt(socket.IPPROTO_IP, socket.IP_TOS, DSCP << 2)
    if sender.family == socket.AF_INET6:
        sender.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_TCLASS, DSCP << 2)


def accept_only_prefix(receiver: socket.socket, prefix: bytes) -> None:
    """Make a UDP socket drop the datagrams that do not begin with these four bytes."""
    program = (
        _INSTRUCTION.pack(_LOAD_WORD, 0, 0, _UDP_HEADER_BYTES),
        _INSTRUCTION.pack(_JUMP_IF_EQUAL, 0, 1, int.from_bytes(prefix)),
        _INSTRUCTION.pack(_RETURN, 0, 0, 2**32 - 1),
        _INSTRUCTION.pack(_RETURN, 0, 0, 0),
    )
    _attach_filter(receiver, b"".join(program))


def enforce(
    port: int, blocked: Collection[Address], close: Collection[Endpoint]
) -> None:
    """Make `port` ignore new connections from `blocked`, and close those from `close`.

    The time grows with the number of open sockets, so call it in a thread.
    """
    program = b"".join(_program(blocked))
    for each in _tcp_sockets(port):
        with contextlib.suppress(OSError):  # gRPC has closed it meanwhile.
            if each.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN):
                _attach_filter(each, program)
            elif endpoint(*each.getpeername()[:2]) in close:
                each.shutdown(socket.SHUT_RDWR)


def _tcp_sockets(port: int) -> Iterator[socket.socket]:
    """Yield duplicates, which stay the same sockets if gRPC closes its own."""
    for entry in Path("/proc/self/fd").iterdir():
        with contextlib.suppress(OSError):
            # Closing the duplicate of a file would release this process's locks on it.
            if not str(entry.readlink()).startswith("socket:"):
                continue
            with socket.socket(fileno=os.dup(int(entry.name))) as each:
                is_ip = each.family in (socket.AF_INET, socket.AF_INET6)
                is_tcp = is_ip and each.type == socket.SOCK_STREAM
                if is_tcp and each.getsockname()[1] == port:
                    yield each


def _attach_filter(listener: socket.socket, program: bytes) -> None:
    code = ctypes.create_string_buffer(program)
    option = struct.pack(
        "@HP", len(program) // _INSTRUCTION.size, ctypes.addressof(code)
    )
    listener.setsockopt(socket.SOL_SOCKET, _SO_ATTACH_FILTER, option)


def _program(blocked: Iterable[Address]) -> Iterator[bytes]:
    """Yield instructions that drop the packets from these addresses."""
    for address in blocked:
        steps = [
            (_LOAD_BYTE, _IP_HEADER),
            (_SHIFT_RIGHT, 4),
            (_JUMP_IF_EQUAL, address.version),
        ]
        source = _IP_HEADER + _SOURCE_OFFSET[address.version]
        for number, (word,) in enumerate(struct.iter_unpack("!I", address.packed)):
            steps += [(_LOAD_WORD, source + 4 * number), (_JUMP_IF_EQUAL, word)]
        steps.append((_RETURN, 0))
        for number, (code, value) in enumerate(steps, start=1):
            to_next_address = len(steps) - number if code == _JUMP_IF_EQUAL else 0
            yield _INSTRUCTION.pack(code, 0, to_next_address, value)
    yield _INSTRUCTION.pack(_RETURN, 0, 0, 2**32 - 1)
