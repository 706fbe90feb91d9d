"""A web service with the default timing, as a client of its address sees it."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager

import yaml

from scripts.lab.address_observer import AddressObserver
from scripts.lab.cluster import ROOT, Cluster
from scripts.lab.host import Host
from scripts.lab.testbed import boot_now
from scripts.lab.topology import VIP
from scripts.lab.traffic import Traffic, outage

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


class Service:
    """The cluster, a client that never pauses, and an observer of the address."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.client = cluster, cluster.lab.client
        self.holders = AddressObserver(VIP)
        for node in cluster.lab.nodes:
            self.holders.watch(node.name, node.pid)
        self.traffic = Traffic(self.client, VIP, 80, REQUEST_TIMEOUT)

    def configure(self, document: dict) -> list[Host]:
        """Apply a configuration; return the nodes, with the holder first."""
        cluster, nodes = self.cluster, self.cluster.lab.nodes
        for node in nodes:
            if not node.is_up:
                self.boot(node)
        self.await_all_votes()
        file = cluster.lab.directory / "pair.yaml"
        file.write_text(yaml.safe_dump(document))
        cluster.ctl(nodes[0], "config", "apply", str(file), "--yes", "--wait")
        self.wait("all resources", lambda: cluster.is_converged(cluster.status()))
        self.await_service()
        (name,) = self.holders.now
        return sorted(nodes, key=lambda each: each.name != name)

    def cut_power(self, node: Host) -> None:
        self.holders.unwatch(node.name)
        node.power_off()

    def boot(self, node: Host) -> None:
        node.power_on()
        self.holders.watch(node.name, node.pid)
        self.cluster.start(node)

    def problems(self, node: Host) -> set[str]:
        return {each["kind"] for each in self.cluster.status_of(node)["problems"]}

    def await_all_votes(self) -> None:
        def have_all() -> bool:
            status = self.cluster.status()
            return (
                self.cluster.has_all_nodes(status)
                and status["quorum"]["has"]
                and status["quorum"]["expected"] == len(self.cluster.lab.nodes)
            )

        self.wait("all votes", have_all)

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


@contextmanager
def observed_service(built) -> Iterator[Service]:
    cluster = Cluster(built)
    cluster.start_all()
    cluster.form(timing="default")
    made = Service(cluster)
    try:
        yield made
    finally:
        made.traffic.stop()
        made.holders.stop()
