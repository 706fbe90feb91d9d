"""Carrying out a graph in mind (OUT-20 to OUT-25)."""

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


def test_what_becomes_ready_in_a_pass_is_done_in_the_same_pass() -> None:
    """OUT-25: the first is confirmed at once, so the second need not wait."""
    w, rsc, node = world(), primitive("rsc"), online("n1")
    start, monitor = add(w, rsc, "start", node), add(w, rsc, "monitor", node)
    before(start, monitor)

    execution = execute(graph_of(start, monitor))

    assert [each.action for each in execution.done] == [start, monitor]
    assert execution.complete


def test_what_was_passed_by_is_done_in_the_next_pass() -> None:
    """Emission puts what waits before what it waits for, too."""
    w, rsc, node = world(), primitive("rsc"), online("n1")
    start, stop, probe = (add(w, rsc, task, node) for task in ("start", "stop", "x"))
    before(stop, start)

    execution = execute(graph_of(start, stop, probe))

    assert [each.action for each in execution.done] == [stop, probe, start]


def test_what_waits_for_something_outside_the_graph_is_stuck() -> None:
    """It is wanted, and can never be done: blocked (ORD-83)."""
    w, rsc, node = world(), primitive("rsc"), online("n1")
    start, monitor = add(w, rsc, "start", node), add(w, rsc, "monitor", node)
    before(start, monitor)

    execution = execute(graph_of(monitor))

    assert [each.action for each in execution.stuck] == [monitor]
    assert not execution.complete


def test_a_loop_is_stuck() -> None:
    """Nothing breaks loops (ORD-81)."""
    w, rsc, node = world(), primitive("rsc"), online("n1")
    one, two = add(w, rsc, "start", node), add(w, rsc, "stop", node)
    before(one, two)
    before(two, one)

    assert len(execute(graph_of(one, two)).stuck) == 2


def test_joints_take_no_wave_of_their_own() -> None:
    """Waves count what takes time."""
    w, rsc, node = world(), primitive("rsc"), online("n1")
    stop, pseudo, start = (add(w, rsc, t, node) for t in ("stop", "stopped", "start"))
    pseudo.pseudo = True
    before(stop, pseudo)
    before(pseudo, start)

    assert execute(graph_of(stop, pseudo, start)).waves == {0: 1, 1: 1, 2: 2}


def test_a_failure_ends_the_transition() -> None:
    """OUT-21: what waits for it is not done, and nothing else is begun any more."""
    w, rsc, node = world(), primitive("rsc"), online("n1")
    start, monitor, other = (add(w, rsc, t, node) for t in ("start", "monitor", "x"))
    before(start, monitor)

    execution = execute(graph_of(start, monitor, other), {start})

    assert [each.action for each in execution.fired] == [start]
    assert [each.action for each in execution.stuck] == [monitor, other]
    assert execution.done == ()


def test_what_completes_something_is_done_after_a_failure() -> None:
    """OUT-20: who was told that it begins is told that it ended."""
    w, rsc, node = world(), primitive("rsc"), online("n1")
    start, notified = add(w, rsc, "start", node), add(w, rsc, "notified", node)
    before(start, notified)
    graph = graph_of(start, notified)
    first, last = graph.synapses
    completed = replace(graph, synapses=(first, replace(last, priority=INFINITY)))

    execution = execute(completed, {start})

    assert [each.action for each in execution.done] == [notified]
