"""A node whose firewall passes heartbeats but not the log does not stay online."""

from collections.abc import Callable

import pytest

from scripts.lab.address_observer import AddressObserver
from scripts.lab.cluster import Cluster
from scripts.lab.host import Host
from scripts.lab.topology import VIP, lab
from tests.lab.observed_cluster import ONE_VIP, as_file

pytestmark = [pytest.mark.lab, pytest.mark.variation]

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
ONLY_SMALL = """\
table inet host {
    chain in {
        type filter hook input priority 10; policy accept;
        iif != lo meta length > 1200 drop
    }
}
"""


def _restart_daemon(cluster: Cluster, node: Host) -> None:
    """End the connections that the firewall still passes as established."""
    cluster.ctl(node, "node", "reload", "--process", "daemon", check=False)


def _commit_large_entry(cluster: Cluster, _: Host) -> None:
    file = as_file(cluster.lab.directory, ONE_VIP + "# padding\n" * 500)
    words = ("config", "apply", str(file), "--yes", "--no-wait")
    cluster.ctl(cluster.lab.nodes[0], *words)


def _says(cluster: Cluster, node: Host, text: str) -> bool:
    return text in " ".join(cluster.ctl(node, "status", check=False).stdout.split())


@pytest.mark.parametrize(
    ("firewall", "provoke"),
    [
        pytest.param(DEFAULT_DENY, _restart_daemon, id="no inbound connections"),
        pytest.param(
            ONLY_SMALL, _commit_large_entry, id="small packets", marks=pytest.mark.long
        ),
    ],
)
def test_address_can_be_moved_from_a_node_whose_firewall_blocks_the_log(
    firewall: str, provoke: Callable[[Cluster, Host], None]
) -> None:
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
        rules = built.directory / "firewall.nft"
        rules.write_text(firewall)

        closed.run(["nft", "-f", str(rules)])
        provoke(cluster, closed)

        for node, text in (
            (first, "its heartbeats arrive, but it gets no Raft log"),
            (closed, f"this node ({closed.name}) gets no Raft log"),
        ):
            cluster.wait(text, lambda n=node, t=text: _says(cluster, n, t), TIMEOUT)
        assert seen.now == (closed.name,)
        cluster.ctl(first, "move", "vip", first.name, "--yes", "--no-wait")
        cluster.wait("the address moves", lambda: seen.now == (first.name,), TIMEOUT)
        offline = f"node {closed.name} is offline"
        cluster.wait(offline, lambda: _says(cluster, first, offline), TIMEOUT)
        closed.run(["nft", "delete", "table", "inet", "host"])

        cluster.wait("healthy", lambda: cluster.is_healthy(cluster.status()), TIMEOUT)
        seen.stop()
        assert seen.overlap_seconds(0.0) == 0.0
