"""Erlang's external term format, as far as answers about a node need it.

Source: https://www.erlang.org/doc/apps/erts/erl_ext_dist.html.

| Erlang | Python |
| --- | --- |
| atom, binary | text |
| integer, float | the same |
| tuple, list, map | the same, lists of bytes too |
| pid, reference, function | `Opaque`: its bytes, to be sent back only |
"""

VERSION = b"\x83"
"""The byte before a term that stands alone."""
_ATOM, _SMALL_INTEGER, _INTEGER = 119, 97, 98
_TUPLE, _NIL, _LIST = 104, 106, 108
_TEXTS = {119: 1, 118: 2, 115: 1, 100: 2, 109: 4}
"""Atoms and binaries: how many bytes tell their length."""
_HEADS = {104: 1, 105: 4, 108: 4, 116: 4}
"""Tuples, lists, maps: how many bytes tell the number of their parts."""
_PIDS = {103: 9, 88: 12}
"""Pids: how many bytes follow the name of their node."""
_REFERENCES = {114: 1, 90: 4}
"""References: the same for their first part."""


class Opaque(bytes):
    """An encoded term that means nothing to us."""


def encode(term: object) -> bytes:
    """Write texts (as atoms), whole numbers, tuples and lists."""
    if isinstance(term, Opaque):
        return bytes(term)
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
    raise TypeError(f"no term for {term!r}")


def decode(data: bytes, at: int = 0) -> tuple[object, int]:
    """Read the term that begins at `at`; return it and where it ends.

    Raises ValueError for what is none, or of a kind that no answer has.
    """
    try:
        return _decode(data, at)
    except IndexError:
        raise ValueError("the term is cut off") from None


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
    return _rare(data, at, kind)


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
    _, at = _decode(data, at)  # What ends a list, usually the empty one.
    return parts, at


def _rare(data: bytes, at: int, kind: int) -> tuple[object, int]:
    start = at - 1
    if kind == 107:  # A list of bytes.
        size, at = _number(data, at, 2)
        return list(data[at : at + size]), at + size
    if kind == 110:  # A number beyond 32 bits.
        size, sign, at = data[at], data[at + 1], at + 2
        value = int.from_bytes(data[at : at + size], "little")
        return -value if sign else value, at + size
    if kind == 70:
        import struct  # noqa: PLC0415  # Few answers have one.

        return struct.unpack_from(">d", data, at)[0], at + 8
    if kind in _PIDS:
        _, at = _decode(data, at)
        return Opaque(data[start : at + _PIDS[kind]]), at + _PIDS[kind]
    if kind in _REFERENCES:
        size, at = _number(data, at, 2)
        _, at = _decode(data, at)
        at += _REFERENCES[kind] + 4 * size
        return Opaque(data[start:at]), at
    raise ValueError(f"no answer has a term of kind {kind}")


def _number(data: bytes, at: int, width: int) -> tuple[int, int]:
    return int.from_bytes(data[at : at + width], "big"), at + width
