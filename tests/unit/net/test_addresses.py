"""Parsing and formatting of `host:port` addresses."""

import pytest

from clusterd.net.addresses import format_address, join_service_address, split_address
from clusterd.net.errors import NetworkError


@pytest.mark.parametrize(
    ("text", "parts"),
    [
        ("10.0.0.1:7600", ("10.0.0.1", 7600)),
        ("[fd00::1]:7600", ("fd00::1", 7600)),
        ("node1:7600", ("node1", 7600)),
    ],
)
def test_split_and_format_are_inverses(text: str, parts: tuple[str, int]) -> None:
    assert split_address(text) == parts
    assert format_address(*parts) == text


@pytest.mark.parametrize("text", ["", "node1", ":7600", "node1:", "node1:x", "a:70000"])
def test_invalid_address_is_rejected_with_a_hint(text: str) -> None:
    with pytest.raises(NetworkError, match="HOST:PORT"):
        split_address(text)


def test_join_port_is_the_peer_port_plus_one() -> None:
    assert join_service_address("10.0.0.1:7600") == "10.0.0.1:7601"
    assert join_service_address("[fd00::1]:7600") == "[fd00::1]:7601"
