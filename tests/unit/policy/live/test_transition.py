"""Numbering, reasons and placements of a whole transition."""

from dataclasses import replace

import pytest

from clusterd.model.membership import MemberState
from clusterd.model.names import InstanceName, NodeName
from clusterd.model.result import ExitCode
from clusterd.model.status import NodeHistory, Operation
from clusterd.model.transition import ActionKind, Transition, Verb
from clusterd.policy.decide import decide
from clusterd.policy.live.cib import to_cib
from clusterd.policy.live.transition import to_transition
from clusterd.policy.plan import plan
from tests.unit.policy.cluster import (
    Cluster,
    cluster,
    lines,
    monitor,
    primitive,
    together,
)

STARTED = Operation(
    operation_id="1",
    node=NodeName("n1"),
    session=1,
    instance=InstanceName("old"),
    operation="start",
    agent="ocf:test:Old",
    params={"ip": "1"},
)
"""How `old` was started on n1, by an agent that is configured nowhere."""


def busy() -> Cluster:
    """Return a cluster in which much has to be done."""
    told = cluster(
        ["n1", "n2", "n3"], [primitive("a", monitor()), primitive("b", ip="1")]
    ).settle()
    told.members["n1"] = MemberState.LOST
    return told


def test_actions_are_numbered_from_one_in_dependency_order() -> None:
    actions = plan(busy().state()).actions

    assert [each.number for each in actions] == list(range(1, len(actions) + 1))
    assert all(n < each.number for each in actions for n in each.after)


def test_every_action_has_a_reason() -> None:
    told = cluster(["n1", "n2"], [primitive("a", monitor())])

    actions = [*plan(told.state()).actions, *plan(busy().state()).actions]

    assert [each for each in actions if not each.reasons] == []


def test_only_fence_and_forget_have_no_operation() -> None:
    actions = plan(busy().state()).actions

    kinds = {each.kind for each in actions if each.operation is None}

    assert kinds == {ActionKind.FENCE}


def test_removed_resource_is_stopped_with_its_start_parameters() -> None:
    told = cluster(["n1"], [primitive("old", ip="1")]).settle()
    (key,) = told.status.history
    history = replace(told.status.history[key], started=STARTED)
    told.status = replace(told.status, history={key: history})
    told.configuration = replace(told.configuration, resources=())

    (stop,) = plan(told.state()).actions

    assert stop.operation is not None
    assert (stop.operation.agent, stop.operation.params) == (
        "ocf:test:Old",
        {"ip": "1"},
    )
    assert stop.operation.exclusive is True
    assert stop.reasons[0].text == "it is no longer configured"


def in_question(*, is_configured: bool) -> Cluster:
    """Return a cluster whose only record of `old` is its start operation."""
    told = cluster(["n1"], [primitive("old")]).settle()
    (key,) = told.status.history
    known = NodeHistory(node=STARTED.node, instance=STARTED.instance, started=STARTED)
    told.status = replace(told.status, history={key: known})
    if not is_configured:
        told.configuration = replace(told.configuration, resources=())
    return told


def test_possibly_running_resource_is_probed() -> None:
    (probe, *_) = plan(in_question(is_configured=True).state()).actions

    assert probe.operation is not None
    assert (probe.operation.operation, probe.operation.expected) == ("monitor", 7)


def test_possibly_running_removed_resource_is_stopped() -> None:
    (stop,) = plan(in_question(is_configured=False).state()).actions

    assert stop.operation is not None
    assert (stop.operation.operation, stop.operation.agent) == ("stop", "ocf:test:Old")


def placed(transition: Transition, name: str) -> dict[str, tuple[int, str]]:
    """Return each node's score with the text of its last component."""
    (found,) = (each for each in transition.placements if each.instance == name)
    return {
        each.node: (each.total, each.parts[0].what if each.parts else "")
        for each in found.scores
    }


def test_placement_has_a_score_for_every_node() -> None:
    told = cluster(
        ["n1", "n2"],
        [primitive("a"), primitive("b")],
        [together("b", "a", 500)],
    ).settle()
    told.members["n2"] = MemberState.LOST

    scores = placed(plan(told.state()), "b")

    assert scores["n1"] == (500, "colocated with a")
    assert scores["n2"] == (-1_000_000, "lost")


def test_unplaced_resource_lists_the_blocking_check_first() -> None:
    told = cluster(["n1"], [primitive("a")])
    told.fault = lambda op: ExitCode.NOT_CONFIGURED if op.operation == "start" else None
    told.settle()

    (placement,) = plan(told.state()).placements

    assert placement.node is None
    assert placement.reasons[0].text == (
        "n1: start failed on n1: exit 6 (not configured)"
    )


def test_blocked_resource_appears_in_the_summary() -> None:
    told = cluster(["n1", "n2"], [primitive("a")]).settle()
    told.fault = lambda op: ExitCode.GENERIC_ERROR if op.operation == "stop" else None
    told.configuration = replace(told.configuration, resources=(primitive("a", x="2"),))
    told.carry_out(plan(told.state()))

    transition = plan(told.state())

    assert lines(transition) == []
    (blocked,) = transition.summary
    assert (blocked.verb, blocked.source) == (Verb.BLOCKED, "n1")
    assert blocked.reasons[0].text == "stop failed on n1: exit 1 (generic error)"


def test_unsupported_action_raises() -> None:
    told = cluster(["n1"], [primitive("a")])
    state = told.state()
    decision = decide(to_cib(state), state.now_wall)
    probe = decision.graph.synapses[0].action
    probe.task = "teleport"

    with pytest.raises(ValueError, match="cannot teleport"):
        to_transition(state, decision)
