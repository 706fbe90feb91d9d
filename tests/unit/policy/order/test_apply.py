"""Resolving orderings into edges, and the resulting propagation."""

from clusterd.model.score import INFINITY
from clusterd.policy.order.apply import apply_orderings
from clusterd.policy.order.internal import internal_constraints
from clusterd.policy.order.orderings import order_actions, order_resources
from clusterd.policy.unpack.colocations import add_colocation
from clusterd.policy.world.enums import Kind
from clusterd.policy.world.order_flags import (
    ANTI_SAME_NODE,
    FIRST_BLOCKS_THEN,
    FIRST_FORCES_THEN,
    ORDERED,
)
from tests.unit.policy.order.builders import (
    a_collective,
    a_node,
    a_primitive,
    a_world,
    an_action,
    edge_between,
)

MANDATORY = ORDERED | FIRST_FORCES_THEN | FIRST_BLOCKS_THEN


def test_missing_start_blocks_and_stops_dependents() -> None:
    """ORD-20, ORD-22, ORD-35, ORD-90."""
    w = a_world(n1 := a_node("n1"))
    a, b = a_primitive(w, "a"), a_primitive(w, "b", n1)
    stop, start = an_action(w, b, "stop", n1), an_action(w, b, "start", n1)
    internal_constraints(w)
    order_resources(w, a, "start", b, "start", MANDATORY)

    apply_orderings(w)

    [missing] = a.actions
    assert (missing.key, missing.runnable) == ("a_start_0", False)
    assert not start.runnable
    assert not stop.optional
    assert start.reason == "unrunnable a start"


def test_restart_propagates_to_dependents() -> None:
    """ORD-91, ACT-6."""
    w = a_world(n1 := a_node("n1"))
    a, b = a_primitive(w, "a", n1), a_primitive(w, "b", n1)
    for resource in (a, b):
        an_action(w, resource, "stop", n1, optional=resource is b)
        an_action(w, resource, "start", n1, optional=resource is b)
    internal_constraints(w)
    order_resources(w, a, "start", b, "start", MANDATORY)

    apply_orderings(w)

    assert [action.optional for action in b.actions] == [False, False]
    assert b.actions[1].reason == "required a start"


def test_optional_ordering_does_not_propagate() -> None:
    """ORD-92."""
    w = a_world(n1 := a_node("n1"))
    a, b = a_primitive(w, "a", n1), a_primitive(w, "b", n1)
    an_action(w, a, "start", n1, optional=False)
    start = an_action(w, b, "start", n1)
    order_resources(w, a, "start", b, "start", ORDERED)

    apply_orderings(w)

    assert start.optional
    assert start.runnable


def test_no_stop_is_created_for_stopped_resource() -> None:
    """ORD-20."""
    w = a_world(n1 := a_node("n1"))
    a, b = a_primitive(w, "a"), a_primitive(w, "b", n1)
    an_action(w, b, "stop", n1)
    order_resources(w, a, "stop", b, "stop", ORDERED)

    apply_orderings(w)

    assert a.actions == []


def test_no_action_is_created_for_then_side() -> None:
    """ORD-21."""
    w = a_world(n1 := a_node("n1"))
    a, b = a_primitive(w, "a", n1), a_primitive(w, "b")
    an_action(w, a, "start", n1)
    order_resources(w, a, "start", b, "start", MANDATORY)

    apply_orderings(w)

    assert b.actions == []


def test_edge_from_group_moves_to_its_completion() -> None:
    """ORD-30.5, ORD-40."""
    w = a_world(n1 := a_node("n1"))
    member, other = a_primitive(w, "m"), a_primitive(w, "other")
    an_action(w, member, "start", n1, optional=False)
    group = a_collective(w, "g", Kind.GROUP, member)
    start, running = an_action(w, group, "start"), an_action(w, group, "running")
    then = an_action(w, other, "start", n1)
    internal_constraints(w)
    order_resources(w, group, "start", other, "start", MANDATORY)

    apply_orderings(w)

    assert edge_between(start, then) is None
    assert edge_between(running, then) is not None
    assert not then.optional


def test_unrunnable_member_makes_group_completion_unrunnable() -> None:
    """ORD-41."""
    w = a_world(n1 := a_node("n1"), a_node("away", online=False))
    one, two = a_primitive(w, "one"), a_primitive(w, "two")
    group = a_collective(w, "g", Kind.GROUP, one, two)
    an_action(w, one, "start", n1)
    an_action(w, two, "start", w.nodes[1])
    an_action(w, group, "start")
    running = an_action(w, group, "running")
    internal_constraints(w)

    apply_orderings(w)

    assert not running.runnable


def test_one_runnable_instance_makes_a_clone_runnable() -> None:
    """ORD-41."""
    w = a_world(n1 := a_node("n1"), a_node("away", online=False))
    one, two = a_primitive(w, "c:0"), a_primitive(w, "c:1")
    clone = a_collective(w, "cl", Kind.CLONE, one, two)
    an_action(w, one, "start", n1)
    an_action(w, two, "start", w.nodes[1])
    an_action(w, clone, "start")
    running = an_action(w, clone, "running")
    internal_constraints(w)

    apply_orderings(w)

    assert running.runnable


def test_unrunnable_start_blocks_mandatory_colocation_dependent() -> None:
    """ORD-50."""
    w = a_world(n1 := a_node("n1"), away := a_node("away", online=False))
    a, b = a_primitive(w, "a"), a_primitive(w, "b")
    an_action(w, a, "start", away)
    start = an_action(w, b, "start", n1, optional=False)
    add_colocation(w, id="with", dependent=b, primary=a, score=INFINITY)

    apply_orderings(w)

    assert (start.runnable, start.reason) == (False, "colocation with a")


def test_probe_precedes_stop_of_dependent() -> None:
    """ORD-75."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    a, b = a_primitive(w, "a"), a_primitive(w, "b", n1)
    probe = an_action(w, a, "monitor", n2, optional=False)
    begin = an_action(w, a, "start", n1, optional=False)
    stop, start = an_action(w, b, "stop", n1), an_action(w, b, "start", n1)
    order_actions(w, probe, begin, ORDERED)
    order_actions(w, begin, start, MANDATORY)

    apply_orderings(w)

    edge = edge_between(probe, stop)
    assert edge is not None
    assert edge.flags == ORDERED


def test_probe_precedes_successors_of_stop() -> None:
    """ORD-76: ANTI_SAME_NODE is kept on the new edge."""
    w = a_world(n1 := a_node("n1"))
    a, b = a_primitive(w, "a", n1), a_primitive(w, "b")
    probe = an_action(w, a, "monitor", n1)
    an_action(w, a, "stop", n1)
    start = an_action(w, b, "start", n1)
    order_resources(w, a, "stop", b, "start", ANTI_SAME_NODE)

    apply_orderings(w)

    edge = edge_between(probe, start)
    assert edge is not None
    assert edge.flags == ANTI_SAME_NODE
