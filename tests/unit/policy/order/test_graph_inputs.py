"""Which edges become inputs in the transition graph."""

import pytest

from clusterd.policy.order.edges import add_edge
from clusterd.policy.order.graph_inputs import inputs
from clusterd.policy.world.order_flags import (
    ANTI_SAME_NODE,
    FIRST_BLOCKS_THEN,
    GRAPH_THEN,
    LOAD_SAME_NODE,
    MIG_CHAIN,
    MIN_RUNNABLE,
    ORDERED,
    UNLESS_MIGRATING,
)
from tests.unit.policy.order.builders import a_node, a_primitive, a_world, an_action


def test_edges_from_one_action_are_merged_and_sorted() -> None:
    """ORD-82."""
    w = a_world(n1 := a_node("n1"))
    a, b, c = (a_primitive(w, name) for name in "abc")
    one = an_action(w, a, "start", n1, optional=False)
    two = an_action(w, b, "start", n1, optional=False)
    then = an_action(w, c, "start", n1, optional=False)
    add_edge(w, two, then, ORDERED)
    add_edge(w, one, then, ORDERED)
    add_edge(w, two, then, GRAPH_THEN)

    found = inputs(w, then)

    assert [(edge.first, edge.flags) for edge in found] == [
        (one, ORDERED),
        (two, ORDERED | GRAPH_THEN),
    ]


@pytest.mark.parametrize(
    ("flags", "kept"),
    [
        (ORDERED, False),
        (MIN_RUNNABLE, False),
        (MIG_CHAIN, False),
        (FIRST_BLOCKS_THEN, True),
    ],
)
def test_unrunnable_first_is_input_only_if_it_blocks(flags: int, *, kept: bool) -> None:
    """ORD-83."""
    w = a_world(n1 := a_node("n1"))
    first = an_action(w, a_primitive(w, "a"), "start", n1, optional=False)
    then = an_action(w, a_primitive(w, "b"), "start", n1, optional=False)
    first.runnable = False
    add_edge(w, first, then, flags)

    found = inputs(w, then)

    assert bool(found) is kept


@pytest.mark.parametrize("flags", [ORDERED, ORDERED | UNLESS_MIGRATING])
def test_stop_of_migrating_resource_is_no_input(flags: int) -> None:
    """ORD-83."""
    w = a_world(n1 := a_node("n1"))
    first = an_action(w, a_primitive(w, "a", n1), "stop", n1, optional=False)
    then = an_action(w, a_primitive(w, "b"), "start", n1, optional=False)
    first.migratable = True
    add_edge(w, first, then, flags)

    assert inputs(w, then) == []


@pytest.mark.parametrize("flags", [ANTI_SAME_NODE, LOAD_SAME_NODE])
def test_same_node_edges_are_disabled_across_nodes(flags: int) -> None:
    """ORD-83."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    first = an_action(w, a_primitive(w, "a", n1), "stop", n1, optional=False)
    then = an_action(w, a_primitive(w, "b"), "start", n2, optional=False)
    add_edge(w, first, then, flags)

    assert inputs(w, then) == []
    assert first.after[0].flags == 0


def test_migrate_to_waits_for_capacity_on_target() -> None:
    """ORD-83."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    moving = a_primitive(w, "m", n1)
    moving.assigned_node = n2
    first = an_action(w, a_primitive(w, "a", n2), "stop", n2, optional=False)
    then = an_action(w, moving, "migrate_to", n1, optional=False)
    add_edge(w, first, then, LOAD_SAME_NODE)

    assert len(inputs(w, then)) == 1


def test_optional_action_outside_graph_is_no_input() -> None:
    """ORD-83."""
    w = a_world(n1 := a_node("n1"))
    first = an_action(w, a_primitive(w, "a"), "start", n1)
    then = an_action(w, a_primitive(w, "b"), "start", n1, optional=False)
    add_edge(w, first, then, FIRST_BLOCKS_THEN)

    assert inputs(w, then) == []
