"""A gRPC client for one stream, which lets the load generator run without grpcio.

grpcio and its threads would use about half of the generator's CPU time. This client
implements as much of HTTP/2 (RFC 9113) as a remote member needs, over the same mutual
TLS. It decodes no headers, so it cannot tell why a stream ended; the voter logs that.
"""

import asyncio
import functools
import ssl
import struct
import tempfile
from collections.abc import Callable, Iterator
from enum import IntEnum
from typing import Self, cast

from clusterd.model.names import NodeName
from clusterd.net.addresses import split_address
from clusterd.net.tls import Credentials

_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
_FRAME_HEADER = struct.Struct("!IBI")
"""24 bits of length with 8 bits of type, the flags, and the stream."""
_MESSAGE_HEADER = struct.Struct("!?I")
"""Whether a gRPC message is compressed, and its length."""
_SETTING = struct.Struct("!HI")
_CONNECTION, _STREAM = 0, 1
_ACK = _END_STREAM = 0x1
_END_HEADERS = 0x4
_INITIAL_WINDOW_SETTING = 0x4
_DEFAULT_WINDOW = 65_535
_RECEIVE_WINDOW = 2**31 - 1
"""Bytes; granted once, because no benchmark sends a member that much."""
_PAYLOAD_MAX = 16_384


class _Type(IntEnum):
    DATA = 0
    HEADERS = 1
    RST_STREAM = 3
    SETTINGS = 4
    PING = 6
    WINDOW_UPDATE = 8


class LightChannel(asyncio.Protocol):
    """What `remote_client` uses of a gRPC channel and of its only call.

    The first write connects. After any error, `read` returns None.
    """

    def __init__(
        self, address: str, peer: NodeName, credentials: Credentials, *_options: object
    ) -> None:
        """Take the arguments of `open_channel`."""
        self._address, self._peer, self._credentials = address, peer, credentials
        self._method = ""
        self._transport: asyncio.Transport | None = None
        self._has_ended = False
        self._frames, self._data = bytearray(), bytearray()
        self._messages: asyncio.Queue[bytes | None] = asyncio.Queue()
        self._initial_window = _DEFAULT_WINDOW
        self._windows = {_CONNECTION: _DEFAULT_WINDOW, _STREAM: _DEFAULT_WINDOW}
        self._window_changed = asyncio.Event()

    async def __aenter__(self) -> Self:
        """Return the channel."""
        return self

    async def __aexit__(self, *_error: object) -> None:
        """Close the connection."""
        if self._transport is not None:
            self._transport.abort()

    def stream_stream(self, method: str, *_codecs: None) -> Callable[[None], Self]:
        """Return a function that starts the call."""
        self._method = method
        return lambda _requests: self

    async def read(self) -> bytes | None:
        """Return the next message, or None at the end of the stream."""
        return await self._messages.get()

    async def write(self, data: bytes, /) -> None:
        """Send a message, waiting for flow control if necessary."""
        if self._transport is None:
            await self._connect()
        left = _MESSAGE_HEADER.pack(0, len(data)) + data
        while left and not self._has_ended:
            size = min(len(left), _PAYLOAD_MAX, *self._windows.values())
            if size <= 0:
                self._window_changed.clear()
                await self._window_changed.wait()
                continue
            self._send(_frame(_Type.DATA, 0, _STREAM, left[:size]))
            left = left[size:]
            for stream in self._windows:
                self._windows[stream] -= size

    async def _connect(self) -> None:
        try:
            await asyncio.get_running_loop().create_connection(
                lambda: self,
                *split_address(self._address),
                ssl=_tls_context(self._credentials),
                server_hostname=self._peer,
            )
        except OSError:
            self._end()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Start the connection and the call."""
        self._transport = cast("asyncio.Transport", transport)
        setting = _SETTING.pack(_INITIAL_WINDOW_SETTING, _RECEIVE_WINDOW)
        increment = (_RECEIVE_WINDOW - _DEFAULT_WINDOW).to_bytes(4)
        headers = _request_headers(self._peer, self._method)
        self._send(
            _PREFACE
            + _frame(_Type.SETTINGS, 0, _CONNECTION, setting)
            + _frame(_Type.WINDOW_UPDATE, 0, _CONNECTION, increment)
            + _frame(_Type.HEADERS, _END_HEADERS, _STREAM, headers)
        )

    def connection_lost(self, exc: Exception | None) -> None:
        """End the stream."""
        self._end()

    def data_received(self, data: bytes) -> None:
        """Handle the frames that are now complete."""
        self._frames += data
        for kind, flags, stream, payload in _pop_frames(self._frames):
            match kind:
                case _Type.DATA:
                    self._data += payload
                    for message in _pop_messages(self._data):
                        self._messages.put_nowait(message)
                case _Type.HEADERS if flags & _END_STREAM:
                    self._end()
                case _Type.RST_STREAM:
                    self._end()
                case _Type.PING if not flags & _ACK:
                    self._send(_frame(_Type.PING, _ACK, _CONNECTION, payload))
                case _Type.SETTINGS if not flags & _ACK:
                    self._apply_settings(dict(_SETTING.iter_unpack(payload)))
                case _Type.WINDOW_UPDATE:
                    self._change_window(stream, int.from_bytes(payload))

    def _apply_settings(self, settings: dict[int, int]) -> None:
        window = settings.get(_INITIAL_WINDOW_SETTING, self._initial_window)
        self._change_window(_STREAM, window - self._initial_window)
        self._initial_window = window
        self._send(_frame(_Type.SETTINGS, _ACK, _CONNECTION, b""))

    def _change_window(self, stream: int, increment: int) -> None:
        self._windows[stream] += increment
        self._window_changed.set()

    def _send(self, data: bytes) -> None:
        assert self._transport is not None
        self._transport.write(data)

    def _end(self) -> None:
        self._has_ended = True
        self._messages.put_nowait(None)
        self._window_changed.set()


@functools.cache
def _tls_context(credentials: Credentials) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(cadata=credentials.trusted_cas.decode())
    context.set_alpn_protocols(["h2"])
    with tempfile.NamedTemporaryFile() as file:
        file.write(credentials.certificate + credentials.key)
        file.flush()
        context.load_cert_chain(file.name)
    return context


def _request_headers(peer: str, method: str) -> bytes:
    """Encode the headers as HPACK literals; each text must be under 127 bytes."""
    headers = {
        ":method": "POST",
        ":scheme": "https",
        ":authority": peer,
        ":path": method,
        "content-type": "application/grpc",
        "te": "trailers",
    }
    return b"".join(
        bytes([0, len(name), *name.encode(), len(value), *value.encode()])
        for name, value in headers.items()
    )


def _frame(kind: _Type, flags: int, stream: int, payload: bytes) -> bytes:
    return _FRAME_HEADER.pack(len(payload) << 8 | kind, flags, stream) + payload


def _pop_frames(buffer: bytearray) -> Iterator[tuple[int, int, int, bytes]]:
    """Remove and yield the type, flags, stream and payload of each complete frame."""
    while len(buffer) >= _FRAME_HEADER.size:
        first, flags, stream = _FRAME_HEADER.unpack_from(buffer)
        payload = _pop_payload(buffer, _FRAME_HEADER.size, first >> 8)
        if payload is None:
            return
        yield first & 0xFF, flags, stream, payload


def _pop_messages(buffer: bytearray) -> Iterator[bytes]:
    while len(buffer) >= _MESSAGE_HEADER.size:
        _, length = _MESSAGE_HEADER.unpack_from(buffer)
        message = _pop_payload(buffer, _MESSAGE_HEADER.size, length)
        if message is None:
            return
        yield message


def _pop_payload(buffer: bytearray, header: int, length: int) -> bytes | None:
    """Remove a header and its payload, unless the payload is incomplete."""
    if len(buffer) < header + length:
        return None
    payload = bytes(buffer[header : header + length])
    del buffer[: header + length]
    return payload
