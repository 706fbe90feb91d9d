"""A crashed proxy restarts under a pinned address; every other restart stops it."""

import pytest

from clusterd.executor.inputs import AgentExited
from clusterd.state.command import Restart
from tests.cluster.harness import WALL
from tests.cluster.load_balancers.cluster import (
    BALANCER,
    PROXY,
    MonitoredCluster,
    changes,
    crash_proxy,
    forget_calls,
)

PINNED = BALANCER + "constraints: {location: [{resource: web, node: n1, score: inf}]}"


def test_crashed_proxy_restarts_without_its_address():
    cluster = MonitoredCluster(PINNED)
    (holder,) = cluster.where("web")

    crash_proxy(cluster, holder)
    cluster.world.run(0.6)

    assert changes(cluster, holder) == [("stop", PROXY), ("start", PROXY)]
    assert cluster.where("web") == [holder]
    assert holder in cluster.where(PROXY)


def test_new_plans_during_the_restart_leave_the_address_alone():
    cluster = MonitoredCluster(PINNED)
    (holder,) = cluster.where("web")
    computer = cluster.world.computers[holder]
    computer.is_holding_back = True

    crash_proxy(cluster, holder)
    for step in range(4):
        cluster.set_attribute(holder, "step", str(step))
        for result in list(computer.results.values()):
            cluster.world.feed(holder, result)
        cluster.world.run(0.1)

    assert changes(cluster, holder) == [("stop", PROXY), ("start", PROXY)]


def test_crash_of_another_proxy_leaves_the_address_alone():
    cluster = MonitoredCluster(BALANCER)
    (holder,) = cluster.where("web")
    other = cluster.other_than()

    crash_proxy(cluster, other)
    cluster.world.run(0.6)

    assert changes(cluster, other) == [("stop", PROXY), ("start", PROXY)]
    assert changes(cluster, holder) == []


@pytest.mark.variation
def test_address_leaves_a_node_whose_proxy_does_not_start_again():
    cluster = MonitoredCluster(PINNED)
    (holder,) = cluster.where("web")
    failed = AgentExited(run="", status=1)
    cluster.world.computers[holder].faults[PROXY, "start"] = failed

    crash_proxy(cluster, holder)
    cluster.world.run(0.9)

    (moved,) = cluster.where("web")
    assert moved != holder
    assert moved in cluster.where(PROXY)


def test_address_is_not_kept_beside_a_proxy_that_waits_for_its_backoff():
    cluster = MonitoredCluster(PINNED)
    (holder,) = cluster.where("web")
    for _ in range(3):
        crash_proxy(cluster, holder)
        cluster.world.run(0.5)

    assert holder not in cluster.where(PROXY)
    assert holder not in cluster.where("web")


def test_planned_restart_of_the_proxies_stops_the_address_first():
    cluster = MonitoredCluster(BALANCER)
    (holder,) = cluster.where("web")
    forget_calls(cluster)

    cluster.do(Restart(resource=PROXY, wall=WALL + cluster.world.now), seconds=3.0)

    assert changes(cluster, holder)[:2] == [("stop", "web"), ("stop", PROXY)]
    assert len(cluster.where("web")) == 1
