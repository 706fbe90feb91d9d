"""A node that can connect, but cannot be connected to, does not stay online."""

import pytest

from scripts.lab.address_observer import AddressObserver
from scripts.lab.cluster import Cluster
from scripts.lab.host import Host
from scripts.lab.topology import VIP, lab
from tests.lab.test_witness import ONE_VIP, as_file

pytestmark = pytest.mark.lab

TIMEOUT = 60.0
DEFAULT_DENY = """\
table inet host {
    chain in {
        type filter hook input priority 10; policy drop;
        ct state established,related accept
        iif lo accept
    }
}
"""


def _says(cluster: Cluster, node: Host, text: str) -> bool:
    return text in cluster.ctl(node, "status", check=False).stdout


def test_address_leaves_a_node_whose_firewall_blocks_the_log() -> None:
    with lab() as built:
        cluster = Cluster(built)
        cluster.start_all()
        cluster.form(timing="default")
        cluster.apply(as_file(built.directory, ONE_VIP))
        first, _, closed = built.nodes
        cluster.ctl(first, "move", "vip", closed.name, "--yes", "--wait")
        seen = AddressObserver(VIP)
        for node in built.nodes:
            assert node.pid is not None
            seen.watch(node.name, node.pid)
        rules = built.directory / "default-deny.nft"
        rules.write_text(DEFAULT_DENY)

        closed.run(["nft", "-f", str(rules)])
        cluster.ctl(closed, "node", "reload", "--process", "daemon", check=False)

        cluster.wait(
            "the address elsewhere",
            lambda: bool(seen.now) and closed.name not in seen.now,
            TIMEOUT,
        )
        for node, text in (
            (first, "its heartbeats arrive, but it gets no Raft log"),
            (closed, f"this node ({closed.name}) gets no Raft log"),
        ):
            cluster.wait(text, lambda n=node, t=text: _says(cluster, n, t), TIMEOUT)
        assert _says(cluster, first, f"node {closed.name} is offline")

        closed.run(["nft", "delete", "table", "inet", "host"])

        cluster.wait("healthy", lambda: cluster.is_healthy(cluster.status()), TIMEOUT)
        seen.stop()
        assert seen.overlap_seconds(0.0) == 0.0
