"""A three-node Galera cluster recovers from power loss without an operator."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from scripts.lab.cluster import Cluster
from scripts.lab.host import Host
from scripts.lab.topology import lab
from tests.lab.galera import TIMEOUT, is_serving, run_galera, skip_reason, sql

pytestmark = [
    pytest.mark.lab,
    pytest.mark.databases,
    pytest.mark.long,  # A variation of the how-to's test.
    pytest.mark.skipif(bool(skip_reason()), reason=skip_reason()),
]


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    """Form a cluster with an empty Galera database, and with n3 in standby."""
    with lab(nodes=3) as built:
        made = Cluster(built)
        run_galera(made, standby=built.nodes[2])
        yield made


def boot(cluster: Cluster, nodes: list[Host]) -> None:
    """Power the nodes on and start their daemons concurrently."""
    for each in nodes:
        each.power_on()
    with ThreadPoolExecutor() as pool:
        list(pool.map(cluster.start, nodes))


def is_waiting_for(cluster: Cluster, node: Host) -> bool:
    """Return whether `status` gives the agent's reason for not bootstrapping."""
    return f"waiting for {node.name}, whose data" in str(cluster.status())


def test_no_write_is_lost_when_all_nodes_lose_power(cluster: Cluster) -> None:
    """The bootstrap waits for all nodes, and is not by one that missed a write."""
    first, second, third = cluster.lab.nodes
    cluster.wait("the wait for n3", lambda: is_waiting_for(cluster, third), TIMEOUT)
    assert [sql(each, "SELECT 1") for each in (first, second)] == ["", ""]
    cluster.ctl(first, "online", third.name, "--yes", "--no-wait")
    cluster.wait("a cluster of three", lambda: is_serving(cluster), TIMEOUT)
    sql(first, "CREATE DATABASE shop; CREATE TABLE shop.t (i INT PRIMARY KEY)")
    sql(second, "INSERT INTO shop.t VALUES (1)")

    first.power_off()
    cluster.wait("a cluster of two", lambda: is_serving(cluster), TIMEOUT)
    sql(third, "INSERT INTO shop.t VALUES (2)")
    assert sql(second, "SELECT i FROM shop.t") == "1\n2"
    second.power_off()
    third.power_off()
    boot(cluster, [first, second, third])

    cluster.wait("a cluster of three again", lambda: is_serving(cluster), TIMEOUT)
    assert [sql(each, "SELECT i FROM shop.t") for each in cluster.lab.nodes] == [
        "1\n2"
    ] * 3

    cluster.ctl(first, "cleanup", "--yes", "--wait", timeout=TIMEOUT)
    cluster.ctl(first, "resource", "stop", "dbs", "--yes", "--wait", timeout=TIMEOUT)
    assert [each.pids("mariadbd") for each in cluster.lab.nodes] == [[], [], []]
    assert cluster.status()["failures"] == []
