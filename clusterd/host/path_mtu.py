"""Detect path MTU black holes with ICMP echo requests that cannot be fragmented.

A switch or tunnel that drops large packets passes heartbeats but blocks log
replication, so the peer looks healthy while it falls behind. Sources: RFC 792, RFC
4443, RFC 1191.
"""

import asyncio
import ipaddress
import os
import socket
import struct
from collections.abc import Iterator
from contextlib import contextmanager

_IP_MTU_DISCOVER, _IP_PMTUDISC_PROBE, _IP_MTU = 10, 3, 14
_IPV6_MTU_DISCOVER, _IPV6_PMTUDISC_PROBE, _IPV6_MTU = 23, 3, 24
_HEADERS = {4: 20 + 8, 6: 40 + 8}
"""Bytes of IP and ICMP headers before the echo payload, by IP version."""
_REQUESTS = {4: 8, 6: 128}
_REPLIES = {4: 0, 6: 129}


class PingUnavailableError(Exception):
    """The host does not answer pings, or this process may not send them."""


async def find_dropped_packet_size(host: str, seconds: float) -> int | None:
    """Return the MTU if packets of that size do not reach `host`, else None.

    `seconds` is the timeout for each of two pings. Raises PingUnavailableError.
    """
    try:
        address = ipaddress.ip_address(await _resolve(host))
        with _socket(address.version, str(address)) as connection:
            full = _mtu(connection, address.version)
            if not await _echo(connection, address.version, 0, seconds):
                raise PingUnavailableError(f"{host} does not answer ICMP echo requests")
            carried = full - _HEADERS[address.version]
            if await _echo(connection, address.version, carried, seconds):
                return None
            return full
    except OSError as error:
        raise PingUnavailableError(str(error)) from None


async def _resolve(host: str) -> str:
    loop = asyncio.get_running_loop()
    found = await loop.getaddrinfo(host, None, type=socket.SOCK_STREAM)
    return str(found[0][4][0])


@contextmanager
def _socket(version: int, address: str) -> Iterator[socket.socket]:
    family = socket.AF_INET if version == 4 else socket.AF_INET6
    protocol = socket.IPPROTO_ICMP if version == 4 else socket.IPPROTO_ICMPV6
    with socket.socket(family, socket.SOCK_RAW, protocol) as connection:
        connection.settimeout(0)  # Non-blocking.
        if version == 4:
            connection.setsockopt(
                socket.IPPROTO_IP, _IP_MTU_DISCOVER, _IP_PMTUDISC_PROBE
            )
        else:
            connection.setsockopt(
                socket.IPPROTO_IPV6, _IPV6_MTU_DISCOVER, _IPV6_PMTUDISC_PROBE
            )
        connection.connect((address, 0))
        yield connection


def _mtu(connection: socket.socket, version: int) -> int:
    if version == 4:
        return connection.getsockopt(socket.IPPROTO_IP, _IP_MTU)
    return connection.getsockopt(socket.IPPROTO_IPV6, _IPV6_MTU)


async def _echo(
    connection: socket.socket, version: int, size: int, seconds: float
) -> bool:
    """Send one echo request with `size` bytes; return whether it was answered."""
    mark = os.urandom(4)  # ICMP identifier and sequence number.
    loop = asyncio.get_running_loop()
    try:
        async with asyncio.timeout(seconds):
            await loop.sock_sendall(connection, _request(version, mark, size))
            while True:
                reply = await loop.sock_recv(connection, 65_536)
                if version == 4:  # A raw IPv4 socket shows the IP header, too.
                    reply = reply[(reply[0] & 15) * 4 :]
                if reply[:1] == bytes([_REPLIES[version]]) and reply[4:8] == mark:
                    return True
    except (TimeoutError, OSError):  # OSError: larger than the interface's MTU.
        return False


def _request(version: int, mark: bytes, size: int) -> bytes:
    body = mark + bytes(size)
    head = struct.pack("!BBH", _REQUESTS[version], 0, 0)
    if version == 6:
        return head + body  # The kernel adds the checksum.
    return struct.pack("!BBH", _REQUESTS[version], 0, _checksum(head + body)) + body


def _checksum(data: bytes) -> int:
    """Return the Internet checksum (RFC 1071)."""
    padded = data + bytes(len(data) % 2)
    total: int = sum(struct.unpack(f"!{len(padded) // 2}H", padded))
    while total >> 16:
        total = (total & 0xFFFF) + (total >> 16)
    return ~total & 0xFFFF
