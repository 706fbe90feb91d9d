"""Build encoders from typed values to JSON data, one closure per type.

Reflection runs once per type; only the resulting closure runs for each value.
"""

import base64
import functools
import json
from collections.abc import Callable
from typing import Any, assert_never

from clusterd.wire import reflect
from clusterd.wire.reflect import shape_of

Json = Any  # Any JSON-compatible value.
Encoder = Callable[[Any], Json]

TAG = "@"
"""The key for the class name in a union; it cannot clash with a field name."""


@functools.cache
def encoder_for(kind: object) -> Encoder:
    """Return the function that turns a value of this type into JSON-able data."""
    shape = shape_of(kind)
    match shape:
        case reflect.Scalar(type):
            return float if type is float else _identity
        case reflect.Binary():
            return lambda value: base64.b64encode(value).decode("ascii")
        case reflect.Choice():
            return lambda value: value.value
        case reflect.Sequence(element):
            return _sequence(encoder_for(element))
        case reflect.Row(elements):
            writers = [encoder_for(each) for each in elements]
            return lambda row: [w(each) for w, each in zip(writers, row, strict=True)]
        case reflect.Collection(element):
            write = encoder_for(element)
            return lambda value: sorted(map(write, value), key=sort_key)
        case reflect.Table(key, value):
            return _table(key, encoder_for(value))
        case reflect.Alternatives():
            return _alternatives(shape)
        case reflect.Record():
            return _record(shape)
        case _:
            assert_never(shape)


def is_text(kind: object) -> bool:
    """Return whether this type is a string, and so usable as a JSON object key."""
    shape = shape_of(kind)
    return isinstance(shape, reflect.Scalar) and shape.type is str


def sort_key(data: Json) -> str:
    """Return a key that orders JSON data deterministically."""
    return json.dumps(data, sort_keys=True)


def _identity(value: Any) -> Json:
    return value


def _lazy(kind: object) -> Encoder:
    # Fields are looked up at first use: a record may contain itself.
    write: Encoder | None = None

    def deferred(value: Any) -> Json:
        nonlocal write
        if write is None:
            write = encoder_for(kind)
        return write(value)

    return deferred


def _sequence(write: Encoder) -> Encoder:
    if write is _identity:
        return list
    return lambda value: [write(each) for each in value]


def _table(key: object, write: Encoder) -> Encoder:
    if is_text(key):
        return lambda value: {name: write(each) for name, each in value.items()}
    write_key = encoder_for(key)

    def pairs(value: Any) -> Json:
        made = [[write_key(name), write(each)] for name, each in value.items()]
        return sorted(made, key=sort_key)

    return pairs


def _alternatives(shape: reflect.Alternatives) -> Encoder:
    if len(shape.members) == 1:
        write = _lazy(shape.members[0])
        return lambda value: None if value is None else write(value)
    writers = {each: _member(each) for each in shape.members}

    def alternative(value: Any) -> Json:
        return None if value is None else writers[value.__class__](value)

    return alternative


def _member(kind: object) -> Encoder:
    write = _lazy(kind)
    shape = shape_of(kind)
    if not isinstance(shape, reflect.Record):
        return write
    name = shape.type.__name__

    def tagged(value: Any) -> Json:
        data = write(value)
        data[TAG] = name
        return data

    return tagged


def _record(shape: reflect.Record) -> Encoder:
    # Fields that need no conversion have no encoder, which saves a call.
    fields = tuple(
        (each.name, _field_encoder(each.type), each.required, each.default)
        for each in shape.fields
    )

    def record(value: Any) -> Json:
        data = {}
        for name, write, required, default in fields:
            item = getattr(value, name)
            if not required and (item is default or item == default):
                continue
            data[name] = item if write is None else write(item)
        return data

    return record


def _field_encoder(kind: object) -> Encoder | None:
    shape = shape_of(kind)
    if isinstance(shape, reflect.Scalar):
        return float if shape.type is float else None
    return _lazy(kind)
