"""The routes of an imported keepalived.conf are put back, like its address."""

import time

import pytest

from scripts.lab.cluster import Cluster
from scripts.lab.topology import lab
from scripts.lab.waiting import wait_until

pytestmark = [pytest.mark.lab, pytest.mark.variation]

INSTANCE = """\
vrrp_instance {name} {{
    interface pub0
    virtual_ipaddress {{
        {address}
    }}
    virtual_routes {{
        default via 198.51.100.1 dev pub0
        {routes}
    }}
}}
"""
ROUTES = """\
src 198.51.100.2 to 10.1.0.0/16 via 198.51.100.1 table 7 metric 5
blackhole 10.2.0.0/16
fd01::/64 via fe80::1 dev pub0
10.3.0.0/16 dev side0
"""
LINKS = """
for name in pub side; do
    ip link add ${name}0 type veth peer name ${name}1
    ip link set ${name}0 up; ip link set ${name}1 up
done
"""
SHOW = "ip route show table all proto 18 | sed 's/ linkdown//' | sort"
FLAP = r"printf 'link set pub0 down\nlink set pub0 up\n' | ip -batch -"
LIMIT = 3.0
"""Seconds. It allows for a loaded machine, and is well below the monitor interval."""


class Gateway:
    """One node with two instances that share the default route."""

    def __init__(self, built):
        self.node, self.cluster = built.nodes[0], Cluster(built)
        self.cluster.start_all()
        self.cluster.form(timing="default")
        self.shell(LINKS)
        source, site = (
            built.directory / "keepalived.conf",
            built.directory / "site.yaml",
        )
        source.write_text(
            INSTANCE.format(name="a", address="198.51.100.2/29", routes=ROUTES)
            + INSTANCE.format(name="b", address="203.0.113.2/29", routes="")
        )
        self.ctl(f"config import {source} --out {site}")
        self.ctl(f"config apply {site} --yes --no-wait")
        self.cluster.wait("the routes", lambda: len(self.routes()) == 5, 60.0)
        self.ctl("wait")
        self.complete = self.routes()

    def shell(self, script):
        return self.node.run(["sh", "-ec", script]).stdout

    def ctl(self, words):
        return self.cluster.ctl(self.node, *words.split()).stdout

    def routes(self):
        return self.shell(SHOW).splitlines()

    def history(self):
        entries = self.cluster.request("history", {"limit": 500})["entries"]
        return [each["kind"] for each in entries]

    def await_repair(self, damage, limit=LIMIT):
        self.shell(damage)
        began = time.monotonic()
        wait_until(
            f"the routes after `{damage}`",
            lambda: self.routes() == self.complete,
            timeout=limit,
            interval=0.05,
            describe=lambda: (self.routes(), self.cluster.describe_state()),
        )
        print(f"MEASURED {damage}: {time.monotonic() - began:.2f} s")  # noqa: T201  # The result.
        self.cluster.wait("OK", lambda: self.cluster.status()["health"] == "OK", 20.0)


@pytest.fixture(scope="module")
def gateway():
    with lab(nodes=1) as built:
        yield Gateway(built)


def test_routes_are_put_back_without_a_failure(gateway):
    for damage in (FLAP, "ip route del 10.2.0.0/16", "ip -4 address flush dev pub0"):
        gateway.await_repair(damage)

    assert "repaired" in gateway.history()
    assert "failed" not in gateway.history()


@pytest.mark.long
def test_routes_return_after_an_outage_that_the_link_check_notices(gateway):
    gateway.await_repair("ip link set side0 down; sleep 3; ip link set side0 up", 20.0)

    assert "failed" not in gateway.history()


@pytest.mark.long
def test_shared_route_is_reported_while_it_cannot_be_added(gateway):
    """The gateway of the default route is in the subnet of `a` alone."""
    gateway.ctl("resource stop a --yes --wait")
    assert len(gateway.routes()) == 1
    gateway.shell("ip route del default via 198.51.100.1")

    gateway.cluster.wait(
        "the problem", lambda: "cannot add route" in str(gateway.cluster.status()), 20.0
    )
    gateway.ctl("resource start a --yes --no-wait")
    gateway.await_repair("true", 20.0)
    gateway.ctl("resource stop b --yes --wait")
    assert gateway.routes() == gateway.complete
    gateway.ctl("resource stop a --yes --wait")
    assert gateway.routes() == []
