"""Failed health checks of ordinary pools in `status`, and their cost."""

import pytest

from clusterd.state.command import SetDrain
from tests.cluster.load_balancers.cluster import NODES, Cluster, syncs_during, text

pytestmark = pytest.mark.variation_except_first

A, B = "http/10.0.0.1:80", "http/10.0.0.2:80"
UNSERVED = "pool web/http has no server that can take traffic"
A_FAILS = [("pool web/http has failing members", "10.0.0.1:80 fails its health check")]


def cluster_of(count=2):
    members = ", ".join(f"10.0.{n // 200}.{n % 200 + 1}:80" for n in range(count))
    cluster = Cluster(text(f"members: [{members}]", resources=""))
    return cluster, cluster.proxy(cluster.where("web")[0]).down


def test_only_the_address_holder_polls_and_writes_no_log_entry():
    cluster, _ = cluster_of()
    index, (holder,) = cluster.state.index, cluster.where("web")

    syncs = syncs_during(cluster, 10.0)

    assert syncs == {node: 2 if node == holder else 0 for node in NODES}
    assert cluster.state.index == index


def test_pool_whose_members_all_fail_is_an_error_until_one_recovers():
    cluster, down = cluster_of()

    down |= {A, B}
    cluster.world.run(5.1)
    assert cluster.status()["health"] == "FAILED"
    assert cluster.problems() == [
        (UNSERVED, "10.0.0.1:80, 10.0.0.2:80 fail their health check")
    ]

    down.remove(B)
    cluster.world.run(1.1)
    assert cluster.problems() == A_FAILS

    cluster.do(SetDrain(balancer="web", target="10.0.0.1:80"))
    assert cluster.problems() == []


@pytest.mark.variation
def test_pool_that_an_operator_drained_is_not_an_outage():
    cluster, _ = cluster_of(1)

    cluster.do(SetDrain(balancer="web", target="10.0.0.1:80"))

    assert cluster.problems() == [(UNSERVED, "10.0.0.1:80 is drained")]
    assert cluster.status()["health"] == "DEGRADED"


@pytest.mark.variation
def test_large_pool_is_polled_less_often_and_names_only_some_members():
    cluster, down = cluster_of(400)
    assert sum(syncs_during(cluster, 10.0).values()) == 1

    down |= set(cluster.proxy(NODES[0]).modes)
    cluster.world.run(10.0)
    [(problem, cause)] = cluster.problems()
    assert problem == UNSERVED
    assert cause.endswith("10.0.0.4:80 and 396 more fail their health check")


def test_brief_failure_of_one_member_is_not_reported():
    cluster, down = cluster_of()
    index = cluster.state.index

    down.add(A)
    cluster.world.run(5.0)
    down.clear()
    cluster.world.run(5.0)

    assert cluster.state.index == index


@pytest.mark.long
def test_flapping_member_stays_reported_without_further_log_entries():
    cluster, down = cluster_of()
    index = cluster.state.index

    for _ in range(5):
        down.add(A)
        cluster.world.run(11.0)
        down.clear()
        cluster.world.run(6.0)

    assert cluster.state.index == index + 3
    assert cluster.problems() == A_FAILS
    cluster.world.run(65.0)
    assert cluster.problems() == []


@pytest.mark.parametrize("algorithm", ["single", "round-robin"])
def test_pool_whose_check_selects_a_role_is_healthy_while_one_member_passes(algorithm):
    pool = "members: [10.0.0.1:80, 10.0.0.2:80]\ncheck: {selects-role: true}"
    cluster = Cluster(text(f"{pool}\nalgorithm: {algorithm}", resources=""))
    down = cluster.proxy(cluster.where("web")[0]).down

    down.add(A)
    cluster.world.run(12.0)
    assert cluster.status()["health"] == "OK"

    down.add(B)
    cluster.world.run(6.0)
    assert [problem for problem, _ in cluster.problems()] == [UNSERVED]


@pytest.mark.variation
@pytest.mark.parametrize("check", ["", "\ncheck: false"])
def test_holder_that_resolves_no_member_is_an_outage(check):
    cluster = Cluster(
        text(f"members: [a.example:80, b.example:80]{check}", resources="")
    )

    for unresolved, health in (
        (("a.example",), "DEGRADED"),
        (("a.example", "b.example"), "FAILED"),
        ((), "OK"),
    ):
        for node in NODES:
            cluster.proxy(node).unresolved = unresolved
        cluster.world.run(31.0)
        assert cluster.status()["health"] == health
        assert (UNSERVED in dict(cluster.problems())) == (health == "FAILED")


@pytest.mark.variation
@pytest.mark.parametrize(("nodes", "severity"), [(["n3"], "warning"), (NODES, "error")])
def test_name_that_is_left_out_is_an_error_only_if_no_node_resolves_it(nodes, severity):
    cluster = Cluster(text("members: [a.example:80, b.example:80]", resources=""))

    for node in nodes:
        cluster.proxy(node).unresolved = ("b.example",)
    cluster.world.run(31.0)

    found = [(e["severity"], e["text"]) for e in cluster.status()["problems"]]
    assert found == [
        (severity, f"the proxy of web on {node} has left out some servers")
        for node in nodes
    ]


@pytest.mark.variation
def test_name_that_no_longer_resolves_is_a_warning():
    cluster = Cluster(text("members: [a.example:80]", resources=""))

    cluster.proxy("n2").stale = ("a.example",)
    cluster.world.run(31.0)
    assert [*dict(cluster.problems())] == ["n2 can no longer resolve a.example"]

    cluster.proxy("n2").stale = ()
    cluster.world.run(31.0)
    assert cluster.problems() == []


def test_flapping_pool_is_no_outage_as_soon_as_it_serves():
    cluster, down = cluster_of(1)

    for _ in range(2):
        down.add(A)
        cluster.world.run(5.1)
        assert cluster.status()["health"] == "FAILED"
        down.clear()
        cluster.world.run(1.1)

    assert (cluster.status()["health"], cluster.problems()) == ("DEGRADED", A_FAILS)
