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
    pytest.mark.skipif(bool(skip_reason()), reason=skip_reason()),
]


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    """Form a cluster with an empty Galera database."""
    with lab(nodes=3) as built:
        made = Cluster(built)
        run_galera(made)
        yield made


def boot(cluster: Cluster, nodes: list[Host]) -> None:
    """Power the nodes on and start their daemons concurrently."""
    for each in nodes:
        each.power_on()
    with ThreadPoolExecutor() as pool:
        list(pool.map(cluster.start, nodes))


def test_no_write_is_lost_when_all_nodes_lose_power(cluster: Cluster) -> None:
    """The node that missed the last write must not bootstrap the cluster."""
    first, second, third = cluster.lab.nodes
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
