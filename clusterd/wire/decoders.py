"""Build decoders from JSON data to typed values, one closure per type.

Decoding is strict. A wrong type, a missing required field, an unknown enum value and an
unknown field each raise DecodingError with the location.
"""

import base64
import functools
from collections.abc import Callable
from enum import Enum
from typing import Any, assert_never

from clusterd.wire import reflect
from clusterd.wire.encoders import TAG, Json, is_text
from clusterd.wire.errors import DecodingError
from clusterd.wire.reflect import shape_of

Decoder = Callable[[Json], Any]

_LEAVES = (reflect.Scalar, reflect.Choice, reflect.Binary)
_JSON_TYPE_NAMES = {dict: "an object", list: "a list", type(None): "null"}


@functools.cache
def decoder_for(kind: object) -> Decoder:
    """Return the function that builds a value of this type from JSON-able data."""
    shape = shape_of(kind)
    match shape:
        case reflect.Scalar(type):
            return _float if type is float else _scalar(type)
        case reflect.Binary():
            return _binary
        case reflect.Choice(type):
            return _choice(type)
        case reflect.Sequence(element):
            return _sequence(decoder_for(element))
        case reflect.Row(elements):
            return _row([decoder_for(each) for each in elements])
        case reflect.Collection(element):
            read_all = _sequence(decoder_for(element))
            return lambda data: frozenset(read_all(data))
        case reflect.Table(key, value):
            if is_text(key):
                return _table(decoder_for(value))
            read_pairs = _sequence(_row([decoder_for(key), decoder_for(value)]))
            return lambda data: dict(read_pairs(data))
        case reflect.Alternatives():
            return _alternatives(shape)
        case reflect.Record():
            return _record(shape)
        case _:
            assert_never(shape)


def _type_error(data: Json, wanted: str) -> DecodingError:
    found = type(data)
    return DecodingError(
        f"{wanted} expected, {_JSON_TYPE_NAMES.get(found, found.__name__)} found"
    )


def _lazy(kind: object) -> Decoder:
    # Records are looked up at first use: one may contain itself.
    if isinstance(shape_of(kind), _LEAVES):
        return decoder_for(kind)
    read: Decoder | None = None

    def deferred(data: Json) -> Any:
        nonlocal read
        if read is None:
            read = decoder_for(kind)
        return read(data)

    return deferred


def _scalar(kind: type) -> Decoder:
    def scalar(data: Json) -> Any:
        # Not isinstance: True must not pass as a number.
        if data.__class__ is not kind:
            raise _type_error(data, kind.__name__)
        return data

    return scalar


def _float(data: Json) -> float:
    if data.__class__ is float:
        return data
    if data.__class__ is int:
        return float(data)
    raise _type_error(data, "number")


def _binary(data: Json) -> bytes:
    if data.__class__ is not str:
        raise _type_error(data, "base64 text")
    try:
        return base64.b64decode(data, validate=True)
    except ValueError as error:
        raise DecodingError(f"not base64: {error}") from None


def _choice(kind: type[Enum]) -> Decoder:
    members = {each.value: each for each in kind}

    def choice(data: Json) -> Any:
        # 1, 1.0 and True are one key of a dict; only the exact type is the value.
        try:
            member = members[data]
        except (KeyError, TypeError):
            member = None
        if member is None or member.value.__class__ is not data.__class__:
            raise DecodingError(
                f"{data!r} is not a valid {kind.__name__}; expected one of: "
                f"{', '.join(map(str, members))}"
            )
        return member

    return choice


def _list(data: Json) -> list[Json]:
    if data.__class__ is not list:
        raise _type_error(data, "a list")
    return data


def _at(step: str | int, read: Decoder, data: Json) -> Any:
    try:
        return read(data)
    except DecodingError as error:
        raise error.within(step) from None


def _sequence(read: Decoder) -> Decoder:
    return lambda data: tuple(_at(i, read, each) for i, each in enumerate(_list(data)))


def _row(readers: list[Decoder]) -> Decoder:
    def row(data: Json) -> Any:
        if len(_list(data)) != len(readers):
            raise DecodingError(f"{len(readers)} elements expected, {len(data)} found")
        return tuple(
            _at(i, read, each)
            for i, (read, each) in enumerate(zip(readers, data, strict=True))
        )

    return row


def _object(data: Json) -> dict[str, Json]:
    if data.__class__ is not dict:
        raise _type_error(data, "an object")
    return data


def _table(read: Decoder) -> Decoder:
    return lambda data: {k: _at(k, read, each) for k, each in _object(data).items()}


def _alternatives(shape: reflect.Alternatives) -> Decoder:
    if len(shape.members) == 1:
        return _optional(_lazy(shape.members[0]), shape)
    tagged: dict[str, Decoder] = {}
    plain: dict[type, Decoder] = {}
    for each in shape.members:
        _register_member(each, _lazy(each), tagged, plain)

    def alternative(data: Json) -> Any:
        if data.__class__ is dict and tagged:
            return _tagged(data, tagged)
        read = plain.get(data.__class__)
        if read is None:
            raise _type_error(data, f"one of {', '.join(sorted(tagged))}")
        return read(data)

    return _optional(alternative, shape)


def _optional(read: Decoder, shape: reflect.Alternatives) -> Decoder:
    if not shape.optional:
        return read
    return lambda data: None if data is None else read(data)


def _register_member(
    kind: object, read: Decoder, tagged: dict[str, Decoder], plain: dict[type, Decoder]
) -> None:
    """Register a union member's decoder under its tag or its scalar type."""
    shape = shape_of(kind)
    match shape:
        case reflect.Record(type):
            if type.__name__ in tagged:
                raise TypeError(f"two types in a union are named {type.__name__}")
            tagged[type.__name__] = read
        case reflect.Scalar(type) if type not in plain:
            plain[type] = read
        case _:
            raise TypeError(
                f"{kind!r} cannot be told apart from the other types in a union when"
                " decoding"
            )


def _tagged(data: dict[str, Json], tagged: dict[str, Decoder]) -> Any:
    name = data.get(TAG)
    read = tagged.get(name) if isinstance(name, str) else None
    if read is None:
        raise DecodingError(
            f"`{TAG}` is {name!r}, expected one of {', '.join(sorted(tagged))}"
        )
    return read({key: value for key, value in data.items() if key != TAG})


def _record(shape: reflect.Record) -> Decoder:
    build = shape.type
    readers = {e.name: _lazy(e.type) for e in shape.fields}
    required = frozenset(each.name for each in shape.fields if each.required)

    def record(data: Json) -> Any:
        arguments = {}
        for name, item in _object(data).items():
            read = readers.get(name)
            if read is None:
                raise DecodingError(f"{build.__name__} has no field `{name}`")
            try:  # Not through `_at`: this is the hot loop.
                arguments[name] = read(item)
            except DecodingError as error:
                raise error.within(name) from None
        if not required <= arguments.keys():
            missing = min(required - arguments.keys())
            raise DecodingError(f"{build.__name__} requires field `{missing}`")
        try:
            return build(**arguments)
        except ValueError as error:  # The type validates its fields.
            raise DecodingError(f"invalid {build.__name__}: {error}") from None

    return record
