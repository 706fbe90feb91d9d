"""`algorithm: source-ip-port` with real proxies."""

import http.client
import socket
import struct
import subprocess
from contextlib import ExitStack, closing
from dataclasses import replace

import pytest

from clusterd.builtin_agents.haproxy.release import parse_release
from clusterd.model.load_balancer import (
    Algorithm,
    Listener,
    ListenerProtocol,
    Pool,
    VirtualAddress,
)
from tests.agents.declared_proxy import HAPROXY, Member, ask, needs_haproxy, new_proxy

pytestmark = [pytest.mark.process, needs_haproxy, pytest.mark.variation]

_RESET = struct.pack("ii", 1, 0)
"""Without TIME_WAIT, a client can use its port again at once."""


def bound(ip, port=0):
    """Return a socket whose address others may share."""
    own = socket.socket(socket.AF_INET6 if ":" in ip else socket.AF_INET)
    own.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    own.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _RESET)
    own.settimeout(10)
    own.bind((ip, port))
    return own


def free_ports(stack, ip, count):
    return [stack.enter_context(bound(ip)).getsockname()[1] for _ in range(count)]


def member_for(source, listener):
    """Return the member that serves two requests on a new connection."""
    with closing(http.client.HTTPConnection(*listener)) as connection:
        connection.sock = bound(*source)
        connection.sock.connect(listener)
        (member,) = {ask(connection).member for _ in range(2)}
    return member


def spec_of(proxy, ports, members):
    """Return a listener and a pool for HTTP on the first port, and for TCP."""
    entries = tuple(each.entry() for each in members)
    common = {"members": entries, "algorithm": Algorithm.SOURCE_IP_PORT, "check": None}
    pools = [Pool(name=e.value, protocol=e, **common) for e in ListenerProtocol]
    listeners = [
        Listener(name=pool.name, port=port, pool=pool.name, protocol=pool.protocol)
        for pool, port in zip(pools, ports, strict=True)
    ]
    return proxy.spec(listeners, pools)


@pytest.mark.parametrize("ips", [("127.0.0.1", "127.0.1.1"), ("::1",)], ids=["4", "6"])
def test_address_and_port_choose_the_same_member_on_every_proxy(ips):
    if parse_release(subprocess.check_output([HAPROXY, "-v"], text=True)) < (2, 6):
        pytest.skip("needs HAProxy 2.6")
    with ExitStack() as stack:
        members = [stack.enter_context(Member(name)) for name in "abc"]
        listeners = []
        for order in (members, members[::-1]):
            proxy = stack.enter_context(new_proxy())
            ip = ips[0] if ":" in ips[0] else proxy.ip
            with ExitStack() as reserved:
                ports = free_ports(reserved, ip, 2)
            spec = spec_of(proxy, ports, order)
            address = VirtualAddress(ip=ip, resource=spec.balancer.name)
            balancer = replace(spec.balancer, addresses=(address,))
            proxy.run("start", replace(spec, balancer=balancer))
            listeners += [(ip, port) for port in ports]
        ports = free_ports(stack, ips[0], 24)

        first, *others = (
            [member_for((ips[0], port), listener) for port in ports]
            for listener in (*listeners, listeners[0])
        )

        assert len(set(first)) > 1
        assert others == [first] * 4
        for ip in ips[1:]:
            assert [member_for((ip, port), listeners[0]) for port in ports] != first


def test_old_haproxy_refuses_the_algorithm_by_name():
    with new_proxy() as proxy, Member("a") as member:
        old = proxy.directory / "haproxy"
        old.write_text("#!/bin/sh\necho 'HAProxy version 2.4.22'\n")
        old.chmod(0o755)
        proxy.write(spec_of(proxy, (8000, 8001), [member]))

        outcome = proxy.resource.having(binary=str(old)).run("start")

    assert outcome.code == 1
    assert outcome.reason.startswith(
        "listeners.http.algorithm: `algorithm: source-ip-port` needs HAProxy 2.6,"
        " but this is 2.4; listeners.tcp.algorithm:"
    )
