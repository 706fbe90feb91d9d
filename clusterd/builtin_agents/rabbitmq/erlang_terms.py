"""Encode and decode the subset of Erlang's external term format that RPCs need.

Source: https://www.erlang.org/doc/apps/erts/erl_ext_dist.html.

| Erlang | Python |
| --- | --- |
| atom, binary | text |
| integer, float | the same |
| tuple, list, map | the same, lists of bytes too |
| pid, reference, function | `Opaque`: its bytes, to be sent back only |
"""

VERSION = b"\x83"
"""The version byte that precedes a top-level term."""
_ATOM, _SMALL_INTEGER, _INTEGER = 119, 97, 98
_TUPLE, _NIL, _STRING, _LIST = 104, 106, 107, 108
_TEXTS = {119: 1, 118: 2, 115: 1, 100: 2, 109: 4}
"""Width in bytes of the length field, by atom or binary tag."""
_HEADS = {104: 1, 105: 4, 108: 4, 116: 4}
"""Width in bytes of the element count, by tuple, list or map tag."""
_PIDS = {103: 9, 88: 12}
"""Bytes that follow the node name, by pid tag."""
_REFERENCES = {114: 1, 90: 4}
"""Bytes of the creation field, by reference tag."""


class Opaque(bytes):
    """An encoded term that is passed through without being interpreted."""


def encode(term: object) -> bytes:
    """Encode text (as an atom), bytes (as a string), integers, tuples and lists."""
    if isinstance(term, Opaque):
        return bytes(term)
    if isinstance(term, bytes):
        return bytes([_STRING]) + len(term).to_bytes(2, "big") + term
    if isinstance(term, str):
        name = term.encode()
        return bytes([_ATOM, len(name)]) + name
    if isinstance(term, int):
        return bytes([_INTEGER]) + term.to_bytes(4, "big", signed=True)
    if isinstance(term, tuple):
        return bytes([_TUPLE, len(term)]) + b"".join(map(encode, term))
    if isinstance(term, list):
        parts = b"".join(map(encode, term))
        head = bytes([_LIST]) + len(term).to_bytes(4, "big") if term else b""
        return head + parts + bytes([_NIL])
    raise TypeError(f"cannot encode {term!r} as an Erlang term")


def decode(data: bytes, at: int = 0) -> tuple[object, int]:
    """Decode the term at offset `at`; return it and its end offset.

    Raises ValueError for a malformed or unsupported term.
    """
    try:
        return _decode(data, at)
    except IndexError:
        raise ValueError("truncated Erlang term") from None


def _decode(data: bytes, at: int) -> tuple[object, int]:
    kind, at = data[at], at + 1
    if kind == _NIL:
        return [], at
    if kind == _SMALL_INTEGER:
        return data[at], at + 1
    if kind == _INTEGER:
        return int.from_bytes(data[at : at + 4], "big", signed=True), at + 4
    if kind in _TEXTS:
        size, at = _number(data, at, _TEXTS[kind])
        return data[at : at + size].decode(errors="replace"), at + size
    if kind in _HEADS:
        return _compound(data, at, kind)
    return _decode_other(data, at, kind)


def _compound(data: bytes, at: int, kind: int) -> tuple[object, int]:
    size, at = _number(data, at, _HEADS[kind])
    parts = []
    for _ in range(2 * size if kind == 116 else size):
        part, at = _decode(data, at)
        parts.append(part)
    if kind == 116:
        # Keys of maps may be lists, which Python cannot have as keys.
        return {str(parts[each]): parts[each + 1] for each in range(0, 2 * size, 2)}, at
    if kind != _LIST:
        return tuple(parts), at
    _, at = _decode(data, at)  # The list's tail, usually nil.
    return parts, at


def _decode_other(data: bytes, at: int, kind: int) -> tuple[object, int]:
    start = at - 1
    if kind == _STRING:  # A list of bytes.
        size, at = _number(data, at, 2)
        return list(data[at : at + size]), at + size
    if kind == 110:  # A number beyond 32 bits.
        size, sign, at = data[at], data[at + 1], at + 2
        value = int.from_bytes(data[at : at + size], "little")
        return -value if sign else value, at + size
    if kind == 70:
        import struct  # noqa: PLC0415  # Few answers have one.

        if len(data) < at + 8:
            raise ValueError("truncated Erlang term")
        return struct.unpack_from(">d", data, at)[0], at + 8
    if kind in _PIDS:
        _, at = _decode(data, at)
        return Opaque(data[start : at + _PIDS[kind]]), at + _PIDS[kind]
    if kind in _REFERENCES:
        size, at = _number(data, at, 2)
        _, at = _decode(data, at)
        at += _REFERENCES[kind] + 4 * size
        return Opaque(data[start:at]), at
    raise ValueError(f"unsupported Erlang term tag {kind}")


def _number(data: bytes, at: int, width: int) -> tuple[int, int]:
    return int.from_bytes(data[at : at + width], "big"), at + width
