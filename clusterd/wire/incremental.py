"""Encode and decode a large record in steps, so that the event loop runs in between.

The state of a thousand nodes takes longer to convert than a node may stay silent. The
bytes are those of `wire.codec`. Nested records are split into their fields, and
sequences and tables into their items; everything else is converted whole.
"""

import functools
import json
from collections.abc import Generator, Iterator
from typing import Any, TypeVar

from clusterd.wire import reflect
from clusterd.wire.codec import json_bytes
from clusterd.wire.decoders import decoder_for
from clusterd.wire.encoders import encoder_for, is_text

T = TypeVar("T")

STEP_BYTES = 64 * 1024
"""The amount of JSON that one step writes or reads."""
_ITEMS_PER_PIECE = 16

_shape_of = functools.cache(reflect.shape_of)
_parse_value = json.JSONDecoder().raw_decode


def encode_in_steps(kind: object, value: object) -> Generator[None, None, bytes]:
    """Yield between the steps, and return the canonical JSON of `value`."""
    pieces: list[bytes] = []
    size = 0
    for piece in _pieces(kind, value):
        pieces.append(piece)
        size += len(piece)
        if size >= STEP_BYTES:
            size = 0
            yield
    return b"".join(pieces)


def _pieces(kind: object, value: Any) -> Iterator[bytes]:
    write = encoder_for(kind)
    match _shape_of(kind):
        case reflect.Record(fields=fields):
            yield b"{"
            separator = b""
            for each in sorted(fields, key=lambda field: field.name):
                item = getattr(value, each.name)
                if each.required or item != each.default:
                    yield separator + json_bytes(each.name) + b":"
                    yield from _pieces(each.type, item)
                    separator = b","
            yield b"}"
        case reflect.Sequence():
            yield from _joined(b"[", map(write, _slices(value)), b"]")
        case reflect.Table(key=key) if is_text(key):
            tables = ({k: value[k] for k in keys} for keys in _slices(sorted(value)))
            yield from _joined(b"{", map(write, tables), b"}")
        case _:
            yield json_bytes(write(value))


def _slices(items: list[T] | tuple[T, ...]) -> Iterator[list[T] | tuple[T, ...]]:
    for start in range(0, len(items), _ITEMS_PER_PIECE):
        yield items[start : start + _ITEMS_PER_PIECE]


def _joined(opening: bytes, parts: Iterator[Any], closing: bytes) -> Iterator[bytes]:
    """Yield several JSON arrays, or objects, as one."""
    yield opening
    for number, part in enumerate(parts):
        yield (b"," if number else b"") + json_bytes(part)[1:-1]
    yield closing


def decode_in_steps(kind: object, data: bytes) -> Generator[None, None, Any]:
    """Yield between the steps, and return the value of canonical JSON.

    Raises ValueError, without a location, for anything else: even for white space.
    """
    reader = _Reader(data.decode())
    try:
        value = yield from reader.read(kind)
    except (KeyError, TypeError, RecursionError) as error:
        raise ValueError(f"unexpected JSON structure: {error}") from None
    if not reader.is_at_end:
        raise ValueError("data follows the JSON value")
    return value


class _Reader:
    def __init__(self, text: str) -> None:
        self._text = text
        self._at = 0
        self._step_end = STEP_BYTES

    @property
    def is_at_end(self) -> bool:
        return self._at == len(self._text)

    def read(self, kind: object) -> Generator[None, None, Any]:
        found: dict[object, Any] = {}
        match _shape_of(kind):
            case reflect.Record(type=build, fields=fields):
                types = {each.name: each.type for each in fields}
                arguments = {}
                for _ in self._items("{", "}"):
                    name = self._key()
                    arguments[name] = yield from self.read(types[name])
                return build(**arguments)
            case reflect.Sequence(element=element):
                for number in self._items("[", "]"):
                    found[number] = yield from self._read_whole(element)
                return tuple(found.values())
            case reflect.Table(key=key, value=value) if is_text(key):
                for _ in self._items("{", "}"):
                    name = self._key()
                    found[name] = yield from self._read_whole(value)
                return found
            case _:
                return (yield from self._read_whole(kind))

    def _read_whole(self, kind: object) -> Generator[None, None, Any]:
        if self._at >= self._step_end:
            self._step_end = self._at + STEP_BYTES
            yield
        data, self._at = _parse_value(self._text, self._at)
        return decoder_for(kind)(data)

    def _items(self, opening: str, closing: str) -> Iterator[int]:
        """Yield the number of each item of an array or object; the caller reads it."""
        self._skip(opening)
        number = 0
        while not self._text.startswith(closing, self._at):
            if number:
                self._skip(",")
            yield number
            number += 1
        self._skip(closing)

    def _key(self) -> str:
        key, self._at = _parse_value(self._text, self._at)
        if not isinstance(key, str):
            raise TypeError(f"{key!r} is not a key")
        self._skip(":")
        return key

    def _skip(self, expected: str) -> None:
        if not self._text.startswith(expected, self._at):
            raise ValueError(f"`{expected}` expected at character {self._at}")
        self._at += 1
