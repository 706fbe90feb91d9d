"""The agents' rtnetlink client against the running kernel."""

import pytest

from clusterd.netlink.route import RouteSocket, parse_ip

pytestmark = pytest.mark.process


def test_loopback_interface_and_address_are_found() -> None:
    kernel = RouteSocket()

    (here,) = kernel.find(parse_ip("127.0.0.1"))
    link = kernel.link("lo")
    kernel.close()

    assert link is not None
    assert (here.index, here.prefix) == (link.index, 8)
    assert not link.has_neighbours
