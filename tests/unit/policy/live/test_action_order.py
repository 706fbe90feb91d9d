"""Selecting and ordering the runnable actions."""

from dataclasses import replace

from clusterd.api.plan_view import plan_lines
from clusterd.model.agent import AgentName
from clusterd.model.configuration import NoQuorumPolicy, Properties
from clusterd.model.constraint import OrderKind
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.model.resource import Meta, Role
from clusterd.model.result import ExitCode
from clusterd.model.status import Hold, HoldKind, Operation
from clusterd.model.transition import ActionKind, Verb
from clusterd.policy.decide import decide
from clusterd.policy.live.cib import to_cib
from clusterd.policy.output.summary_line import texts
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


def started(live: Cluster) -> list[str]:
    """Return the starts of a plan, probes done."""
    for action in live.plan().actions:
        if action.kind is ActionKind.PROBE:
            live.do(action)
    return [each for each in lines(plan(live.state())) if each.startswith("start")]


def _no_stop(operation: Operation) -> ExitCode | None:
    return ExitCode.GENERIC_ERROR if operation.operation == "stop" else None


def test_pseudo_actions_are_removed_and_only_direct_predecessors_remain() -> None:
    live = cluster(
        ["n1"],
        [group("web", primitive("ip"), primitive("app")), primitive("log")],
        [order("web", "log")],
    )

    assert started(live) == [
        "start ip n1",
        "start app n1 after 1",
        "start log n1 after 2",
    ]


def test_unrunnable_action_does_not_block_a_serialized_one() -> None:
    off = with_meta(primitive("off"), Meta(target_role=Role.STOPPED))
    live = cluster(
        ["n1"],
        [off, primitive("a"), clone("all", primitive("b"))],
        [order("off", "a"), order("a", "all", OrderKind.SERIALIZE)],
    )

    assert started(live) == ["start b:0 n1"]


def test_order_loop_is_reported_and_other_actions_run() -> None:
    """Rule ORD-81."""
    live = cluster(
        ["n1"],
        [primitive("a"), primitive("b"), primitive("c")],
        [order("a", "b"), order("b", "a")],
    )

    assert started(live) == ["start c n1"]
    loops = [each for each in plan(live.state()).summary if each.subject in ("a", "b")]
    assert {each.verb for each in loops} == {Verb.BLOCKED}
    assert loops[0].reasons[0].text == "order loop: start of a on n1, start of b on n1"


def test_start_waits_for_fencing_after_a_failed_stop() -> None:
    device = replace(primitive("power"), agent=AgentName("fence", "", "fence_sim"))
    live = cluster(["n1", "n2", "n3"], [device, primitive("vip")]).settle()
    (holder,) = live.places("vip")
    live.fault = _no_stop
    stays_out = Hold(kind=HoldKind.STANDBY, node=NodeName(holder))
    live.status = hold(live.status, stays_out)

    live.carry_out(live.plan())

    found = lines(live.plan())
    assert found[0] == f"fence {holder}"
    (start,) = (each for each in found if each.startswith("start vip"))
    assert start.endswith("after 1")


def test_no_fencing_without_quorum() -> None:
    live = cluster(
        ["n1", "n2"],
        [primitive("vip")],
        properties=Properties(no_quorum_policy=NoQuorumPolicy.IGNORE),
    ).settle()
    live.members["n1"] = MemberState.LOST
    live.has_quorum = False

    transition = plan(live.state())

    assert lines(transition) == []
    assert [each.verb for each in transition.summary] == [Verb.BLOCKED, Verb.BLOCKED]


def test_lost_node_is_fenced_even_if_no_action_waits() -> None:
    """Rule ACT-85."""
    live = cluster(["n1", "n2"], [])
    live.members["n2"] = MemberState.LOST

    assert lines(plan(live.state())) == ["fence n2"]


def test_plan_and_simulation_name_the_fenced_node_and_the_configured_action() -> None:
    live = cluster(["n1", "n2"], [primitive("vip")]).settle()
    live.members["n2"] = MemberState.LOST
    state = live.state()
    off = replace(state.configuration, properties=Properties(fencing_action="off"))

    shown, *_ = plan_lines(plan(state))
    simulated, *_ = texts(decide(to_cib(replace(state, configuration=off)), 0).summary)

    assert shown.startswith("fence n2: ")
    assert simulated.startswith("Fence (off) n2")


def test_lost_node_with_only_unmanaged_resources_is_fenced() -> None:
    """Rule ACT-85."""
    live = cluster(["n1", "n2"], [with_meta(primitive("vip"), Meta(is_managed=False))])
    live.members["n2"] = MemberState.LOST

    assert "fence n2" in lines(plan(live.state()))
