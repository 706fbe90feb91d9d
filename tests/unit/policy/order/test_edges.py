"""Adding edges between actions."""

from clusterd.policy.order.edges import add_edge
from clusterd.policy.world.order_flags import FIRST_BLOCKS_THEN, GRAPH_THEN, ORDERED
from tests.unit.policy.order.builders import a_node, a_primitive, a_world, an_action


def test_edge_without_flags_is_dropped() -> None:
    """ORD-25."""
    w = a_world(n1 := a_node("n1"))
    a = an_action(w, a_primitive(w, "a"), "start", n1)
    b = an_action(w, a_primitive(w, "b"), "start", n1)

    new = add_edge(w, a, b, 0)

    assert not new
    assert (a.after, b.before) == ([], [])


def test_edge_sharing_a_flag_is_dropped_entirely() -> None:
    """ORD-26."""
    w = a_world(n1 := a_node("n1"))
    a = an_action(w, a_primitive(w, "a"), "start", n1)
    b = an_action(w, a_primitive(w, "b"), "start", n1)
    add_edge(w, a, b, ORDERED)

    new = add_edge(w, a, b, ORDERED | FIRST_BLOCKS_THEN)

    assert not new
    assert [edge.flags for edge in b.before] == [ORDERED]


def test_edges_without_shared_flag_are_both_kept() -> None:
    """ORD-26, ORD-27."""
    w = a_world(n1 := a_node("n1"))
    a = an_action(w, a_primitive(w, "a"), "start", n1)
    b = an_action(w, a_primitive(w, "b"), "start", n1)
    add_edge(w, a, b, ORDERED)

    new = add_edge(w, a, b, GRAPH_THEN, "rule")

    assert new
    assert [edge.flags for edge in a.after] == [ORDERED, GRAPH_THEN]
    assert b.before[-1].origin == "rule"
