"""A canonical JSON codec for frozen dataclasses, derived from type annotations.

It encodes log commands, snapshots, saved transitions and API responses. Equal values
give equal bytes: keys are sorted, there is no white space, and floats use their
shortest round-trip form. Fields at their default are omitted, so **defaults are part of
the format** and must never change.
"""

import json
from typing import Any, Generic, TypeVar

from clusterd.wire.decoders import decoder_for
from clusterd.wire.encoders import Json, encoder_for
from clusterd.wire.errors import DecodingError

T = TypeVar("T")

_COMPACT = json.JSONEncoder(
    sort_keys=True, separators=(",", ":"), ensure_ascii=False, allow_nan=False
)
_ASCII = json.JSONEncoder(sort_keys=True, separators=(",", ":"), allow_nan=False)


class Codec(Generic[T]):
    """Encodes and decodes values of one type.

    For a union, give the type twice: `Codec[Command](Command)`. Raises TypeError for an
    unsupported type, such as a bare dict, a list or a class that is not a dataclass.
    """

    def __init__(self, kind: object) -> None:
        self._write = encoder_for(kind)
        self._read = decoder_for(kind)

    def to_data(self, value: T) -> Json:
        """Convert a value to JSON-compatible dicts, lists and scalars."""
        return self._write(value)

    def from_data(self, data: Json) -> T:
        """Build a value from JSON-compatible data. Raises DecodingError."""
        value: T = self._read(data)
        return value

    def encode(self, value: T) -> bytes:
        """Return the canonical bytes. Raises ValueError for NaN and infinity."""
        return json_bytes(self._write(value))

    def decode(self, data: bytes) -> T:
        """Decode a value from JSON bytes. Raises DecodingError."""
        return self.from_data(json_data(data))


def json_bytes(data: Json) -> bytes:
    """Return JSON-able data as canonical, compact JSON."""
    try:
        return _COMPACT.encode(data).encode()
    except UnicodeEncodeError:
        # Agent output may contain surrogate escapes for bytes that are not UTF-8.
        # Written as \udcXX, they round-trip and the JSON stays valid.
        return _ASCII.encode(data).encode()


def json_data(data: bytes) -> Json:
    """Parse JSON bytes. Raises DecodingError."""
    try:
        return json.loads(data)
    except (ValueError, RecursionError) as error:
        raise DecodingError(f"not JSON: {error}") from None


_CODECS: dict[object, Codec[Any]] = {}


def _codec_of(kind: type[T]) -> Codec[T]:
    if kind not in _CODECS:
        _CODECS[kind] = Codec(kind)
    return _CODECS[kind]


def encode(value: T, kind: type[T]) -> bytes:
    """Return `value` as canonical bytes; for unions use a Codec."""
    return _codec_of(kind).encode(value)


def decode(kind: type[T], data: bytes) -> T:
    """Return the value of this class in `data`. Raises DecodingError."""
    return _codec_of(kind).decode(data)


def to_data(value: T, kind: type[T]) -> Json:
    """Convert `value` to JSON-compatible dicts, lists and scalars."""
    return _codec_of(kind).to_data(value)


def from_data(kind: type[T], data: Json) -> T:
    """Build a value of this class from JSON-compatible data."""
    return _codec_of(kind).from_data(data)
