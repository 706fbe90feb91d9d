"""Encoding and decoding of Erlang's external term format."""

import pytest

from clusterd.builtin_agents.rabbitmq.erlang_terms import Opaque, decode, encode


@pytest.mark.parametrize(
    ("data", "term"),
    [
        # term_to_binary(T, [{minor_version, 2}]) of OTP 25 without its first byte.
        ("77026f6b", "ok"),
        ("6400026f6b", "ok"),
        ("6d00000003616263", "abc"),
        ("61ff", 255),
        ("62ffffffff", -1),
        ("6e0500000000000a", 42949672960),
        ("6e05010000000001", -4294967296),
        ("463ff8000000000000", 1.5),
        ("6a", []),
        ("6b0003010203", [1, 2, 3]),
        ("6c0000000277016177016 26a".replace(" ", ""), ["a", "b"]),
        ("680277026f6b61 07".replace(" ", ""), ("ok", 7)),
        ("74000000017701616101", {"a": 1}),
    ],
)
def test_term_is_decoded_up_to_its_end(data: str, term: object) -> None:
    assert decode(bytes.fromhex(data) + b"more") == (term, len(data) // 2)


@pytest.mark.parametrize(
    "term", ["ok", "", "rabbit@n1", 7, -1, (), [], ("a", ["b", ("c", 1)])]
)
def test_encoding_round_trips(term: object) -> None:
    data = encode(term)

    assert decode(data) == (term, len(data))


def test_pids_and_references_are_passed_through() -> None:
    node = encode("rabbit@n1")
    pid = Opaque(b"X" + node + bytes(12))
    reference = Opaque(b"Z\0\2" + node + bytes(12))
    data = encode((pid, reference, "end"))

    assert decode(data) == ((pid, reference, "end"), len(data))


def test_truncated_or_unsupported_term_is_an_error() -> None:
    with pytest.raises(ValueError, match="truncated"):
        decode(b"")
    with pytest.raises(ValueError, match="tag 1"):
        decode(b"\1")
