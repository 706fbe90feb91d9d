"""Simulated execution of a transition graph (OUT-20 to OUT-25)."""

from dataclasses import replace

from clusterd.model.score import INFINITY
from clusterd.policy.output.simulation import execute
from tests.unit.policy.output.builders import (
    add,
    before,
    graph_of,
    online,
    primitive,
    world,
)


def test_action_that_becomes_ready_fires_in_same_pass() -> None:
    """OUT-25."""
    w, rsc, node = world(), primitive("rsc"), online("n1")
    start, monitor = add(w, rsc, "start", node), add(w, rsc, "monitor", node)
    before(start, monitor)

    execution = execute(graph_of(start, monitor))

    assert [each.action for each in execution.done] == [start, monitor]
    assert not execution.stuck


def test_skipped_action_fires_in_next_pass() -> None:
    w, rsc, node = world(), primitive("rsc"), online("n1")
    start, stop, probe = (add(w, rsc, task, node) for task in ("start", "stop", "x"))
    before(stop, start)

    execution = execute(graph_of(start, stop, probe))

    assert [each.action for each in execution.done] == [stop, probe, start]


def test_action_with_input_outside_graph_is_stuck() -> None:
    """ORD-83."""
    w, rsc, node = world(), primitive("rsc"), online("n1")
    start, monitor = add(w, rsc, "start", node), add(w, rsc, "monitor", node)
    before(start, monitor)

    execution = execute(graph_of(monitor))

    assert [each.action for each in execution.stuck] == [monitor]
    assert execution.stuck


def test_a_loop_is_stuck() -> None:
    """ORD-81."""
    w, rsc, node = world(), primitive("rsc"), online("n1")
    one, two = add(w, rsc, "start", node), add(w, rsc, "stop", node)
    before(one, two)
    before(two, one)

    assert len(execute(graph_of(one, two)).stuck) == 2


def test_pseudo_actions_add_no_wave() -> None:
    w, rsc, node = world(), primitive("rsc"), online("n1")
    stop, pseudo, start = (add(w, rsc, t, node) for t in ("stop", "stopped", "start"))
    pseudo.pseudo = True
    before(stop, pseudo)
    before(pseudo, start)

    assert execute(graph_of(stop, pseudo, start)).waves == {0: 1, 1: 1, 2: 2}


def test_failure_aborts_transition() -> None:
    """OUT-21."""
    w, rsc, node = world(), primitive("rsc"), online("n1")
    start, monitor, other = (add(w, rsc, t, node) for t in ("start", "monitor", "x"))
    before(start, monitor)

    execution = execute(graph_of(start, monitor, other), {start})

    assert [each.action for each in execution.fired] == [start]
    assert [each.action for each in execution.stuck] == [monitor, other]
    assert execution.done == ()


def test_completion_fires_after_failure() -> None:
    """OUT-20."""
    w, rsc, node = world(), primitive("rsc"), online("n1")
    start, notified = add(w, rsc, "start", node), add(w, rsc, "notified", node)
    before(start, notified)
    graph = graph_of(start, notified)
    first, last = graph.synapses
    completed = replace(graph, synapses=(first, replace(last, priority=INFINITY)))

    execution = execute(completed, {start})

    assert [each.action for each in execution.done] == [notified]
