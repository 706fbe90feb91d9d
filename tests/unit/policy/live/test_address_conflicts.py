"""A renamed resource, or one that takes over an address, waits for the old owner."""

from dataclasses import replace

import pytest

from clusterd.model.agent import AgentName
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.model.resource import Meta, Primitive, Resource
from clusterd.model.result import ExitCode
from clusterd.model.status import Operation
from clusterd.policy.live.incremental import plan_incrementally
from tests.unit.policy.cluster import (
    Cluster,
    clone,
    cluster,
    lines,
    location,
    monitor,
    order,
    primitive,
    shared_names,
    starts_and_stops,
    with_meta,
)


def vip(name: str, ip: str, **others: str) -> Primitive:
    """Return an address resource whose agent declares the address unique."""
    return replace(primitive(name, ip=ip, **others), unique=(("ip",),))


def running(*resources: Resource, on: str = "n1") -> Cluster:
    """Return a cluster of two nodes that runs these on one of them."""
    preferred = [location(each.name, on) for each in resources]
    return cluster(["n1", "n2"], resources, preferred).settle()


def reconfigure(live: Cluster, *resources: Resource, on: str = "n2") -> Cluster:
    """Replace the configuration, with a preference for node `on`."""
    live.configuration = replace(
        live.configuration,
        resources=resources,
        constraints=tuple(location(each.name, on) for each in resources),
    )
    live.shared = shared_names(resources)
    live.executed.clear()
    return live


def order_of(live: Cluster) -> list[str]:
    """Run all plans and return the starts and stops in order."""
    live.settle()
    return [each for each in live.executed if each.split()[0] in ("start", "stop")]


def test_renamed_address_starts_after_the_old_one_stopped() -> None:
    live = reconfigure(running(vip("old", "::1")), vip("new", "::1", nic="eth1"))

    plan = live.plan()

    assert plan.summary[0].reasons[0].text == "it replaces old, which stops first"
    assert lines(plan) == [
        "probe new n2",
        "stop old n1",
        "probe new n1 after 2",
        "start new n2 after 1 3",
    ]


def test_swapped_addresses_stop_before_either_starts() -> None:
    live = running(vip("a", "::1"), vip("b", "::2"))

    done = order_of(reconfigure(live, vip("a", "::2"), vip("b", "::1"), on="n1"))

    assert sorted(done[:2]) == ["stop a n1", "stop b n1"]
    assert sorted(done[2:]) == ["start a n1", "start b n1"]


def test_link_local_addresses_that_swap_interfaces_stop_before_either_starts() -> None:
    live = running(vip("a", "fe80::1", nic="eth0"), vip("b", "fe80::1", nic="eth1"))
    swapped = (vip("a", "fe80::1", nic="eth1"), vip("b", "fe80::1", nic="eth0"))

    plan = lines(reconfigure(live, *swapped, on="n1").plan())

    stops = " ".join(str(n) for n, e in enumerate(plan, 1) if e.startswith("stop"))
    assert [e.partition(" after ")[2] for e in plan if "start" in e] == [stops] * 2


@pytest.mark.parametrize("first", ["a", "b"])
def test_address_moves_to_a_resource_that_is_ordered_with_the_old_owner(
    first: str,
) -> None:
    live = reconfigure(running(vip("a", "::1")), vip("a", "::2"), vip("b", "::1"))
    both = order(first, "b" if first == "a" else "a")
    live.configuration = replace(live.configuration, constraints=(both,))

    done = order_of(live)

    assert done[0] == "stop a n1"
    assert live.places("a") != []
    assert live.places("b") != []


@pytest.mark.parametrize(
    ("new", "waits"),
    [
        (primitive("new", port="1"), True),
        (primitive("new", port="2"), False),
        (replace(primitive("new", port="1"), agent=AgentName("lsb", "", "x")), False),
    ],
)
def test_without_unique_parameters_the_whole_definition_is_compared(
    new: Primitive, *, waits: bool
) -> None:
    live = reconfigure(running(primitive("old", port="1")), new)

    (start,) = (each for each in lines(live.plan()) if each.startswith("start"))

    assert ("3" in start.partition("after")[2].split()) is waits


def test_successor_does_not_start_while_the_old_owner_cannot_stop() -> None:

    def fault(operation: Operation) -> ExitCode | None:
        return ExitCode.GENERIC_ERROR if operation.operation == "stop" else None

    live = reconfigure(running(vip("old", "::1")), vip("new", "::1"))
    live.fault = fault

    assert order_of(live) == ["stop old n1"]
    assert live.places("new") == []


def test_renamed_resource_waits_for_the_lost_node() -> None:
    live = running(vip("old", "::1"))
    live.members["n1"] = MemberState.LOST

    plan = reconfigure(live, vip("new", "::1")).plan()

    assert starts_and_stops(plan) == ["fence n1", "start new n2"]
    assert lines(plan)[-1].startswith("start new n2 after 1")


def test_address_in_maintenance_is_not_taken_over() -> None:
    hands_off = Meta(is_managed=False)
    live = running(vip("a", "::1"))
    reconfigure(live, with_meta(vip("a", "::2"), hands_off), vip("b", "::1"))

    planned = plan_incrementally(live.state(), None)
    live.carry_out(planned.transition)
    planned = plan_incrementally(live.state(), planned)
    live.carry_out(planned.transition)

    assert live.places("b") == []
    assert plan_incrementally(live.state(), planned).transition.actions == ()


def test_clone_instances_wait_only_for_conflicts_on_their_node() -> None:
    live = cluster(["n1", "n2"], [clone("olds", vip("old", "::1"))]).settle()
    live.members["n1"] = MemberState.LOST

    plan = reconfigure(live, clone("news", vip("new", "::1"))).plan()

    assert lines(plan)[1:] == [
        "stop old:1 n2",
        "probe new:0 n2 after 2",
        "start new:0 n2 after 3",
    ]


def test_probe_does_not_block_the_monitor_that_it_waits_for() -> None:

    def databases(mark: str) -> Resource:
        copies = clone("dbs", primitive("db", monitor(), mark=mark))
        return replace(copies, promotable=True, notify=True)

    live = cluster(["n1", "n2"], [databases("1")])
    live.running.add((NodeName("n1"), "db"))
    live.promoted.add((NodeName("n1"), "db"))
    live.settle()
    reconfigure(live, databases("0"), primitive("app", mark="1"))
    live.configuration = replace(live.configuration, constraints=(order("dbs", "app"),))

    first = {(each.instance, each.node) for each in live.plan().actions}
    assert ("app", "n2") in first
    assert ("app", "n1") not in first, "it would take the copy for its own"
    live.settle()

    assert len(live.places("app")) == 1
    assert live.places("db") == ["n1", "n2"]
