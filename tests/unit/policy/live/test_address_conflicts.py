"""What has another name now, or another's address, waits until that is free."""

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
    """Return an address, of which the agent says that it is unique."""
    return replace(primitive(name, ip=ip, **others), unique=(("ip",),))


def running(*resources: Resource, on: str = "n1") -> Cluster:
    """Return a cluster of two nodes that runs these on one of them."""
    preferred = [location(each.name, on) for each in resources]
    return cluster(["n1", "n2"], resources, preferred).settle()


def reconfigure(told: Cluster, *resources: Resource, on: str = "n2") -> Cluster:
    """Replace all that is configured; it would rather be on `on`."""
    told.configuration = replace(
        told.configuration,
        resources=resources,
        constraints=tuple(location(each.name, on) for each in resources),
    )
    told.shared = shared_names(resources)
    told.executed.clear()
    return told


def order_of(told: Cluster) -> list[str]:
    """Carry everything out; return the starts and stops as they were done."""
    told.settle()
    return [each for each in told.executed if each.split()[0] in ("start", "stop")]


def test_a_renamed_address_starts_when_the_old_one_has_stopped() -> None:
    """Also where the rest of it was changed at once; nothing takes it for its own."""
    told = reconfigure(running(vip("old", "::1")), vip("new", "::1", nic="eth1"))

    plan = told.plan()

    assert plan.summary[0].reasons[0].text == "it replaces old, which stops first"
    assert lines(plan) == [
        "probe new n2",
        "stop old n1",
        "probe new n1 after 2",
        "start new n2 after 1 3",
    ]


def test_addresses_can_be_exchanged() -> None:
    """Neither starts before the other has let go."""
    told = running(vip("a", "::1"), vip("b", "::2"))

    done = order_of(reconfigure(told, vip("a", "::2"), vip("b", "::1"), on="n1"))

    assert sorted(done[:2]) == ["stop a n1", "stop b n1"]
    assert sorted(done[2:]) == ["start a n1", "start b n1"]


@pytest.mark.parametrize("first", ["a", "b"])
def test_an_address_is_given_to_what_is_ordered_with_it(first: str) -> None:
    """The scheduler looks for `b` everywhere before it stops `a`: not there."""
    told = reconfigure(running(vip("a", "::1")), vip("a", "::2"), vip("b", "::1"))
    both = order(first, "b" if first == "a" else "a")
    told.configuration = replace(told.configuration, constraints=(both,))

    done = order_of(told)

    assert done[0] == "stop a n1"
    assert told.places("a") != []
    assert told.places("b") != []


@pytest.mark.parametrize(
    ("new", "waits"),
    [
        (primitive("new", port="1"), True),
        (primitive("new", port="2"), False),
        (replace(primitive("new", port="1"), agent=AgentName("lsb", "", "x")), False),
    ],
)
def test_without_a_word_of_the_agent_all_must_be_the_same(
    new: Primitive, *, waits: bool
) -> None:
    """Units of systemd have no parameters: the same unit is the same thing."""
    told = reconfigure(running(primitive("old", port="1")), new)

    (start,) = (each for each in lines(told.plan()) if each.startswith("start"))

    assert ("3" in start.partition("after")[2].split()) is waits


def test_it_does_not_start_while_the_old_one_cannot_be_stopped() -> None:
    """Whatever else happens meanwhile."""

    def fault(operation: Operation) -> ExitCode | None:
        return ExitCode.GENERIC_ERROR if operation.operation == "stop" else None

    told = reconfigure(running(vip("old", "::1")), vip("new", "::1"))
    told.fault = fault

    assert order_of(told) == ["stop old n1"]
    assert told.places("new") == []


def test_a_lost_node_holds_back_what_it_may_still_run_under_an_old_name() -> None:
    """As it would under its own name."""
    told = running(vip("old", "::1"))
    told.members["n1"] = MemberState.LOST

    plan = reconfigure(told, vip("new", "::1")).plan()

    assert starts_and_stops(plan) == ["fence n1", "start new n2"]
    assert lines(plan)[-1].startswith("start new n2 after 1")


def test_an_address_that_is_left_alone_is_not_given_away() -> None:
    """In maintenance it keeps what it has, and the next plan still knows that."""
    hands_off = Meta(is_managed=False)
    told = running(vip("a", "::1"))
    reconfigure(told, with_meta(vip("a", "::2"), hands_off), vip("b", "::1"))

    planned = plan_incrementally(told.state(), None)
    told.carry_out(planned.transition)
    planned = plan_incrementally(told.state(), planned)
    told.carry_out(planned.transition)

    assert told.places("b") == []
    assert plan_incrementally(told.state(), planned).transition.actions == ()


def test_copies_wait_for_what_is_on_their_own_node() -> None:
    """They are bound to it; a lost node elsewhere is in nobody's way."""
    told = cluster(["n1", "n2"], [clone("olds", vip("old", "::1"))]).settle()
    told.members["n1"] = MemberState.LOST

    plan = reconfigure(told, clone("news", vip("new", "::1"))).plan()

    assert lines(plan)[1:] == [
        "stop old n2",
        "probe new:0 n2 after 2",
        "start new:0 n2 after 3",
    ]


def test_a_probe_does_not_hold_up_the_monitor_that_it_waits_for() -> None:
    """A copy that was found and demoted is not restarted: its monitor will tell."""

    def databases(mark: str) -> Resource:
        copies = clone("dbs", primitive("db", monitor(), mark=mark))
        return replace(copies, promotable=True, notify=True)

    told = cluster(["n1", "n2"], [databases("1")])
    told.running.add((NodeName("n1"), "db"))
    told.promoted.add((NodeName("n1"), "db"))
    told.settle()
    reconfigure(told, databases("0"), primitive("app", mark="1"))
    told.configuration = replace(told.configuration, constraints=(order("dbs", "app"),))

    first = {(each.instance, each.node) for each in told.plan().actions}
    assert ("app", "n2") in first
    assert ("app", "n1") not in first, "it would take the copy for its own"
    told.settle()

    assert len(told.places("app")) == 1
    assert told.places("db") == ["n1", "n2"]
