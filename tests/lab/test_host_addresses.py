"""Address resources in a real cluster, with the agents of ClusterLabs and our own."""

import json
from pathlib import Path
from signal import SIGCONT, SIGKILL, SIGSTOP

import pytest

from scripts.lab.cluster import Cluster
from scripts.lab.faults import GUARD
from scripts.lab.topology import NETWORK, lab

pytestmark = [
    pytest.mark.lab,
    pytest.mark.long,
    pytest.mark.skipif(
        not Path("/usr/lib/ocf/resource.d/heartbeat/IPaddr2").exists(),
        reason="needs the package resource-agents",
    ),
]

N = NETWORK
TIMEOUT = 40.0
FOUND = {f"{N}.50": 24, f"{N}.51": 24, "fd77::50": 64, "fd77::51": 64, "fd77::52": 64}
ON_LOOPBACK = [f"{N}.70", f"{N}.71", f"{N}.72"]
SOURCE = f"{N}.60"
ALL = {*FOUND, *ON_LOOPBACK, SOURCE}
V4, V6 = "cidr_netmask: 24, nic: eth0", "cidr_netmask: 64, nic: eth0"
CONFIGURATION = f"""\
cluster: {{name: demo}}
resources:
  vip4: {{agent: clusterd:VIP, params: {{ip: {N}.50}}}}
  vip6: {{agent: clusterd:VIP, params: {{ip: "fd77::50"}}}}
  addr4: {{agent: heartbeat:IPaddr2, params: {{ip: {N}.51, {V4}}}}}
  addr6: {{agent: heartbeat:IPaddr2, params: {{ip: "fd77::51", {V6}}}}}
  only6: {{agent: heartbeat:IPv6addr, params: {{ipv6addr: "fd77::52", {V6}}}}}
  l1: {{agent: heartbeat:IPaddr2, params: {{ip: {N}.70, {V4}, lvs_support: true}}}}
  l2: {{agent: heartbeat:IPaddr2, params: {{ip: {N}.71, {V4}}}}}
  l3: {{agent: clusterd:VIP, params: {{ip: {N}.72, nic: eth0}}}}
  ip: {{agent: heartbeat:IPaddr2, params: {{ip: {SOURCE}, {V4}}}}}
  src: {{agent: heartbeat:IPsrcaddr, params: {{ipaddress: {SOURCE}, cidr_netmask: 24}}}}
groups:
  g: {{members: [vip4, vip6, addr4, addr6, only6, l1, l2, l3, ip, src]}}
"""


def sh(node, script):
    return node.run(["sh", "-ec", script]).stdout


def addresses(node, nic="eth0"):
    """Return whether each of the cluster's addresses on `nic` has a lifetime."""
    (link,) = json.loads(sh(node, f"ip -j address show dev {nic}"))
    return {e["local"]: "dynamic" in e for e in link["addr_info"] if e["local"] in ALL}


def routes(node):
    """Return the main table; IPsrcaddr's own stop names the node as the source."""
    shown = json.loads(sh(node, "ip -j route")) + json.loads(sh(node, "ip -j -6 route"))
    return sorted(
        (e["dst"], e.get("gateway"), e.get("prefsrc") in ALL, "expires" in e)
        for e in shown
    )


def test_addresses_are_leased_and_leave_the_host_intact():
    with lab() as built:
        cluster = Cluster(built)
        for node in built.nodes:
            sh(node, f"ip address add fd77::{node.number}/64 dev eth0 nodad")
            sh(node, f"ip route replace default via {N}.254")
            for setting, value in (("arp_ignore", 1), ("arp_announce", 2)):
                sh(node, f"echo {value} > /proc/sys/net/ipv4/conf/all/{setting}")
            for ip in ON_LOOPBACK:
                sh(node, f"ip address add {ip}/32 dev lo")
        cluster.start_all()
        cluster.form(timing="default")
        first = built.nodes[1]
        before = routes(first)
        for ip, prefix in FOUND.items():
            nodad = "nodad" if ":" in ip else ""
            sh(first, f"ip address add {ip}/{prefix} dev eth0 {nodad}")

        def await_intact(node):
            def state():
                return addresses(node), addresses(node, "lo"), routes(node)

            wanted = ({}, dict.fromkeys(ON_LOOPBACK, False), before)
            try:
                cluster.wait("an intact host", lambda: state() == wanted, 15.0)
            finally:
                assert state() == wanted

        def await_holder(besides=None):
            def holders():
                nodes = (node for node in built.nodes if node is not besides)
                return [e for e in nodes if SOURCE in sh(e, "ip route show default")]

            cluster.wait("the group's last member", holders, TIMEOUT)
            (holder,) = holders()
            assert addresses(holder) == dict.fromkeys(ALL, True)
            return holder

        def await_all_nodes():
            cluster.wait(
                "all nodes", lambda: cluster.is_converged(cluster.status()), TIMEOUT
            )

        file = built.directory / "addresses.yaml"
        file.write_text(CONFIGURATION.replace(f"{N}.51", first.address))
        refused = cluster.ctl(first, "config", "apply", str(file), "--yes", check=False)
        assert refused.returncode
        assert "C157" in refused.stdout + refused.stderr

        # Found addresses are leased where they are, and stay up throughout.
        removals = built.directory / "removals"
        monitor = first.spawn(["ip", "-o", "monitor", "address"], removals)
        file.write_text(CONFIGURATION)
        cluster.apply(file)
        assert await_holder() is first
        for node in built.nodes:
            if node is not first:
                await_intact(node)

        # A guard without its state gets them back before their lifetime ends.
        first.send_signal(SIGSTOP, GUARD)
        sh(first, "rm /run/clusterd/guard.sock.held")
        first.send_signal(SIGKILL, GUARD)
        held = "cat /run/clusterd/guard.sock.held || true"
        cluster.wait("held", lambda: all(ip in sh(first, held) for ip in ALL), 10.0)
        lines = removals.read_text().splitlines()
        assert not [e for e in lines if e.startswith("Deleted") and "eth0" in e]

        # An orderly move: the agents' stop sees the addresses.
        second = built.nodes[0]
        cluster.ctl(first, "move", "g", second.name, "--yes", timeout=TIMEOUT)
        assert await_holder(first) is second
        await_intact(first)
        assert "vanished" not in cluster.log_of(first).read_text()

        # The lease ends.
        second.cut_off()
        third = await_holder(second)
        await_intact(second)
        second.reconnect()
        await_all_nodes()
        third = await_holder()

        # The lifetimes end while the guard is frozen.
        third.send_signal(SIGSTOP, GUARD)
        third.cut_off()
        cluster.wait("the lifetimes' end", lambda: not addresses(third), TIMEOUT)
        third.send_signal(SIGCONT, GUARD)
        await_intact(third)
        third.reconnect()
        await_all_nodes()
    monitor.wait()
