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
    """Return a cluster whose plan has many kinds of action."""
    live = cluster(
        ["n1", "n2", "n3"], [primitive("a", monitor()), primitive("b", ip="1")]
    ).settle()
    live.members["n1"] = MemberState.LOST
    return live


def test_actions_are_numbered_from_one_in_dependency_order() -> None:
    actions = plan(busy().state()).actions

    assert [each.number for each in actions] == list(range(1, len(actions) + 1))
    assert all(n < each.number for each in actions for n in each.after)


def test_every_action_has_a_reason() -> None:
    live = cluster(["n1", "n2"], [primitive("a", monitor())])

    actions = [*plan(live.state()).actions, *plan(busy().state()).actions]

    assert [each for each in actions if not each.reasons] == []


def test_only_fence_and_forget_have_no_operation() -> None:
    actions = plan(busy().state()).actions

    kinds = {each.kind for each in actions if each.operation is None}

    assert kinds == {ActionKind.FENCE}


def test_removed_resource_is_stopped_with_its_start_parameters() -> None:
    live = cluster(["n1"], [primitive("old", ip="1")]).settle()
    (key,) = live.status.history
    history = replace(live.status.history[key], started=STARTED)
    live.status = replace(live.status, history={key: history})
    live.configuration = replace(live.configuration, resources=())

    (stop,) = plan(live.state()).actions

    assert stop.operation is not None
    assert (stop.operation.agent, stop.operation.params) == (
        "ocf:test:Old",
        {"ip": "1"},
    )
    assert stop.operation.exclusive is True
    assert stop.reasons[0].text == "it is no longer configured"


def in_question(*, is_configured: bool) -> Cluster:
    """Return a cluster whose only record of `old` is its start operation."""
    live = cluster(["n1"], [primitive("old")]).settle()
    (key,) = live.status.history
    known = NodeHistory(node=STARTED.node, instance=STARTED.instance, started=STARTED)
    live.status = replace(live.status, history={key: known})
    if not is_configured:
        live.configuration = replace(live.configuration, resources=())
    return live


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
    live = cluster(
        ["n1", "n2"],
        [primitive("a"), primitive("b")],
        [together("b", "a", 500)],
    ).settle()
    live.members["n2"] = MemberState.LOST

    scores = placed(plan(live.state()), "b")

    assert scores["n1"] == (500, "colocated with a")
    assert scores["n2"] == (-1_000_000, "lost")


def test_unplaced_resource_lists_the_blocking_check_first() -> None:
    live = cluster(["n1"], [primitive("a")])
    live.fault = lambda op: ExitCode.NOT_CONFIGURED if op.operation == "start" else None
    live.settle()

    (placement,) = plan(live.state()).placements

    assert placement.node is None
    assert placement.reasons[0].text == (
        "n1: start failed on n1: exit 6 (not configured)"
    )


def test_blocked_resource_appears_in_the_summary() -> None:
    live = cluster(["n1", "n2"], [primitive("a")]).settle()
    live.fault = lambda op: ExitCode.GENERIC_ERROR if op.operation == "stop" else None
    live.configuration = replace(live.configuration, resources=(primitive("a", x="2"),))
    live.carry_out(plan(live.state()))

    transition = plan(live.state())

    assert lines(transition) == []
    (blocked,) = transition.summary
    assert (blocked.verb, blocked.source) == (Verb.BLOCKED, "n1")
    assert blocked.reasons[0].text == "stop failed on n1: exit 1 (generic error)"


def test_unsupported_action_raises() -> None:
    live = cluster(["n1"], [primitive("a")])
    state = live.state()
    decision = decide(to_cib(state), state.now_wall)
    probe = decision.graph.synapses[0].action
    probe.task = "teleport"

    with pytest.raises(ValueError, match="`teleport` can be simulated"):
        to_transition(state, decision)
