"""The packet filter of a listening socket, for each address family."""

import socket
from ipaddress import ip_address

import pytest

from clusterd.net.server_sockets import enforce

pytestmark = pytest.mark.process


def connects(address, port):
    try:
        socket.create_connection((address, port), timeout=0.3).close()
    except TimeoutError:
        return False
    return True


@pytest.mark.parametrize(
    ("blocked", "free"), [("::1", "127.0.0.1"), ("127.0.0.1", "::1")]
)
def test_filter_drops_only_the_listed_addresses(blocked, free):
    others = [ip_address(f"2001:db8::{each}") for each in range(31)]
    options = {"family": socket.AF_INET6, "dualstack_ipv6": True}
    with socket.create_server(("::", 0), **options) as server:
        port = server.getsockname()[1]

        enforce(port, [*others, ip_address(blocked)], ())
        assert (connects(blocked, port), connects(free, port)) == (False, True)

        enforce(port, (), ())
        assert connects(blocked, port)
