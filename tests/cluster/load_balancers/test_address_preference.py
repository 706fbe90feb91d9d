"""A load balancer's address moves to a proxy that can serve, and only then."""

import pytest

from clusterd.model.status import Hold, HoldKind
from clusterd.state.command import SetHold
from tests.cluster.load_balancers.cluster import IP, NODES, Cluster, text

SERVER = "http/10.0.0.1:80"
POOL = "members: [10.0.0.1:80]\ncheck: {interval: 500ms, timeout: 500ms}"
MOVED_AFTER = 5.0 + 3.0 + 10.0 + 4.0
"""One poll, the spread of the checks, the margin of two polls, and the move."""
LOCATIONS = """\
nodes: {n1: {}, n2: {}}
constraints:
  location:
    - {resource: web, prefers: n1, score: 1000}
    - {resource: web, prefers: n2, score: 500}
"""


def cluster_of(pool=POOL):
    cluster = Cluster(text(pool, resources=LOCATIONS))
    assert cluster.where("web") == ["n1"]
    return cluster


def fail(cluster, *nodes):
    for node in nodes:
        cluster.proxy(node).down.add(SERVER)


def recover(cluster, *nodes):
    for node in nodes:
        cluster.proxy(node).down.clear()


def starts(cluster):
    history = cluster.state.history
    return [e.node for e in history if (e.kind, e.resource) == ("started", "web")]


@pytest.mark.variation
def test_address_moves_to_the_serving_proxy_and_returns_only_after_a_recovery():
    cluster = cluster_of()

    fail(cluster, "n1", "n2")
    cluster.world.run(MOVED_AFTER)
    assert starts(cluster) == ["n1", "n3"]
    assert cluster.status()["health"] == "DEGRADED"
    assert [*dict(cluster.problems())] == [
        "the proxy on n1 has no usable member in web/http"
    ]

    fail(cluster, "n3")
    cluster.world.run(MOVED_AFTER)
    assert starts(cluster) == ["n1", "n3"]

    recover(cluster, *NODES)
    cluster.world.run(7.0)
    assert cluster.where("web") == ["n1"]
    assert cluster.problems() == []
    assert cluster.state.status.preferred == {}
    assert {e.unserved for e in cluster.state.balancers["web"].reports.values()} == {
        None
    }


def test_address_stays_when_checks_fail_and_recover_a_moment_apart():
    cluster = cluster_of()

    fail(cluster, "n1")
    cluster.world.run(8.0)
    fail(cluster, "n2", "n3")
    cluster.world.run(MOVED_AFTER)
    recover(cluster, "n2", "n3")
    cluster.world.run(8.0)
    recover(cluster, "n1")
    cluster.world.run(10.0)

    assert starts(cluster) == ["n1"]
    assert cluster.problems() == []


@pytest.mark.long
def test_address_stays_while_the_recovery_of_a_flapping_pool_is_not_yet_reported():
    cluster = cluster_of()
    for _ in range(3):
        fail(cluster, "n1")
        cluster.world.run(6.0)
        recover(cluster, "n1")
        cluster.world.run(6.0)
    assert list(cluster.state.balancers["web"].reports["n1"].failures) == ["http"]

    cluster.world.run(70.0)

    assert starts(cluster) == ["n1"]


@pytest.mark.long
def test_address_leaves_a_holder_that_resolves_no_member():
    cluster = cluster_of("members: [a.example:80]\ncheck: false")

    cluster.proxy("n1").unresolved = ("a.example",)
    cluster.world.run(30.0 + MOVED_AFTER)

    assert starts(cluster) == ["n1", "n2"]


@pytest.mark.long
def test_address_leaves_a_holder_that_reaches_no_writer():
    cluster = cluster_of(f"{POOL}\nalgorithm: single")

    fail(cluster, "n1")
    cluster.world.run(MOVED_AFTER)

    assert starts(cluster) == ["n1", "n2"]


@pytest.mark.long
def test_address_stays_if_the_other_proxies_lack_another_pool():
    other = "      other: {port: 81, members: [10.0.0.2:80]}\n"
    cluster = Cluster(text(POOL, resources=LOCATIONS) + other)

    fail(cluster, "n1")
    for node in ("n2", "n3"):
        cluster.proxy(node).down.add("other/10.0.0.2:80")
    cluster.world.run(2 * MOVED_AFTER)

    assert starts(cluster) == ["n1"]


@pytest.mark.long
def test_address_keeps_running_if_it_is_banned_from_the_better_nodes():
    cluster = cluster_of()
    for node in ("n2", "n3"):
        cluster.do(SetHold(hold=Hold(kind=HoldKind.BAN, node=node, resource="web")))

    fail(cluster, "n1")
    cluster.world.run(MOVED_AFTER)

    assert cluster.state.status.preferred == {"web": ("n2", "n3")}
    assert starts(cluster) == cluster.where("web") == ["n1"]


@pytest.mark.long
def test_shared_address_stays():
    vip = f"resources:\n  vip: {{agent: clusterd:VIP, params: {{ip: {IP}}}}}\n"
    cluster = Cluster(text(POOL, resources=vip, options="address: vip"))
    holders = cluster.where("vip")

    fail(cluster, *holders)
    cluster.world.run(2 * MOVED_AFTER)

    assert cluster.where("vip") == holders
    assert cluster.status()["health"] == "FAILED"
