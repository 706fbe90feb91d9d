"""The resources that a load balancer expands to, on the in-memory cluster."""

import pytest

from clusterd.config.loader import load
from tests.cluster.configured import calls
from tests.cluster.harness import N1, three
from tests.unit.config.agents import WITH_HAPROXY


def balancer(name, address, port=80, more=""):
    listeners = f"listeners: {{http: {{port: {port}, members: [192.0.2.21]}}}}"
    return f"  {name}: {{address: {address}, {listeners}, {more}}}\n"


def apply(world, *balancers, rest=""):
    for each in world.computers.values():
        each.executed.clear()
    text = "nodes: {n1: {}, n2: {}, n3: {}}\nload-balancers:\n" + "".join(balancers)
    loaded = load(text + rest, file="f", metadata=WITH_HAPROXY)
    assert loaded.configuration is not None, loaded.diagnostics
    world.configure(N1, loaded.configuration)
    world.settle()
    world.run(0.5)
    return world


def nodes(world, name):
    return [
        node
        for node, computer in world.computers.items()
        if any(each.partition(":")[0] == name for each in computer.active)
    ]


def acted_on(world, action):
    return sorted(
        each.environment["OCF_RESOURCE_INSTANCE"].partition(":")[0]
        for _, each in calls(world, action)
    )


def ban(resource, node):
    location = f"{{resource: {resource}, node: {node}, score: -inf}}"
    return f"constraints: {{location: [{location}]}}\n"


WEB = balancer("web", "192.0.2.10")
SHARED = "resources: {vip: {agent: clusterd:VIP, params: {ip: 192.0.2.10}}}\n"


def test_address_runs_with_a_proxy_and_leaves_a_node_without_one():
    world = apply(three(), WEB)
    (holder,) = nodes(world, "web")
    assert len(nodes(world, "web-haproxy")) == 3

    apply(world, WEB, rest=ban("web-proxy", holder))

    stops = [each for node, each in calls(world, "stop") if node == holder]
    assert [each.environment["OCF_RESOURCE_TYPE"] for each in stops] == [
        "VIP",
        "HAProxy",
    ]
    assert nodes(world, "web") not in ([], [holder])


def test_address_is_not_restarted_when_another_proxy_stops_or_starts():
    world = apply(three(), WEB)
    other = next(each for each in world.computers if each not in nodes(world, "web"))

    assert acted_on(apply(world, WEB, rest=ban("web-proxy", other)), "stop") == [
        "web-haproxy"
    ]
    assert acted_on(apply(world, WEB), "start") == ["web-haproxy"]


def test_changing_a_listener_restarts_nothing():
    world = apply(apply(three(), WEB), balancer("web", "192.0.2.10", port=81))

    assert acted_on(world, "stop") == acted_on(world, "start") == []


def test_new_address_in_a_list_leaves_the_others_running():
    world = apply(three(), balancer("web", "[192.0.2.10]"))

    apply(world, balancer("web", "['2001:db8::10', 192.0.2.10]"))

    assert acted_on(world, "stop") == []
    assert acted_on(world, "start") == ["web-2001-db8--10"]
    assert nodes(world, "web-2001-db8--10") == nodes(world, "web-192.0.2.10")


def test_single_address_can_become_a_list_and_back():
    world = apply(three(), WEB)

    apply(world, balancer("web", "[192.0.2.10, 192.0.2.11]"))

    assert acted_on(world, "stop") == ["web"]
    assert nodes(world, "web") == []
    assert len(nodes(world, "web-192.0.2.10")) == 1

    apply(world, WEB)

    assert acted_on(world, "stop") == ["web-192.0.2.10", "web-192.0.2.11"]
    assert len(nodes(world, "web")) == 1


@pytest.mark.variation
def test_shared_address_survives_adding_and_stopping_a_load_balancer():
    first = balancer("a", "vip")
    world = apply(three(), first, rest=SHARED)

    apply(world, first, balancer("b", "vip", 81), rest=SHARED)
    assert acted_on(world, "stop") == []

    stopped = balancer("b", "vip", 81, "meta: {target-role: stopped}")
    apply(world, first, stopped, rest=SHARED)
    assert acted_on(world, "stop") == ["b-haproxy"] * 3


def test_shared_address_leaves_a_node_without_a_proxy():
    both = (balancer("a", "vip"), balancer("b", "vip", 81))
    world = apply(three(), *both, rest=SHARED)
    (holder,) = nodes(world, "vip")

    apply(world, *both, rest=SHARED + ban("b-proxy", holder))

    assert nodes(world, "vip") not in ([], [holder])
