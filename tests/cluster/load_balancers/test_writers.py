"""A `single` pool has one writer on all proxies, without fail-back."""

from dataclasses import replace

import pytest

from clusterd.api.load_balancer_view import balancer_document
from clusterd.state.command import SetDrain
from clusterd.state.load_balancers.commands import set_drain
from clusterd.state.load_balancers.update import update_balancers
from clusterd.state.local.haproxy_reports import ProxyRow, ProxyStatistics
from tests.cluster.harness import N1, N2, N3
from tests.cluster.load_balancers.cluster import (
    IP,
    NODES,
    PROMOTABLE,
    Cluster,
    configuration,
    text,
)
from tests.cluster.pairs import other, pair, power_off

pytestmark = pytest.mark.variation_except_first

SINGLE = "protocol: tcp\nalgorithm: single\ncheck: {interval: 1s}\n"
FOLLOWED = f"{SINGLE}members: [{{resource: app-clone}}]"
BACKUP = "{address: 10.0.0.1:80, backup: true}"
FIXED = f"{SINGLE}members: [{BACKUP}, 10.0.0.2:80, 10.0.0.3:80]"


def writer(cluster):
    (name,) = [name for name, mode in cluster.modes().items() if mode == "ready"]
    return name


def test_writer_is_replaced_when_its_node_is_lost_and_does_not_fail_back():
    cluster = Cluster(text(FOLLOWED))
    assert cluster.modes() == {"n1:80": "ready", "n2:80": "standby", "n3:80": "standby"}

    cluster.power_cut(N1)
    cluster.world.run(8.0)
    cluster.world.start(N1)
    cluster.world.run(4.0)

    assert cluster.where("app") == list(NODES)
    assert cluster.modes() == {"n1:80": "standby", "n2:80": "ready", "n3:80": "standby"}
    assert cluster.events("writer") == [
        ("n1:80 is now the only server that gets traffic in pool web/http", ""),
        (
            "n2:80 is now the only server that gets traffic in pool web/http",
            "n1:80 is on a node that is lost",
        ),
    ]


def test_only_the_health_checks_of_the_address_holder_change_the_writer():
    cluster = Cluster(text(FIXED))
    (holder,) = cluster.where("web")

    cluster.proxy(cluster.other_than()).down.add("http/10.0.0.2:80")
    cluster.apply(text(FIXED + "\ntimeout: 2m"))
    assert writer(cluster) == "10.0.0.2:80"

    cluster.proxy(holder).down.add("http/10.0.0.2:80")
    cluster.world.run(1.1)
    assert writer(cluster) == "10.0.0.3:80"
    assert cluster.problems() == [
        ("server web/http/10.0.0.2:80 fails its health check", "")
    ]

    cluster.proxy(holder).down.clear()
    cluster.world.run(1.1)
    assert writer(cluster) == "10.0.0.3:80"
    assert cluster.problems() == []


def test_writer_is_kept_while_all_servers_fail_their_checks():
    cluster = Cluster(text(FIXED))

    cluster.proxy(cluster.where("web")[0]).down |= {
        f"http/10.0.0.{n}:80" for n in "123"
    }
    cluster.world.run(1.1)

    assert writer(cluster) == "10.0.0.2:80"
    assert (
        cluster.problems()[0][0] == "pool web/http has no server that can take traffic"
    )


def restart_all(cluster):
    for node in NODES:
        cluster.power_cut(node)
    for node in NODES:
        cluster.world.start(node)
    cluster.world.run(10.0)


@pytest.mark.parametrize(
    "disturb",
    [
        lambda cluster: cluster.standby(cluster.where("web")[0]),
        lambda cluster: cluster.apply(text(FIXED.replace("[", "[10.0.0.9:80, "))),
        restart_all,
    ],
    ids=["address moved", "member added in front", "power cut of all nodes"],
)
def test_writer_survives(disturb):
    cluster = Cluster(text(FIXED))
    cluster.do(SetDrain(balancer="web", target="10.0.0.2:80"))
    cluster.do(SetDrain(balancer="web", target="10.0.0.2:80", is_drained=False))

    disturb(cluster)

    assert writer(cluster) == "10.0.0.3:80"
    assert cluster.events("writer")[-1][1] == "10.0.0.2:80 was drained"


@pytest.mark.variation
def test_removed_writer_is_replaced():
    cluster = Cluster(text(FIXED))

    cluster.apply(text(FIXED.replace("10.0.0.2:80, ", "")))

    assert writer(cluster) == "10.0.0.3:80"


def busy_cluster(options=""):
    """Return a cluster whose writer n1 has connections through the proxy on n3."""
    cluster = Cluster(text(FOLLOWED, options=f"address: {IP}\n{options}"))
    cluster.proxy(N3).connections["http/n1:80"] = 20
    return cluster


def drain(cluster, **options):
    cluster.do(SetDrain(balancer="web", target="n1:80", **options))


def paused(cluster):
    return [each for each in (N2, N3) if cluster.proxy(each).written.paused]


@pytest.mark.parametrize(
    "begin", [drain, lambda cluster: cluster.standby(N1)], ids=["drain", "standby"]
)
def test_no_proxy_uses_the_new_writer_until_all_have_drained_the_old(begin):
    cluster = busy_cluster()

    begin(cluster)
    assert cluster.modes() == {"n1:80": "drain", "n2:80": "standby", "n3:80": "standby"}
    assert paused(cluster) == [N2, N3]
    assert N1 in cluster.where("app")
    assert cluster.problems() == []

    cluster.proxy(N3).connections.clear()
    cluster.world.run(0.3)
    assert (writer(cluster), paused(cluster)) == ("n2:80", [])


@pytest.mark.parametrize("option", ["move-pause: 2s", "drain-timeout: 2s"])
def test_switchover_cuts_connections_at_the_limit_and_before_the_stop(option):
    cluster = busy_cluster(option)

    cluster.standby(N1)
    cluster.world.run(1.0)
    assert cluster.proxy(N3).cut == []
    for _ in range(200):
        cluster.world.run(0.005)
        if not cluster.proxy(N3).cut:
            assert (paused(cluster), cluster.where("app")) == ([N2, N3], [*NODES])

    assert (writer(cluster), cluster.where("app")) == ("n2:80", [N2, N3])


@pytest.mark.variation
@pytest.mark.parametrize(
    "fail",
    [
        lambda cluster: cluster.crash(N1, "app"),
        lambda cluster: cluster.proxy(*cluster.where("web")).down.add("http/n1:80"),
        lambda cluster: cluster.power_cut(N1),
    ],
    ids=["monitor", "health check", "node"],
)
def test_writer_that_fails_during_a_switchover_is_cut_off(fail):
    cluster = busy_cluster("move-pause: 30s")
    drain(cluster)

    fail(cluster)
    cluster.world.run(8.0)

    assert (writer(cluster), cluster.proxy(N3).cut) == ("n2:80", ["http/n1:80"])


def test_load_balancer_is_not_shown_as_down_while_clients_wait_for_a_successor():
    cluster = busy_cluster()
    rows = [ProxyRow(proxy="http", name=f"{each}:80", status="UP") for each in NODES]
    statistics = dict.fromkeys(NODES, ProxyStatistics(rows=tuple(rows)))
    (balancer,) = cluster.state.configuration.load_balancers

    drain(cluster)

    document = balancer_document(cluster.state, balancer, statistics, 0.0)
    members = document["pools"][0]["members"]
    assert paused(cluster) == [N2, N3]
    assert [each["name"] for each in members if each["usable"]] == ["n2:80"]
    assert document["state"] == "serving"


@pytest.mark.variation
def test_cancelled_switchover_keeps_the_writer_and_its_connections():
    cluster = busy_cluster()
    drain(cluster)

    drain(cluster, is_drained=False)
    cluster.world.run(6.0)

    assert (writer(cluster), paused(cluster), cluster.proxy(N3).cut) == (
        "n1:80",
        [],
        [],
    )


def test_switchover_ends_without_a_proxy_that_does_not_answer():
    cluster = busy_cluster()
    cluster.proxy(N1).silent.add("sync")

    drain(cluster)
    cluster.world.run(4.0)
    assert paused(cluster) == [N2, N3]
    cluster.world.run(1.0)

    assert paused(cluster) == []
    assert cluster.state.balancers["web"].writers == {"http": "n2:80"}


def test_survivor_of_a_pair_ends_a_switchover_without_quorum():
    world = pair("")
    world.configure(N1, configuration(text(FIXED, resources="")))
    world.run(3.0)
    holder = next(n for n, e in world.computers.items() if "web" in e.active)
    proxy = world.computers[holder].proxies["web"]
    proxy.connections["http/10.0.0.2:80"] = 20
    world.request(holder, SetDrain(balancer="web", target="10.0.0.2:80"))
    world.run(0.5)

    power_off(world, other(holder))
    world.run(6.0)
    assert proxy.written.paused
    world.run(1.0)

    ready = [name for name, mode in proxy.modes.items() if mode.value == "ready"]
    assert (ready, proxy.written.paused) == (["http/10.0.0.3:80"], ())
    assert proxy.cut == ["http/10.0.0.2:80"]
    world.run(3.0)
    (logged,) = (e for _, _, e in world.notes if "overdue switchover" in e.text)
    assert logged.text.startswith("10.0.0.3:80 is now the only server")

    world.start(other(holder))
    world.run(10.0)
    known = world.state(holder).balancers["web"]
    assert (known.writers, known.switchovers) == ({"http": "10.0.0.3:80"}, {})


@pytest.mark.variation
@pytest.mark.parametrize("ends_in_log", [False, True])
def test_daemon_that_restarts_without_quorum_ends_a_switchover(ends_in_log):
    cluster = busy_cluster()
    world, node = cluster.world, cluster.world.leader()
    proxy = cluster.proxy(node)
    proxy.connections["http/n1:80"] = 20
    assert node != N3
    if ends_in_log:  # Its report is then the last one that is missing.
        cluster.proxy(N3).connections.clear()
    drain(cluster)
    world.cut.add(node)
    proxy.connections.clear()
    world.run(0.2)
    disk = world.computers[node].disk
    assert disk.entries[-1].index > disk.hard_state.commit

    cluster.restart_daemon(node)
    world.run(6.0)
    assert proxy.written.paused
    world.run(2.0)

    ready = [name for name, mode in proxy.modes.items() if mode.value == "ready"]
    assert (ready, proxy.written.paused) == (["http/n2:80"], ())
    world.cut.clear()
    world.run(10.0)
    assert (writer(cluster), paused(cluster)) == ("n2:80", [])


@pytest.mark.variation
@pytest.mark.parametrize("has_begun", [False, True])
def test_daemon_that_restarts_without_quorum_does_not_undo_a_switchover(has_begun):
    cluster = busy_cluster()
    world, disk = cluster.world, cluster.world.computers[N2].disk
    saved = disk.hard_state
    drain(cluster)
    saved = disk.hard_state if has_begun else saved
    cluster.proxy(N3).connections.clear()
    world.run(1.0)
    seen = set()
    world.watch = lambda: seen.add(cluster.proxy(N2).modes["http/n2:80"].value)

    disk.hard_state = saved
    world.cut.add(N2)
    cluster.restart_daemon(N2)
    world.run(20.0)

    assert seen == {"ready"}


def test_clients_of_a_writer_without_a_successor_do_not_wait_forever():
    pool = f"{SINGLE}members: [{{resource: app-clone, role: promoted}}]"
    cluster = Cluster(text(pool, PROMOTABLE))
    cluster.promote(N1)

    cluster.standby(N1)
    assert paused(cluster) == [N2, N3]
    cluster.world.run(5.0)

    assert paused(cluster) == []


@pytest.mark.parametrize(
    ("log_format", "yaml"),
    [
        (4, text(FOLLOWED)),
        (5, text(FOLLOWED.replace("tcp", "http"))),
        (5, text(FOLLOWED, options=f"address: {IP}\nmove-pause: 0s")),
    ],
    ids=["before finalize", "http", "no pause"],
)
def test_writer_changes_without_a_switchover(log_format, yaml):
    before = replace(Cluster(yaml).state, format=log_format)
    command = SetDrain(balancer="web", target="n1:80")
    drained, _ = set_drain(replace(before, index=before.index + 1), command)

    known = update_balancers(before, drained, command).balancers["web"]

    assert (known.writers, known.switchovers) == ({"http": "n2:80"}, {})


def test_switchover_of_the_only_promoted_instance_waits_only_for_the_move_pause():
    pool = f"{SINGLE}members: [{{resource: app-clone, role: promoted}}]"
    cluster = Cluster(text(pool, PROMOTABLE))
    cluster.promote(N2)
    cluster.proxy(N1).connections["http/n2:80"] = 20

    cluster.promote(N3)
    assert cluster.modes()["n2:80"] == "drain"
    assert paused(cluster) == [N2, N3]
    cluster.world.run(3.0)

    assert writer(cluster) == "n3:80"
    assert cluster.proxy(N1).cut == ["http/n2:80"]
