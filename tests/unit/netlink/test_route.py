"""Address parsing and route selection, without a kernel."""

import ipaddress

import pytest
from hypothesis import given
from hypothesis import strategies as st

from clusterd.netlink.route import Route, best_routes, format_ip, parse_ip


def route(network: str, index: int, *, is_direct: bool = True) -> Route:
    """Build a route from its usual notation."""
    parsed = ipaddress.ip_network(network)
    packed = b"" if parsed.prefixlen == 0 else parsed.network_address.packed
    gateway = b"" if is_direct else b"\xc0\x00\x02\x01"
    return Route(packed, parsed.prefixlen, index, gateway=gateway)


@pytest.mark.parametrize(
    ("text", "canonical"),
    [
        ("192.0.2.1", "192.0.2.1"),
        ("2001:0DB8:0:0::1", "2001:db8::1"),
        ("::ffff:192.0.2.1", "::ffff:192.0.2.1"),
    ],
)
def test_address_has_one_canonical_form(text: str, canonical: str) -> None:
    assert format_ip(parse_ip(text)) == canonical


@pytest.mark.parametrize(
    "text", ["", "300.1.1.1", "1.2.3", "::1%lo", "host", "1::2::3"]
)
def test_invalid_address_is_rejected(text: str) -> None:
    with pytest.raises(ValueError, match="IPv4 or IPv6"):
        parse_ip(text)


@given(
    ip=st.ip_addresses(v=4),
    network=st.ip_addresses(v=4),
    prefix=st.integers(min_value=0, max_value=32),
)
def test_route_covers_exactly_its_network(
    ip: ipaddress.IPv4Address, network: ipaddress.IPv4Address, prefix: int
) -> None:
    net = ipaddress.ip_network((network, prefix), strict=False)

    covers = route(str(net), 1).covers(ip.packed)

    assert covers == (ip in net)


@pytest.mark.parametrize(
    ("routes", "indexes"),
    [
        pytest.param([route("192.0.2.0/24", 1)], [1], id="the only one"),
        pytest.param(
            [route("192.0.0.0/16", 1), route("192.0.2.0/24", 2)], [2], id="longest"
        ),
        pytest.param(
            [route("192.0.2.0/24", 1), route("192.0.2.0/24", 2)], [1, 2], id="a tie"
        ),
        pytest.param(
            [route("192.0.2.0/28", 1, is_direct=False), route("192.0.2.0/24", 2)],
            [2],
            id="on the link before behind a gateway",
        ),
        pytest.param(
            [route("0.0.0.0/0", 3, is_direct=False)], [3], id="the default at last"
        ),
        pytest.param([route("198.51.100.0/24", 1)], [], id="none"),
    ],
)
def test_best_route_is_direct_then_longest_prefix(
    routes: list[Route], indexes: list[int]
) -> None:
    found = best_routes(routes, parse_ip("192.0.2.10"))

    assert [each.index for each in found] == indexes
