"""Netlink message framing and canonical IP addresses."""

import socket
import struct

import pytest
from hypothesis import given
from hypothesis import strategies as st

from clusterd.netlink.addresses import Address, canonical
from clusterd.netlink.messages import attribute, frame, parse_attributes, unframe


@given(st.dictionaries(st.integers(1, 60), st.binary(max_size=40), max_size=8))
def test_attributes_are_padded_and_round_trip(wanted: dict[int, bytes]) -> None:
    packed = b"".join(attribute(kind, payload) for kind, payload in wanted.items())

    assert len(packed) % 4 == 0
    assert parse_attributes(packed) == wanted


def test_flag_bits_are_removed_from_the_attribute_type() -> None:
    assert parse_attributes(attribute(0x8000 | 5, b"four")) == {5: b"four"}


@given(st.binary(max_size=60))
def test_garbage_neither_raises_nor_loops(data: bytes) -> None:
    parse_attributes(data)
    list(unframe(data))


def test_datagram_is_split_into_all_its_messages() -> None:
    first = frame(20, 1, 7, b"body")
    second = frame(21, 0, 8, b"")

    messages = list(unframe(first + second))

    assert [(m.kind, m.flags, m.sequence, m.body) for m in messages] == [
        (20, 1, 7, b"body"),
        (21, 0, 8, b""),
    ]


def test_frame_starts_with_its_length() -> None:
    assert struct.unpack_from("=I", frame(20, 0, 1, b"12345")) == (21,)


@pytest.mark.parametrize(
    ("written", "kernel"),
    [
        ("2001:DB8::0:9", "2001:db8::9"),
        ("::ffff:192.0.2.1", "::ffff:192.0.2.1"),
        ("192.0.2.9", "192.0.2.9"),
    ],
)
def test_address_has_one_canonical_form(written: str, kernel: str) -> None:
    assert canonical(written) == kernel


@pytest.mark.parametrize("text", ["", "vip", "192.0.2", "192.0.2.256", "fe80::1%eth0"])
def test_invalid_address_is_quoted_in_the_error(text: str) -> None:
    with pytest.raises(ValueError, match="is not an IPv4 or IPv6 address"):
        canonical(text)


def test_family_follows_from_the_address() -> None:
    assert Address(ip="::1", prefix=128, nic="lo").family == socket.AF_INET6
    assert Address(ip="127.0.0.1", prefix=8, nic="lo").family == socket.AF_INET
