"""When specs are written and proxies are synced, and what the log records of it."""

import pytest

from clusterd.model.status import Move
from clusterd.node.inputs import ProxyFilesChanged, ProxySpecFound
from clusterd.state.command import SetDrain, StartMove
from clusterd.views.load_balancers import are_proxies_synced
from tests.cluster.harness import N1, N2, N3
from tests.cluster.load_balancers.cluster import (
    CLONE,
    FOLLOW,
    NODES,
    Cluster,
    syncs_during,
    text,
)

CHANGED = text("members: [{resource: app-clone, weight: 2}]")
UNCHECKED = text("check: false\nmembers: [{resource: app-clone}]")


def test_idle_cluster_without_checks_neither_syncs_nor_writes_to_the_log():
    cluster = Cluster(UNCHECKED)
    cluster.world.run(2.0)
    index = cluster.state.index

    assert syncs_during(cluster, 10.0) == {N1: 0, N2: 0, N3: 0}
    assert cluster.state.index == index
    assert cluster.status()["health"] == "OK"


def test_only_the_address_holder_polls_a_single_pool_without_log_entries():
    cluster = Cluster(text("algorithm: single\nmembers: [10.0.0.1:80]"))
    cluster.world.run(2.0)
    index, (holder,) = cluster.state.index, cluster.where("web")

    syncs = syncs_during(cluster, 10.0)

    assert syncs == {node: 5 if node == holder else 0 for node in NODES}
    assert cluster.state.index == index


@pytest.mark.variation
def test_polling_slows_down_for_a_long_drain_and_ends_with_it():
    cluster = Cluster(UNCHECKED)
    cluster.proxy(N1).connections["http/n2:80"] = 1
    cluster.do(SetDrain(balancer="web", target="n2:80"), seconds=0.0)

    assert syncs_during(cluster, 0.95) == {N1: 9, N2: 0, N3: 0}
    cluster.world.run(10.0)
    assert syncs_during(cluster, 1.0)[N1] <= 1
    cluster.proxy(N1).connections.clear()
    cluster.world.run(2.0)
    assert syncs_during(cluster, 6.0)[N1] == 0


def test_unrelated_change_causes_no_sync():
    cluster = Cluster()
    before = [len(cluster.proxy(each).calls) for each in NODES]

    cluster.apply(
        text(
            resources=CLONE.replace(
                "resources:\n", "resources:\n  x: {agent: test:Echo}\n"
            )
        )
    )

    assert cluster.where("x")
    assert [len(cluster.proxy(each).calls) for each in NODES] == before


def test_changed_secret_causes_a_sync_on_that_node():
    cluster = Cluster()
    cluster.proxy(N2).calls.clear()

    cluster.world.feed(N2, ProxyFilesChanged(balancer="web"))

    assert cluster.proxy(N2).calls == ["sync"]


@pytest.mark.variation
def test_proxy_starts_with_the_current_spec_after_a_reboot():
    cluster = Cluster()
    cluster.power_cut(N3)
    cluster.world.run(5.0)
    cluster.apply(CHANGED)
    weights = []

    def watch():
        if N3 in cluster.where("web-haproxy") and not weights:
            assert cluster.proxy(N3).calls == []
            spec = cluster.proxy(N3).written
            weights.append(spec.balancer.pools[0].members[0].weight)

    cluster.world.watch = watch
    cluster.world.start(N3)
    cluster.world.run(4.0)

    assert weights == [2]
    assert are_proxies_synced(cluster.state)


@pytest.mark.variation
def test_address_starts_only_after_the_first_sync_of_a_readmitted_proxy():
    cluster = Cluster()
    cluster.world.cut.add(N3)
    cluster.world.run(6.0)
    cluster.proxy(N3).silent.add("sync")
    cluster.world.cut.clear()
    cluster.world.until(
        lambda: "n3/web-haproxy" in cluster.state.balancers["web"].instances
    )

    cluster.do(StartMove(move=Move(resource="web", node=N3, source=N1)))
    assert cluster.where("web") == []

    cluster.world.run(2.0)
    assert cluster.where("web") == [N3]


def test_proxy_keeps_its_spec_without_quorum():
    cluster = Cluster()
    spec, modes = cluster.proxy(N1).written, cluster.modes()

    cluster.power_cut(N2)
    cluster.power_cut(N3)
    cluster.world.run(5.0)
    cluster.restart_daemon(N1)
    cluster.world.run(5.0)

    assert (cluster.proxy(N1).written, cluster.modes()) == (spec, modes)


def test_restarted_daemon_does_not_sync_a_state_behind_its_log():
    cluster = Cluster()
    disk = cluster.world.computers[N2].disk
    saved = disk.hard_state
    cluster.do(SetDrain(balancer="web", target="n1:80"))
    seen = set()
    cluster.world.watch = lambda: seen.add(cluster.proxy(N2).modes["http/n1:80"].value)

    disk.hard_state = saved
    cluster.restart_daemon(N2)
    cluster.world.run(2.0)

    assert seen == {"drain"}


def test_spec_of_a_load_balancer_removed_meanwhile_is_deleted():
    cluster = Cluster()
    left = cluster.world.computers[N1].proxies["old"]
    left.written = cluster.proxy(N1).written

    cluster.world.feed(N1, ProxySpecFound(balancer="old"))

    assert left.written is None
    assert cluster.proxy(N1).written is not None


def test_proxy_that_cannot_load_is_reported_follows_members_and_retries():
    cluster = Cluster()
    cluster.proxy(N2).load_error = "port 80 is in use"

    cluster.apply(CHANGED)
    cluster.restart_daemon(N2)
    cluster.standby(N3)

    assert are_proxies_synced(cluster.state)
    assert cluster.where("app") == [N1, N2]
    assert cluster.status()["health"] == "DEGRADED"
    assert cluster.problems() == [
        (
            "the proxy of web on n2 still serves configuration v1, not v2",
            "port 80 is in use",
        )
    ]

    cluster.proxy(N2).load_error = ""
    cluster.world.run(2.0)
    assert cluster.problems() == []
    assert (
        len(cluster.events("proxy-outdated"))
        == len(cluster.events("proxy-updated"))
        == 1
    )


def test_failed_call_is_reported_only_when_it_repeats():
    cluster = Cluster()
    cluster.proxy(N2).call_error = "`sync` failed: no socket"

    cluster.do(SetDrain(balancer="web", target="n1:80"), seconds=0.1)
    assert not are_proxies_synced(cluster.state)
    assert cluster.problems() == []

    cluster.world.run(0.5)
    assert cluster.problems() == [
        (
            "the proxy of web on n2 could not apply the current configuration",
            "`sync` failed: no socket",
        )
    ]


@pytest.mark.parametrize("has_address", [True, False])
def test_proxy_that_exits_unmonitored_is_an_outage_if_it_has_the_address(has_address):
    cluster = Cluster()
    node = next(e for e in NODES if (e in cluster.where("web")) == has_address)
    cluster.proxy(node).has_exited = True

    cluster.do(SetDrain(balancer="web", target="n1:80"), seconds=1.0)

    text = f"the proxy of web on {node} is not running"
    assert cluster.problems() == [(text, "it is gone")]
    assert cluster.status()["health"] == ("FAILED" if has_address else "DEGRADED")


def test_all_proxies_keep_the_first_cookie_key_after_the_ca_has_changed():
    cluster = Cluster(text(f"{FOLLOW}\npersistence: cookie"))
    for node in NODES:
        cluster.proxy(node).cookie_key = "from the second CA"

    cluster.apply(text(f"{FOLLOW}\npersistence: cookie\ntimeout: 5s"))

    keys = {cluster.proxy(node).loaded.cookie_key for node in NODES}
    assert keys == {"from the first CA"}


@pytest.mark.variation
def test_every_proxy_with_a_dns_name_is_synced_regularly():
    cluster = Cluster(text("members: [app.example:80]\ncheck: false", resources=""))

    assert syncs_during(cluster, 31.0) == dict.fromkeys(NODES, 1)
