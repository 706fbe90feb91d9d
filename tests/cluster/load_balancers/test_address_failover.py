"""An address leaves a failed clone instance for a healthy one, without waiting."""

import pytest

from clusterd.executor.inputs import AgentExited, Noticed
from clusterd.state.command import Restart
from tests.cluster.harness import N1, N2, N3, WALL
from tests.cluster.load_balancers.cluster import (
    BALANCER,
    IP,
    PROXY,
    MonitoredCluster,
    changes,
    crash_proxy,
    forget_calls,
    text,
)

pytestmark = pytest.mark.variation_except_first

NODES = "nodes: {n1: {}, n2: {}, n3: {}}\n"
POOL = "members: [192.0.2.21]"
VIP = f"{{agent: clusterd:VIP, params: {{ip: {IP}}}}}"
WITH_PROXY = "{resource: web, with: web-proxy}"
AFTER_PROXY = "{first: web-proxy, then: web}"


def hand_written(colocation=WITH_PROXY, order="", location="", proxy="", more=""):
    return f"""{NODES}{more}
resources:
  web: {VIP}
  other: {{agent: clusterd:VIP, params: {{ip: 192.0.2.11}}}}
  db: {{agent: clusterd:Dummy}}
  {PROXY}: {{agent: clusterd:HAProxy, {proxy}}}
clones:
  web-proxy: {{resource: {PROXY}}}
constraints:
  colocation: [{colocation}]
  order: [{order}]
  location: [{location}]
"""


CONFIGURATIONS = {
    "declared": (BALANCER, "web"),
    "two addresses": (text(POOL, NODES, f"address: [{IP}, 192.0.2.11]"), f"web-{IP}"),
    "shared": (text(POOL, f"{NODES}resources: {{vip: {VIP}}}", "address: vip"), "vip"),
    "hand-written": (hand_written(), "web"),
    "ordered": (hand_written(order=AFTER_PROXY), "web"),
    "with another address": (
        hand_written(f"{WITH_PROXY}, {{resource: other, with: web}}"),
        "web",
    ),
}


def hang_proxy(cluster, node):
    """Let the monitors of a running proxy fail until it is stopped."""
    computer, earlier = cluster.world.computers[node], cluster.world.on_effect

    def on_effect(where, effect):
        earlier(where, effect)
        if where == node and getattr(effect, "action", "") == "stop":
            computer.faults.clear()

    cluster.world.on_effect = on_effect
    (instance,) = [each for each in computer.active if each.startswith(PROXY)]
    forget_calls(cluster)
    computer.faults[PROXY, "monitor"] = AgentExited(run="", status=1)
    cluster.world.feed(node, Noticed(instance=instance, what="process stalled"))


def withhold(cluster, node, action):
    """Keep back the results of one action of the proxy; return how to deliver them."""
    world, computer = cluster.world, cluster.world.computers[node]

    def on_effect(where, effect):
        if where == node and hasattr(effect, "action"):
            is_proxy = effect.instance.startswith(PROXY)
            computer.hanging = {action} if is_proxy else set()

    def deliver():
        world.on_effect, computer.hanging = lambda *_: None, set()
        for result in list(computer.results.values()):
            world.feed(node, result)
        world.run(1.0)

    world.on_effect = on_effect
    return deliver


@pytest.mark.parametrize("slow", ["stop", "start"])
@pytest.mark.parametrize("fault", [crash_proxy, hang_proxy])
@pytest.mark.parametrize("name", CONFIGURATIONS)
def test_address_moves_before_the_proxy_recovers_and_stays(name, fault, slow):
    yaml, address = CONFIGURATIONS[name]
    cluster = MonitoredCluster(yaml)
    (holder,) = cluster.where(address)
    deliver = withhold(cluster, holder, slow)

    fault(cluster, holder)
    cluster.world.run(0.3)
    (target,) = cluster.where(address)
    (pending,) = cluster.state.status.of(holder, PROXY).pending
    deliver()

    assert target != holder
    assert pending.operation == slow
    assert cluster.where(address) == [target]
    assert len(cluster.where(PROXY)) == 3
    assert {action for action, _ in changes(cluster, target)} == {"start"}


def test_address_does_not_return_if_its_stop_ends_after_that_of_the_proxy():
    cluster = MonitoredCluster(BALANCER)
    (holder,) = cluster.where("web")
    computer = cluster.world.computers[holder]
    computer.is_holding_back = True

    crash_proxy(cluster, holder)
    for step in range(4):
        cluster.set_attribute(holder, "step", str(step))  # It causes a new plan.
        for result in list(computer.results.values()):
            cluster.world.feed(holder, result)
        cluster.world.run(0.1)

    assert ("start", "web") not in changes(cluster, holder)
    assert cluster.where("web") not in ([], [holder])


def test_address_skips_another_node_whose_proxy_is_recovering():
    cluster = MonitoredCluster(BALANCER)
    (holder,) = cluster.where("web")
    sick = cluster.other_than()
    healthy = cluster.other_than(sick)
    withhold(cluster, sick, "start")
    crash_proxy(cluster, sick)
    cluster.world.run(0.3)
    assert cluster.where("web") == [holder]

    hang_proxy(cluster, holder)
    cluster.world.run(0.3)

    assert cluster.where("web") == [healthy]


def test_hung_proxy_without_a_healthy_peer_restarts_in_place():
    cluster = MonitoredCluster(BALANCER)
    (holder,) = cluster.where("web")
    for node in {N1, N2, N3} - {holder}:
        cluster.standby(node)

    hang_proxy(cluster, holder)
    cluster.world.run(0.6)

    assert changes(cluster, holder) == [
        *(("stop", "web"), ("stop", PROXY), ("start", PROXY), ("start", "web"))
    ]


def test_preferred_node_gets_the_address_back_only_with_a_running_proxy():
    location = "{resource: web, node: n2, score: 50}"
    cluster = MonitoredCluster(hand_written(location=location))
    deliver = withhold(cluster, N2, "start")

    crash_proxy(cluster, N2)
    cluster.world.run(0.6)
    assert cluster.where("web") not in ([], [N2])

    deliver()
    assert cluster.where("web") == [N2]


STAYING = {
    "with a service": hand_written(f"{WITH_PROXY}, {{resource: web, with: db}}"),
    "service with it": hand_written(f"{WITH_PROXY}, {{resource: db, with: web}}"),
    "service with it, indirectly": hand_written(
        f"{WITH_PROXY}, {{resource: other, with: web}}, {{resource: db, with: other}}"
    ),
    "before the clone": hand_written(order="{first: web, then: web-proxy}"),
    "apart from an address": hand_written(
        f"{WITH_PROXY}, {{resource: other, apart-from: web}}"
    ),
    "pinned": hand_written(location="{resource: web, node: n1, score: inf}"),
    "opt-in": hand_written(
        location="{resource: web, node: n1, score: 0}, "
        + ", ".join(f"{{resource: web-proxy, node: n{n}, score: 0}}" for n in "123"),
        more="cluster: {properties: {symmetric: false}}",
    ),
    "stickier than its colocation": hand_written(
        "{resource: web, with: web-proxy, score: 50}",
        more="defaults: {stickiness: 100}",
    ),
    "ignored failure": hand_written(
        proxy="operations: {monitor: {interval: 10s, on-fail: ignore}}"
    ),
}


@pytest.mark.parametrize("name", STAYING)
def test_address_stays_if_the_configuration_ties_it(name):
    cluster = MonitoredCluster(STAYING[name])
    (holder,) = cluster.where("web")

    crash_proxy(cluster, holder)
    cluster.world.run(0.6)

    assert cluster.state.status.fail_count(holder, PROXY).count == 1
    assert ("stop", "web") not in changes(cluster, holder)
    assert cluster.where("web") == [holder]


def test_service_stays_beside_a_failed_instance():
    cluster = MonitoredCluster(hand_written("{resource: db, with: web-proxy}"))
    (node,) = cluster.where("db")

    crash_proxy(cluster, node)
    cluster.world.run(0.6)

    assert changes(cluster, node) == [("stop", PROXY), ("start", PROXY)]


@pytest.mark.variation
def test_planned_restart_after_an_earlier_failure_moves_nothing():
    cluster = MonitoredCluster(hand_written())
    for node in (cluster.other_than(), *cluster.where("web")):
        crash_proxy(cluster, node)
        cluster.world.run(0.6)
    (holder,) = cluster.where("web")
    assert cluster.state.status.fail_count(holder, PROXY).count == 1
    deliver = withhold(cluster, holder, "start")
    forget_calls(cluster)

    cluster.do(Restart(resource=PROXY, node=holder, wall=WALL + cluster.world.now))
    cluster.set_attribute(holder, "step", "1")  # It causes a new plan.
    deliver()

    assert changes(cluster, holder) == [("stop", PROXY), ("start", PROXY)]
