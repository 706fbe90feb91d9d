"""Which actions are carried out, and after which others."""

from dataclasses import replace

from clusterd.model.agent import AgentName
from clusterd.model.configuration import NoQuorumPolicy, Properties
from clusterd.model.constraint import OrderKind
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.model.resource import Meta, Role
from clusterd.model.result import ExitCode
from clusterd.model.status import Hold, HoldKind, Operation
from clusterd.model.transition import ActionKind, Verb
from clusterd.policy.plan import plan
from tests.unit.policy.cluster import (
    Cluster,
    clone,
    cluster,
    group,
    hold,
    lines,
    order,
    primitive,
    with_meta,
)


def started(told: Cluster) -> list[str]:
    """Return the starts of a plan, probes done."""
    for action in told.plan().actions:
        if action.kind is ActionKind.PROBE:
            told.do(action)
    return [each for each in lines(plan(told.state())) if each.startswith("start")]


def _no_stop(operation: Operation) -> ExitCode | None:
    return ExitCode.GENERIC_ERROR if operation.operation == "stop" else None


def test_points_vanish_and_the_nearest_remain() -> None:
    """Only real actions are named, and of a chain only its last."""
    told = cluster(
        ["n1"],
        [group("web", primitive("ip"), primitive("app")), primitive("log")],
        [order("web", "log")],
    )

    assert started(told) == [
        "start ip n1",
        "start app n1 after 1",
        "start log n1 after 2",
    ]


def test_what_cannot_run_does_not_hold_back_what_only_avoids_it() -> None:
    """Serialized: never at the same time. Without a first there is no such time."""
    off = with_meta(primitive("off"), Meta(target_role=Role.STOPPED))
    told = cluster(
        ["n1"],
        [off, primitive("a"), clone("all", primitive("b"))],
        [order("off", "a"), order("a", "all", OrderKind.SERIALIZE)],
    )

    assert started(told) == ["start b:0 n1"]


def test_a_loop_is_named_and_the_rest_goes_on() -> None:
    """ORD-81."""
    told = cluster(
        ["n1"],
        [primitive("a"), primitive("b"), primitive("c")],
        [order("a", "b"), order("b", "a")],
    )

    assert started(told) == ["start c n1"]
    loops = [each for each in plan(told.state()).summary if each.subject in ("a", "b")]
    assert {each.verb for each in loops} == {Verb.BLOCKED}
    assert loops[0].reasons[0].text == "order loop: start of a on n1, start of b on n1"


def test_a_start_waits_for_the_fencing_that_ends_what_did_not_stop() -> None:
    """The node answers, and what has to be the only one still runs there."""
    device = replace(primitive("power"), agent=AgentName("fence", "", "fence_sim"))
    told = cluster(["n1", "n2", "n3"], [device, primitive("vip")]).settle()
    (holder,) = told.places("vip")
    told.fault = _no_stop
    stays_out = Hold(kind=HoldKind.STANDBY, node=NodeName(holder))
    told.status = hold(told.status, stays_out)

    told.carry_out(told.plan())

    found = lines(told.plan())
    assert found[0] == f"fence {holder}"
    (start,) = (each for each in found if each.startswith("start vip"))
    assert start.endswith("after 1")


def test_nobody_fences_without_quorum() -> None:
    """Not even if quorum is ignored: only a majority can know who is lost."""
    told = cluster(
        ["n1", "n2"],
        [primitive("vip")],
        properties=Properties(no_quorum_policy=NoQuorumPolicy.IGNORE),
    ).settle()
    told.members["n1"] = MemberState.LOST
    told.has_quorum = False

    transition = plan(told.state())

    assert lines(transition) == []
    assert [each.verb for each in transition.summary] == [Verb.BLOCKED, Verb.BLOCKED]


def test_a_lost_node_stays_in_the_plan() -> None:
    """FENCE is there until it is OFFLINE, also if nobody waits for it (ACT-85)."""
    told = cluster(["n1", "n2"], [])
    told.members["n2"] = MemberState.LOST

    assert lines(plan(told.state())) == ["fence n2"]


def test_nothing_unmanaged_keeps_a_node_from_being_fenced() -> None:
    """The scheduler fences only for what it manages; we want to know (ACT-85)."""
    told = cluster(["n1", "n2"], [with_meta(primitive("vip"), Meta(is_managed=False))])
    told.members["n2"] = MemberState.LOST

    assert "fence n2" in lines(plan(told.state()))
