"""A `single` pool has one writer on all proxies, without fail-back."""

import pytest

from clusterd.state.command import SetDrain
from tests.unit.node.harness import N1, N2, N3
from tests.unit.node.load_balancers.cluster import (
    NODES,
    PROMOTABLE,
    Cluster,
    text,
)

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


def test_removed_writer_is_replaced():
    cluster = Cluster(text(FIXED))

    cluster.apply(text(FIXED.replace("10.0.0.2:80, ", "")))

    assert writer(cluster) == "10.0.0.3:80"


def test_planned_stop_switches_the_writer_without_waiting_for_idle_connections():
    cluster = Cluster(text(FOLLOWED))
    cluster.standby(N1)
    assert writer(cluster) == "n2:80"
    cluster.proxy(N3).connections["http/n2:80"] = 20

    cluster.standby(N2)

    assert writer(cluster) == "n3:80"
    assert cluster.proxy(N3).cut == ["http/n2:80"]
    assert cluster.where("app") == [N3]


def test_switchover_of_the_only_promoted_instance_waits_only_for_the_move_pause():
    pool = f"{SINGLE}members: [{{resource: app-clone, role: promoted}}]"
    cluster = Cluster(text(pool, PROMOTABLE))
    cluster.promote(N2)
    cluster.proxy(N1).connections["http/n2:80"] = 20

    cluster.promote(N3)
    assert cluster.modes()["n2:80"] == "drain"
    cluster.world.run(3.0)

    assert writer(cluster) == "n3:80"
    assert cluster.proxy(N1).cut == ["http/n2:80"]
