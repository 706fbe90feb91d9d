"""The example's firewall for the provider network, probed from a tenant's host."""

import socket
from contextlib import ExitStack, suppress

import pytest

from scripts.lab.address_observer import socket_in
from scripts.lab.cluster import ROOT
from scripts.lab.topology import lab
from scripts.lab.waiting import wait_until

pytestmark = [pytest.mark.lab, pytest.mark.light, pytest.mark.variation_except_first]

FIREWALL = ROOT / "examples/openstack/provider-network.nft"
TCP, UDP = socket.SOCK_STREAM, socket.SOCK_DGRAM
SILENCE = 0.3
# The beginning of the management and provider addresses, and the prefix length.
FAMILIES = {
    "ipv4": ("203.0.113.", "198.51.100.", 24),
    "ipv6": ("2001:db8:1::", "2001:db8:100::", 64),
}


@pytest.fixture(params=FAMILIES)
def site(request):
    with lab(2, has_two_links=True) as built, ExitStack() as stack:
        yield Site(built, stack, *FAMILIES[request.param])


class Site:
    """A node that forwards, a tenant's host, and a host on the management network."""

    def __init__(self, built, stack, management, provider, length) -> None:
        (self.node, self.tenant), self.inner = built.nodes, built.client
        self.stack, self.directory = stack, built.directory
        self.management, self.provider = management, provider
        self.is_six = ":" in provider
        self.ip(self.tenant, "link set eth0 down")
        for host, address, device in (
            (self.node, f"{management}101", "eth0"),
            (self.node, f"{provider}101", "eth1"),
            (self.node, f"{provider}65", "eth1"),
            (self.tenant, f"{provider}102", "eth1"),
            (self.inner, f"{management}200", "eth0"),
        ):
            flag = "nodad" if self.is_six else ""
            self.ip(host, f"address replace {address}/{length} dev {device} {flag}")
        self.ip(self.tenant, f"route add default via {provider}101")
        self.ip(self.inner, f"route add default via {management}101")
        forwarding = ("net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1")
        self.node.run(["sysctl", "-w", *forwarding])

    def ip(self, host, words: str) -> str:
        return host.run(["ip", *words.split()]).stdout

    def load_firewall(self) -> None:
        for _ in range(2):  # As a reload of nftables.service does.
            self.node.run(["nft", "-f", str(FIREWALL)])
        for host in (self.node, self.tenant):
            self.ip(host, "neighbour flush all")

    def socket(self, host, kind, timeout=10.0):
        family = socket.AF_INET6 if self.is_six else socket.AF_INET
        opened = self.stack.enter_context(socket_in(host.pid, family, kind, 0))
        opened.settimeout(timeout)
        return opened

    def serve(self, host, kind, address, port):
        server = self.socket(host, kind)
        server.bind((address, port))
        if kind == TCP:
            server.listen()
        return server

    def reaches(self, source, server, address, timeout=10.0) -> bool:
        client, port = (
            self.socket(source, server.type, timeout),
            server.getsockname()[1],
        )
        server.settimeout(timeout)
        with suppress(OSError):
            client.connect((address, port))
            client.send(b"x")
            return server.type == TCP or server.recv(1) == b"x"
        return False

    def start_haproxy(self, *addresses: str) -> None:
        """Pass port 80 on to port 8080 of the tenant's host."""
        lines = ["listen site", "timeout connect 9s"]
        lines += [f"bind {each}:80 transparent" for each in addresses]
        lines += [f"server member {self.provider}102:8080\n"]
        (file := self.directory / "haproxy.cfg").write_text("\n".join(lines))
        self.node.spawn(["haproxy", "-f", str(file)], self.directory / "haproxy.log")
        wait_until(
            "the listeners",
            lambda: (
                self.node.run(["ss", "-ltn"]).stdout.count(":80 ") == len(addresses)
            ),
            timeout=30,
        )


def test_tenant_reaches_only_the_listeners_of_the_provider_network(site):
    node, tenant = site.node, site.tenant
    own, vip = f"{site.provider}101", f"{site.provider}65"
    management, inner = f"{site.management}101", f"{site.management}200"
    closed = []
    for kind in (TCP, UDP):
        everywhere = site.serve(node, kind, "", 7447)
        closed += [(everywhere, each) for each in (own, vip, management)]
        closed += [(site.serve(node, kind, e, 5000), e) for e in (own, management)]
        closed.append((site.serve(site.inner, kind, "", 5000), inner))
    member = site.serve(tenant, TCP, "", 8080)
    site.start_haproxy(vip, management)
    earlier = site.socket(tenant, TCP)
    earlier.connect((vip, 80))
    earlier_peer = site.stack.enter_context(member.accept()[0])
    assert all(site.reaches(tenant, *each) for each in closed)

    site.load_firewall()

    earlier_peer.send(b"old")
    assert earlier.recv(3) == b"old"
    client = site.socket(tenant, TCP)
    client.connect((vip, 80))
    site.stack.enter_context(member.accept()[0]).send(b"new")
    assert client.recv(3) == b"new"

    assert [each for each in closed if site.reaches(tenant, *each, SILENCE)] == []
    with pytest.raises(TimeoutError):  # The operator's own load balancer.
        site.socket(tenant, TCP, SILENCE).connect((management, 80))
    assert not site.reaches(node, closed[0][0], vip)
    for server, address in closed:
        assert address != management or site.reaches(site.inner, server, address)

    name_server, resolver = site.serve(tenant, UDP, "", 53), site.socket(node, UDP)
    resolver.sendto(b"?", (f"{site.provider}102", 53))
    asker = name_server.recvfrom(1)[1]
    site.socket(tenant, UDP).sendto(b"x", asker)
    name_server.sendto(b"!", asker)
    assert resolver.recv(1) == b"!"


def test_node_learns_the_path_mtu_through_the_firewall(site):
    far = "2001:db8:2::" if site.is_six else "192.0.2."
    router = site.tenant
    router.run(
        ["sysctl", "-w", f"net.ipv{6 if site.is_six else 4}.conf.all.forwarding=1"]
    )
    site.ip(router, "link add narrow up mtu 1300 type veth peer name end")
    site.ip(router, "link set end up")
    site.ip(router, f"route add {far}9 dev narrow")
    site.ip(site.node, f"route add {far}9 via {site.provider}102")
    site.load_firewall()

    def has_learnt() -> bool:
        site.socket(site.node, UDP).sendto(bytes(1400), (f"{far}9", 9))
        return "mtu 1300" in site.ip(site.node, f"route get {far}9")

    wait_until("the path MTU", has_learnt, timeout=10, interval=0.2)
