"""The address that a node advertises to its peers."""

import pytest

from clusterd.daemon.membership.advertised_address import (
    AddressError,
    advertised_address,
    reject_loopback_names,
)
from clusterd.net.addresses import PEER_PORT


@pytest.mark.parametrize(
    ("requested", "address"),
    [
        pytest.param("192.0.2.7", f"192.0.2.7:{PEER_PORT}", id="IPv4"),
        pytest.param("192.0.2.7:9000", "192.0.2.7:9000", id="IPv4 with a port"),
        pytest.param("2001:db8::7", f"[2001:db8::7]:{PEER_PORT}", id="IPv6"),
        pytest.param("[2001:db8::7]", f"[2001:db8::7]:{PEER_PORT}", id="in brackets"),
        pytest.param("[2001:db8::7]:9000", "[2001:db8::7]:9000", id="IPv6 with a port"),
        pytest.param("node7", f"node7:{PEER_PORT}", id="a name"),
        pytest.param(
            "192.0.2.7, 198.51.100.7:9000",
            f"192.0.2.7:{PEER_PORT},198.51.100.7:9000",
            id="two links",
        ),
        pytest.param("node7.example:9000", "node7.example:9000", id="name and port"),
    ],
)
def test_requested_address_gets_the_default_port(requested: str, address: str) -> None:
    assert advertised_address(requested, None) == address


@pytest.mark.parametrize(
    "requested", ["node7:", "node7:http", "node7:0", "node7:65535", "node7:-1", "a:b:c"]
)
def test_invalid_port_is_rejected_and_quoted(requested: str) -> None:
    """65535 is invalid because the next port is used for joining."""
    with pytest.raises(AddressError, match="is not HOST or HOST:PORT") as caught:
        advertised_address(requested, None)

    assert f'"{requested}"' in str(caught.value)


def test_detected_loopback_address_is_rejected() -> None:
    with pytest.raises(AddressError, match="--address HOST"):
        advertised_address("", peer_address="127.0.0.1:7448")


LOOPBACK_NAME = "127.257:7447"
"""Not an IP literal, but the resolver turns it into 127.0.1.1 without DNS."""


@pytest.mark.parametrize("peer", [None, "192.0.2.1:7448"])
def test_name_that_resolves_to_loopback_is_rejected(peer: str | None) -> None:
    with pytest.raises(AddressError, match=r"127\.0\.1\.1.*/etc/hosts"):
        reject_loopback_names(f"192.0.2.7:7447,{LOOPBACK_NAME}", peer)


def test_intended_loopback_address_is_accepted() -> None:
    reject_loopback_names("127.0.0.1:7447,localhost:7447,[::1]:7447", None)
    reject_loopback_names(LOOPBACK_NAME, "127.0.0.1:7448")
