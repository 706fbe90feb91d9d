"""Decode JSON from a remote member, which may be compromised.

Python's parser accepts numbers that the log cannot store, such as NaN, and a response
may be shown on an operator's terminal. Decoding delays the voter's heartbeats, and its
cost depends on the number of values rather than on the size.
"""

import json
import math
from typing import TypeVar

from clusterd.wire.codec import Codec
from clusterd.wire.encoders import Json
from clusterd.wire.errors import DecodingError

T = TypeVar("T")

_DIGITS_MAX = 18
_TEXT_MAX = 500
_MESSAGE_VALUES_MAX = 2_000
_RESPONSE_VALUES_MAX = 10_000


def decode_untrusted(codec: Codec[T], data: bytes) -> T:
    """Decode a value whose numbers are finite and fit 64 bits. Raises DecodingError."""
    return codec.from_data(_parse(data, _MESSAGE_VALUES_MAX))


def decode_for_display(codec: Codec[T], data: bytes) -> T:
    """Like `decode_untrusted`, and make every text short and printable."""
    try:
        return codec.from_data(_printable(_parse(data, _RESPONSE_VALUES_MAX)))
    except RecursionError:
        raise DecodingError("nested too deeply") from None


def _parse(data: bytes, values_max: int) -> Json:
    try:
        text = data.decode()
        _check_value_count(text, values_max)
        return json.loads(
            text, parse_constant=_float, parse_float=_float, parse_int=_int
        )
    except (ValueError, RecursionError) as error:
        raise DecodingError(f"invalid JSON: {error}") from None


def _check_value_count(text: str, limit: int) -> None:
    """Count the separators and opening brackets outside strings, without parsing."""
    unescaped = text.replace("\\\\", "").replace('\\"', "")
    outside = "".join(unescaped.split('"')[::2])
    if sum(map(outside.count, ",[{")) > limit:
        raise ValueError(f"more than {limit} values")


def _float(text: str) -> float:
    if not math.fabs(value := float(text)) < 10.0**_DIGITS_MAX:
        raise ValueError("a number is out of range")
    return value


def _int(text: str) -> int:
    if len(text.removeprefix("-")) > _DIGITS_MAX:
        raise ValueError("a number is out of range")
    return int(text)


def _printable(data: Json) -> Json:
    if isinstance(data, str):
        text = data[:_TEXT_MAX]
        return text if text.isprintable() else ascii(text)
    if isinstance(data, list):
        return [_printable(each) for each in data]
    if isinstance(data, dict):
        return {_printable(key): _printable(each) for key, each in data.items()}
    return data
