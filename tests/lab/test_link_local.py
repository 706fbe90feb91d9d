"""One link-local address on several interfaces: each copy has its own owner.

Resources have `fe80::1` on eth0 and eth1, and the host has it on eth2.
"""

import json
import os
import socket
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from signal import SIGKILL

import pytest

from clusterd.host.helpers.guard_protocol import Expect, Hold
from clusterd.host.helpers.runner_protocol import Exited, Run
from clusterd.netlink import nftables
from clusterd.netlink.addresses import Address
from clusterd.runner.address_leases import AddressLeases
from clusterd.runner.loop import Loop
from scripts.lab.cluster import Cluster
from scripts.lab.topology import lab
from scripts.lab.waiting import wait_until
from tests.agents.runner import AGENTS, Resource
from tests.lab.guard_process import GuardProcess
from tests.lab.leased_addresses import Guard, later, sh
from tests.lab.two_hosts import TwoHosts, boottime, inside

pytestmark = [
    pytest.mark.lab,
    pytest.mark.light,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root for namespaces"),
]

IP = "fe80::1"
LEASED = {"eth0": "leased", "eth1": "leased", "eth2": "permanent"}
HOST_ONLY = {"eth2": "permanent"}


@pytest.fixture
def hosts():
    with TwoHosts() as hosts, inside(hosts.server):
        for nic in ("eth1", "eth2"):
            sh(f"ip link add {nic} up type veth peer name {nic} netns {hosts.client}")
        for nic in LEASED:
            client = f"ip -n {hosts.client}"
            sh(f"{client} link set {nic} up")
            sh(f"{client} address add fe80::2/64 dev {nic} nodad")
        add("eth2")
        yield hosts


def add(nic):
    sh(f"ip address add {IP}/64 dev {nic} nodad")


def copies():
    return {
        link["ifname"]: "leased" if each.get("dynamic") else "permanent"
        for link in json.loads(sh("ip -j address"))
        for each in link["addr_info"]
        if each["local"] == IP
    }


def answers(hosts, nic, attempts=2):
    """Return whether a datagram to the address on this link is answered."""
    with inside(hosts.client):
        client = socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)
        link = socket.if_nametoindex(nic)
    with client, socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) as server:
        server.bind((IP, 0, 0, socket.if_nametoindex(nic)))
        for each in (client, server):
            each.settimeout(0.2)
        for _ in range(attempts):
            with suppress(TimeoutError):
                client.sendto(b"?", (IP, server.getsockname()[1], 0, link))
                server.sendto(*server.recvfrom(1))
                return client.recv(1) == b"?"
    return False


@contextmanager
def leased_guard(hosts, directory):
    with GuardProcess(hosts, directory) as guard:
        lease(guard, 600)
        yield guard


def lease(guard, seconds):
    daemon = guard.connect()
    daemon.lease(seconds)
    daemon.wait_for_event("heard")
    return daemon


def vip(guard, nic):
    return Resource(
        agent=AGENTS / "VIP",
        directory=guard.path.parent,
        instance=nic,
        parameters={"ip": IP, "prefix": "64", "nic": nic, "announce_count": "1"},
        extra={"CLUSTERD_GUARD": str(guard.path)},
    )


def call(action, nic):
    """Return the runner's call of a third-party agent."""
    environment = {
        "OCF_RESOURCE_PROVIDER": "heartbeat",
        "OCF_RESOURCE_TYPE": "IPaddr2",
        "OCF_RESKEY_ip": IP,
        "OCF_RESKEY_nic": nic,
    }
    argv = ("IPaddr2", action)
    return Run(run=nic, argv=argv, instance=nic, environment=environment, leased=True)


def run_third_party(runner, action, nic):
    request = call(action, nic)
    assert runner.before_call(request) is None
    if action == "start":
        add(nic)
    return runner.after_call(request, Exited(run=nic, status=0)).status


def test_vips_start_and_stop_independently_and_end_with_the_lease(hosts, tmp_path):
    with leased_guard(hosts, tmp_path) as guard:
        first, second = vip(guard, "eth0"), vip(guard, "eth1")
        assert first.run("start").code == 0
        assert [second.run(e).code for e in ("monitor", "stop", "start")] == [7, 0, 0]
        assert copies() == LEASED

        assert [first.run(each).code for each in ("stop", "monitor")] == [0, 7]
        assert second.run("monitor").code == 0
        assert copies() == {"eth1": "leased", **HOST_ONLY}
        assert answers(hosts, "eth1", 50)

        assert first.run("start").code == 0
        guard.signal(SIGKILL)
        guard.start()
        held = guard.connect().request(verb="status")["held"]
        assert {each["nic"] for each in held} == {"eth0", "eth1"}

        lease(guard, 0.3).wait_for_event("released")
        assert copies() == HOST_ONLY
        assert answers(hosts, "eth2", 50)


def test_filter_silences_only_the_leased_copies_of_a_frozen_guard(
    hosts, tmp_path, monkeypatch
):
    monkeypatch.setattr(nftables, "GUARDED_AFTER_LEASE", 600.0)
    held = Address(ip=IP, prefix=64, nic="eth0")
    sh("ip link property add dev eth1 altname uplink")
    with closing(Guard(tmp_path)) as guard:
        guard.leases.hold(Hold(resource="a", address=held), later())
        guard.leases.expect(Expect(resource="b", ip=IP, nic="uplink"), later())
        add("eth1")
        # An administrator can save the rules and load them again.
        sh('saved=$(nft list ruleset); nft flush ruleset; echo "$saved" | nft -f -')
        assert all(answers(hosts, nic, 50) for nic in LEASED)

        until = later(1.0)
        guard.leases.renew(until)
        guard.addresses.put(held, valid=600)  # Leave the work to the filter.
        wait_until("the lease to end", lambda: boottime() > until + 0.1, timeout=60)

        assert [answers(hosts, nic) for nic in ("eth0", "eth1")] == [False, False]
        assert answers(hosts, "eth2", 50)
        guard.leases.release_all()
        assert copies() == HOST_ONLY


def test_removal_of_one_copy_leaves_the_other_and_its_routes(hosts, tmp_path):
    with closing(Guard(tmp_path)) as guard:
        for nic, network in (("eth0", "fd00::/64"), ("eth1", "fd01::/64")):
            address = Address(ip=IP, prefix=64, nic=nic)
            guard.leases.hold(Hold(resource=nic, address=address), later())
            sh(f"ip route add {network} dev {nic} src {IP}")

        sh(f"ip address del {IP}/64 dev eth0")

        assert [each.resource for each in guard.poll()] == ["eth0"]
        guard.leases.renew(later(60))
        assert copies() == {"eth1": "leased", **HOST_ONLY}
        assert "src" not in sh("ip -6 route show fd00::/64")
        assert f"src {IP}" in sh("ip -6 route show fd01::/64")


def test_third_party_agents_get_a_lease_for_each_copy(hosts, tmp_path):
    with (
        leased_guard(hosts, tmp_path) as guard,
        closing(AddressLeases(guard.path, Loop())) as runner,
    ):
        assert [run_third_party(runner, "start", e) for e in ("eth0", "eth1")] == [0, 0]
        assert copies() == LEASED

        assert run_third_party(runner, "stop", "eth0") == 0

        assert copies() == {"eth1": "leased", **HOST_ONLY}


ROUTER = """\
cluster: {name: demo}
resources:
  a: {agent: clusterd:VIP, params: {ip: "fe80::1/64", nic: eth0}}
  b: {agent: clusterd:VIP, params: {ip: "fe80::1/64", nic: lan}}
  c: {agent: heartbeat:IPaddr2, params: {ip: "fe80::5", cidr_netmask: 64, nic: eth0}}
  d: {agent: heartbeat:IPaddr2, params: {ip: "fe80::5", cidr_netmask: 64, nic: lan}}
groups:
  router: {members: [a, c, b, d]}
"""


@pytest.mark.long
@pytest.mark.skipif(
    not Path("/usr/lib/ocf/resource.d/heartbeat/IPaddr2").exists(),
    reason="needs the package resource-agents",
)
def test_cluster_runs_stops_and_fails_over_both_copies():
    first = {("eth0", "fe80::1"), ("eth0", "fe80::5")}
    both = first | {("lan", ip) for _, ip in first}

    def leased(node):
        return {
            (link["ifname"], each["local"])
            for link in json.loads(node.run(["ip", "-j", "address"]).stdout)
            for each in link["addr_info"]
            if each["local"] in ("fe80::1", "fe80::5") and each.get("dynamic")
        }

    with lab() as built:
        cluster, file = Cluster(built), built.directory / "router.yaml"

        def await_holder(wanted, besides=None):
            def holders():
                nodes = (each for each in built.nodes if each is not besides)
                return [each for each in nodes if leased(each) == wanted]

            cluster.wait(f"a node with {wanted}", holders, 60.0)
            return holders()[0]

        for node in built.nodes:
            script = "ip link add lan up type veth peer name far; ip link set far up"
            node.run(["sh", "-ec", script])
        cluster.start_all()
        cluster.form(timing="default")
        file.write_text(ROUTER)
        cluster.apply(file)
        holder = await_holder(both)

        cluster.ctl(holder, "resource", "stop", "b", "--yes", timeout=60.0)
        assert await_holder(first) is holder
        cluster.ctl(holder, "resource", "start", "b", "--yes", timeout=60.0)
        assert await_holder(both) is holder
        assert " failed" not in cluster.ctl(holder, "history").stdout

        holder.cut_off()
        await_holder(both, besides=holder)
        assert not leased(holder)
