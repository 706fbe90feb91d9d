"""Two nodes with the default timing, as a client of their address sees them.

The tests share one pair. `test_packaged_pairs.py` has reboots, fencing and disks.
"""

import json
import signal
import sys
import time
from collections.abc import Iterator

import pytest
import yaml

from scripts.lab.address_observer import AddressObserver
from scripts.lab.cluster import DAEMON, ROOT, Cluster
from scripts.lab.faults import GUARD
from scripts.lab.host import Host
from scripts.lab.switch import paths_among
from scripts.lab.testbed import boot_now
from scripts.lab.topology import VIP, lab
from scripts.lab.traffic import Traffic, outage

pytestmark = pytest.mark.lab

TIMEOUT = 60.0
REQUEST_TIMEOUT = 0.9
"""Seconds; less than TCP waits before it repeats a lost SYN."""
PAST_THE_LEASE = 5.0
SERVICE = f"{sys.executable} -IS {ROOT}/scripts/lab/storm/service.py"
RESOURCES = {
    "vip": {"agent": "clusterd:VIP", "params": {"ip": f"{VIP}/24"}},
    "app": {
        "agent": "clusterd:Process",
        "params": {"command": f"{SERVICE} app - 80", "check": "tcp:80"},
    },
}
GROUP = {"resources": RESOURCES, "groups": {"web": {"members": ["app", "vip"]}}}
KEEPALIVED = f"""\
vrrp_instance web {{
    state BACKUP
    nopreempt
    interface eth0
    virtual_router_id 7
    priority 100
    virtual_ipaddress {{
        {VIP}/24
    }}
}}
"""


class Pair:
    """The cluster, a client that never pauses, and an observer of the address."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.client = cluster, cluster.lab.client
        self.holders = AddressObserver(VIP)
        for node in cluster.lab.nodes:
            self.holders.watch(node.name, node.pid)
        self.traffic = Traffic(self.client, VIP, 80, REQUEST_TIMEOUT)

    def configure(self, document: dict) -> tuple[Host, Host]:
        """Apply a configuration; return the holder and the idle node."""
        cluster, nodes = self.cluster, self.cluster.lab.nodes
        for node in nodes:
            if not node.is_up:
                self.boot(node)
        self.await_both_votes()
        file = cluster.lab.directory / "pair.yaml"
        file.write_text(yaml.safe_dump(document))
        cluster.ctl(nodes[0], "config", "apply", str(file), "--yes", "--wait")
        self.wait("all resources", lambda: cluster.is_converged(cluster.status()))
        self.await_service()
        (name,) = self.holders.now
        holder, idle = sorted(nodes, key=lambda each: each.name != name)
        return holder, idle

    def cut_power(self, node: Host) -> None:
        self.holders.unwatch(node.name)
        node.power_off()

    def boot(self, node: Host) -> None:
        node.power_on()
        self.holders.watch(node.name, node.pid)
        self.cluster.start(node)

    def problems(self, node: Host) -> set[str]:
        return {each["kind"] for each in self.cluster.status_of(node)["problems"]}

    def await_both_votes(self) -> None:
        def have_both() -> bool:
            status = self.cluster.status()
            return (
                self.cluster.has_all_nodes(status)
                and status["quorum"]["has"]
                and status["quorum"]["expected"] == 2
            )

        self.wait("two votes", have_both)

    def await_service(self) -> None:
        since = boot_now()
        self.wait("answers for the client", lambda: self.traffic.is_served(since))

    def assert_uninterrupted(self, since: float) -> None:
        self.await_service()
        assert outage(self.traffic.since(since)).failed == 0
        assert self.holders.vacant_seconds(since) == 0
        assert self.holders.overlap_seconds(since) == 0

    def wait(self, what: str, condition) -> None:
        self.cluster.wait(what, condition, TIMEOUT)


@pytest.fixture(scope="module")
def pair() -> Iterator[Pair]:
    with lab(2) as built:
        cluster = Cluster(built)
        cluster.start_all()
        cluster.form(timing="default")
        made = Pair(cluster)
        try:
            yield made
        finally:
            made.traffic.stop()
            made.holders.stop()


@pytest.fixture(scope="module")
def imported(pair: Pair) -> dict:
    """Return the conversion of KEEPALIVED, with a server on each node."""
    cluster, node = pair.cluster, pair.cluster.lab.alive()[0]
    source, out = (cluster.lab.directory / e for e in ("keepalived.conf", "site.yaml"))
    source.write_text(KEEPALIVED)
    cluster.ctl(node, "config", "import", str(source), "--out", str(out))
    document = yaml.safe_load(out.read_text())
    document["resources"]["app"] = RESOURCES["app"]
    document["clones"]["apps"] = {"resource": "app"}
    return document


def test_power_cut_of_the_idle_node_loses_no_request(pair: Pair) -> None:
    holder, idle = pair.configure(GROUP)
    began = boot_now()

    pair.cut_power(idle)
    time.sleep(PAST_THE_LEASE)
    pair.wait("the report", lambda: "recovery-paused" in pair.problems(holder))
    assert not pair.cluster.status_of(holder)["quorum"]["has"]
    pair.boot(idle)
    pair.await_both_votes()

    pair.assert_uninterrupted(began)


def test_stopped_daemon_leaves_its_peer_quorum_and_gets_its_vote_back(pair: Pair):
    cluster, (holder, idle) = pair.cluster, pair.configure(GROUP)
    began = boot_now()

    idle.send_signal(signal.SIGTERM, DAEMON)
    pair.wait("the daemon's exit", lambda: not idle.pids(DAEMON))
    time.sleep(PAST_THE_LEASE)
    quorum = cluster.status_of(holder)["quorum"]
    assert (quorum["has"], quorum["expected"]) == (True, 1)
    cluster.ctl(holder, "resource", "create", "new", "clusterd:Dummy", "--yes")
    cluster.start(idle)
    pair.await_both_votes()

    assert cluster.holder(cluster.status_of(idle), "new") is holder
    pair.assert_uninterrupted(began)


def test_tiebreaker_on_a_share_fails_over_after_a_power_cut(pair: Pair) -> None:
    share = pair.cluster.lab.directory / "share"
    share.mkdir()
    properties = {"properties": {"tiebreaker": str(share)}}
    holder, idle = pair.configure({**GROUP, "cluster": properties})
    pair.wait("the tie-breaker", lambda: not pair.problems(idle))

    pair.cut_power(holder)
    pair.wait("the failover", lambda: pair.holders.now == (idle.name,))
    pair.await_service()
    assert pair.cluster.status_of(idle)["quorum"]["has"]
    returned = boot_now()
    pair.boot(holder)
    pair.await_both_votes()
    pair.wait("the tie-breaker again", lambda: not pair.problems(idle))

    pair.assert_uninterrupted(returned)


def test_imported_pair_fails_over_within_5_s_of_a_power_cut(pair: Pair, imported):
    holder, idle = pair.configure(imported)
    began = boot_now()

    pair.cut_power(holder)
    pair.wait("the failover", lambda: pair.holders.now == (idle.name,))
    pair.await_service()

    assert outage(pair.traffic.since(began)).seconds < 5.0
    assert "isolated" in pair.problems(idle)


def test_imported_pair_keeps_its_holder_beside_a_hung_guard(pair: Pair, imported):
    cluster, (holder, _) = pair.cluster, pair.configure(imported)
    began, guards = boot_now(), set(holder.pids(GUARD))

    holder.send_signal(signal.SIGSTOP, GUARD)
    pair.wait("a new guard", lambda: set(holder.pids(GUARD)) - guards)
    time.sleep(PAST_THE_LEASE)
    pair.await_both_votes()

    assert "its lease ended" in cluster.ctl(holder, "history").stdout
    pair.assert_uninterrupted(began)


def test_imported_pair_has_one_holder_within_2_s_of_contact(pair: Pair, imported):
    nodes, switch = pair.configure(imported), pair.cluster.lab.switch
    heal = switch.drop_randomly(paths_among(nodes), 100)
    pair.wait("two holders", lambda: len(pair.holders.now) == 2)

    heal()
    healed = boot_now()
    pair.wait("one holder", lambda: len(pair.holders.now) == 1)
    pair.await_both_votes()

    (name,) = pair.holders.now
    link = pair.cluster.lab.node(name).run(["ip", "-j", "link", "show", "eth0"])
    mac = json.loads(link.stdout)[0]["address"]
    entry = ["ip", "neighbour", "show", VIP]
    pair.wait("the client's ARP entry", lambda: mac in pair.client.run(entry).stdout)
    pair.await_service()
    assert pair.holders.overlap_seconds(healed) < 2.0
    assert pair.holders.vacant_seconds(healed) == 0
    # The client would find the holder by itself too, but only after many seconds.
    assert outage(pair.traffic.since(healed)).seconds < 2.0
