"""Netlink message framing and the socket that sends requests to the kernel.

Agents import this module in every monitor, so it avoids `socket`, `dataclasses` and
`typing`. See docs/decisions/host-netlink.md for why no library is used.

Source: netlink(7).
"""

import _socket
import os
import struct

TYPE_CHECKING = False  # Importing `typing` costs 5 ms.
if TYPE_CHECKING:
    from collections.abc import Iterator

NLM_F_REQUEST, NLM_F_ACK, NLM_F_DUMP = 0x1, 0x4, 0x300
NLM_F_REPLACE, NLM_F_EXCL, NLM_F_CREATE, NLM_F_APPEND = 0x100, 0x200, 0x400, 0x800
_NLMSG_ERROR, _NLMSG_DONE = 2, 3
_NLM_F_CAPPED, _NLM_F_ACK_TLVS = 0x100, 0x200
_NLMSGERR_ATTR_MSG = 1
_SOL_NETLINK, _NETLINK_CAP_ACK, _NETLINK_EXT_ACK = 270, 10, 11
_SO_SNDBUFFORCE, _SO_RCVBUFFORCE = 32, 33
_HEADER = struct.Struct("=IHHII")
_ATTRIBUTE = struct.Struct("=HH")

_RECEIVE_BYTES = 1 << 17
_EVENT_BUFFER_BYTES = 4 << 20
"""Each renewal of an address is an event; the default buffer overflows at hundreds."""


class NetlinkError(OSError):
    """The kernel rejected a request; `strerror` includes its explanation, if any."""


class Message:
    """A received netlink message. `port` is 0 if the kernel itself caused it."""

    __slots__ = ("body", "flags", "kind", "port", "sequence")

    def __init__(
        self, kind: int, flags: int, sequence: int, port: int, body: bytes
    ) -> None:
        self.kind = kind
        self.flags = flags
        self.sequence = sequence
        self.port = port
        self.body = body


def attribute(kind: int, payload: bytes) -> bytes:
    """Encode one attribute, padded to four bytes."""
    padding = b"\0" * (-len(payload) % 4)
    return _ATTRIBUTE.pack(len(payload) + 4, kind) + payload + padding


def iter_attributes(data: bytes) -> "Iterator[tuple[int, bytes]]":
    """Yield the type, without its flag bits, and the payload of each attribute."""
    start = 0
    while len(data) - start >= 4:
        length, kind = _ATTRIBUTE.unpack_from(data, start)
        if length < 4:
            return
        yield kind & 0x3FFF, data[start + 4 : start + length]
        start += (length + 3) & ~3


def parse_attributes(data: bytes) -> dict[int, bytes]:
    """Return the payloads by attribute type; of a repeated type, the last one."""
    return dict(iter_attributes(data))


def frame(kind: int, flags: int, sequence: int, body: bytes) -> bytes:
    """Encode one message with its header."""
    return _HEADER.pack(_HEADER.size + len(body), kind, flags, sequence, 0) + body


def unframe(data: bytes) -> "Iterator[Message]":
    """Split a received datagram into messages."""
    start = 0
    while len(data) - start >= _HEADER.size:
        length, kind, flags, sequence, port = _HEADER.unpack_from(data, start)
        if length < _HEADER.size:
            return
        body = data[start + _HEADER.size : start + length]
        yield Message(kind, flags, sequence, port, body)
        start += (length + 3) & ~3


class NetlinkSocket:
    """A netlink socket for synchronous requests, dumps and multicast events.

    The kernel processes a request inside `send`, so the response is ready when that
    returns.
    """

    def __init__(self, protocol: int, *, groups: int = 0) -> None:
        self._socket = _socket.socket(
            _socket.AF_NETLINK, _socket.SOCK_RAW | _socket.SOCK_CLOEXEC, protocol
        )
        self._socket.setsockopt(_SOL_NETLINK, _NETLINK_EXT_ACK, 1)
        # Otherwise an error echoes its request, which may not fit the buffer.
        self._socket.setsockopt(_SOL_NETLINK, _NETLINK_CAP_ACK, 1)
        if groups:
            self._resize(_SO_RCVBUFFORCE, _socket.SO_RCVBUF, _EVENT_BUFFER_BYTES)
        self._socket.bind((0, groups))
        self._send_limit = _RECEIVE_BYTES
        self._sequence = 0

    @property
    def port(self) -> int:
        """The port ID, which the kernel reports as the source of our requests."""
        port: int = self._socket.getsockname()[0]
        return port

    def fileno(self) -> int:
        """Return the descriptor, to be polled."""
        return self._socket.fileno()

    def close(self) -> None:
        """Close the socket."""
        self._socket.close()

    def next_sequence(self) -> int:
        """Return the sequence number for the next request."""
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
            pass  # Discard responses to an earlier, interrupted request.
        if len(frames) > self._send_limit:
            self._resize(_SO_SNDBUFFORCE, _socket.SO_SNDBUF, len(frames))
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

    def received(self) -> "Iterator[Message]":
        """Yield the messages that have arrived, without blocking."""
        while True:
            try:
                data = self._socket.recv(_RECEIVE_BYTES, _socket.MSG_DONTWAIT)
            except BlockingIOError:
                return
            yield from unframe(data)

    def _resize(self, privileged: int, capped: int, size: int) -> None:
        """Set a buffer size; the kernel doubles it. See socket(7)."""
        try:
            self._socket.setsockopt(_socket.SOL_SOCKET, privileged, size)
        except PermissionError:
            self._socket.setsockopt(_socket.SOL_SOCKET, capped, size)


def _failure(message: Message) -> NetlinkError | None:
    if message.kind != _NLMSG_ERROR:
        return None
    (code,) = struct.unpack_from("=i", message.body)
    if code == 0:
        return None
    detail = _explanation(message)
    reason = os.strerror(-code)
    return NetlinkError(-code, f"{reason} ({detail})" if detail else reason)


def _explanation(message: Message) -> str:
    """Return the kernel's extended error message, if it sent one."""
    if not message.flags & _NLM_F_ACK_TLVS:
        return ""
    (length,) = struct.unpack_from("=I", message.body, 4)
    echoed = _HEADER.size if message.flags & _NLM_F_CAPPED else (length + 3) & ~3
    detail = parse_attributes(message.body[4 + echoed :]).get(_NLMSGERR_ATTR_MSG, b"")
    return detail.rstrip(b"\0").decode(errors="replace")
