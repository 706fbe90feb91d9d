"""Authenticated UDP datagrams that carry heartbeats while a gRPC stream is stalled.

A receiver gives each peer a *ticket* in `Welcome`, over mutual TLS: its own random
prefix, and a key for that peer's daemon. A datagram consists of

    prefix | counter | length of the name | sender's name | frame | HMAC-SHA256

The kernel drops those with another prefix, so that a flood from a host that cannot read
the traffic never reaches the event loop. The counter prevents replays.
"""

import asyncio
import contextlib
import hmac
import secrets
import socket
import struct
from collections.abc import Callable
from dataclasses import dataclass
from itertools import count
from typing import Any, TypeAlias

from clusterd.membership.heartbeat import LinkMessage, Renew, RenewAck
from clusterd.model.names import NodeName
from clusterd.net.addresses import split_address
from clusterd.net.server_sockets import accept_only_prefix, mark_packets
from clusterd.wire.errors import WireError
from clusterd.wire.frame import frame_from_bytes, frame_to_bytes

SIZE_MAX = 1200
"""Bytes; fits the smallest MTU of IPv6. Larger heartbeats use only the stream."""
_PREFIX_BYTES = 4
_KEY_BYTES = _MAC_BYTES = 32
_HEADER = struct.Struct(f"!{_PREFIX_BYTES}sQB")

Destination: TypeAlias = tuple[socket.AddressFamily, Any]
"""An address family and a socket address."""


@dataclass(slots=True)
class _Sender:
    """The daemon of a peer that has a ticket."""

    instance: str
    key: bytes
    certificate: bytes = b""
    counter: int = 0


class Tickets:
    """Issues tickets, and verifies the datagrams that were made with them."""

    def __init__(self) -> None:
        self.prefix = secrets.token_bytes(_PREFIX_BYTES)
        self._senders: dict[NodeName, _Sender] = {}

    def issue(self, node: NodeName, instance: str, certificate: bytes) -> bytes:
        """Return the ticket of a daemon; that of the node's previous one expires."""
        sender = self._senders.get(node)
        if sender is None or sender.instance != instance:
            sender = _Sender(instance, secrets.token_bytes(_KEY_BYTES))
            self._senders[node] = sender
        sender.certificate = certificate
        return self.prefix + sender.key

    def revoke(self, is_trusted: Callable[[bytes], bool]) -> None:
        """Revoke the tickets that were issued for a certificate that fails the test."""
        senders = self._senders.items()
        self._senders = {n: s for n, s in senders if is_trusted(s.certificate)}

    def verify(self, data: bytes) -> LinkMessage | None:
        """Return the message of an authentic, new datagram; otherwise None."""
        if len(data) < _HEADER.size + _MAC_BYTES:
            return None
        signed, mac = data[:-_MAC_BYTES], data[-_MAC_BYTES:]
        _, counter, length = _HEADER.unpack_from(signed)
        end = _HEADER.size + length
        node = NodeName(signed[_HEADER.size : end].decode(errors="replace"))
        sender = self._senders.get(node)
        if sender is None or counter <= sender.counter:
            return None
        if not hmac.compare_digest(mac, hmac.digest(sender.key, signed, "sha256")):
            return None
        sender.counter = counter
        with contextlib.suppress(WireError):
            frame = frame_from_bytes(signed[end:])
            if isinstance(frame, Renew | RenewAck) and frame.sender == node:
                return frame
        return None


def sign(message: LinkMessage, ticket: bytes, counter: int) -> bytes:
    """Return the datagram for the node that issued `ticket`."""
    name = message.sender.encode()
    header = _HEADER.pack(ticket[:_PREFIX_BYTES], counter, len(name))
    signed = header + name + frame_to_bytes(message)
    return signed + hmac.digest(ticket[_PREFIX_BYTES:], signed, "sha256")


async def resolve(address: str) -> Destination:
    """Return the first UDP address of `host:port`. Raises OSError."""
    host, port = split_address(address)
    try:
        found = socket.getaddrinfo(
            host, port, type=socket.SOCK_DGRAM, flags=socket.AI_NUMERICHOST
        )
    except socket.gaierror:
        loop = asyncio.get_running_loop()
        found = await loop.getaddrinfo(host, port, type=socket.SOCK_DGRAM)
    return found[0][0], found[0][4]


class Datagrams:
    """This node's UDP sockets. `on_message` gets each verified message."""

    def __init__(self) -> None:
        self.tickets = Tickets()
        self.on_message: Callable[[LinkMessage], None] = lambda _: None
        self._counter = count(1)
        self._receivers: dict[str, socket.socket] = {}
        self._senders: dict[int, socket.socket] = {}

    async def listen(self, address: str) -> None:
        """Receive on `host:port`. Raises OSError."""
        family, local = await resolve(address)
        receiver = _open(family)
        try:
            accept_only_prefix(receiver, self.tickets.prefix)
            receiver.bind(local)
        except OSError:
            receiver.close()
            raise
        self._receivers[address] = receiver
        asyncio.get_running_loop().add_reader(receiver, self._receive, receiver)

    def stop_listening(self, address: str) -> None:
        """Close the socket of that address, if there is one."""
        if (receiver := self._receivers.pop(address, None)) is not None:
            asyncio.get_running_loop().remove_reader(receiver)
            receiver.close()

    def close(self) -> None:
        """Close all sockets."""
        for address in list(self._receivers):
            self.stop_listening(address)
        while self._senders:
            self._senders.popitem()[1].close()

    def send(self, message: LinkMessage, ticket: bytes, to: Destination) -> None:
        """Send a message, or drop it."""
        data, (family, address) = sign(message, ticket, next(self._counter)), to
        if len(data) > SIZE_MAX:
            return
        with contextlib.suppress(OSError):  # No route, or a full queue.
            if family not in self._senders:
                self._senders[family] = _open(family)
            self._senders[family].sendto(data, address)

    def _receive(self, receiver: socket.socket) -> None:
        try:
            data = receiver.recv(SIZE_MAX)
        except OSError:
            return
        if (message := self.tickets.verify(data)) is not None:
            self.on_message(message)


def _open(family: socket.AddressFamily) -> socket.socket:
    opened = socket.socket(family, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
    mark_packets(opened)
    return opened
