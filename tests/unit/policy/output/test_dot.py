"""Graphviz output of the transition graph (OUT-56)."""

from clusterd.policy.output.dot import dot_lines
from clusterd.policy.world.order_flags import LOAD_SAME_NODE, ORDERED
from tests.unit.policy.output.builders import add, before, online, primitive, world

NODE = online("n1")


def test_scheduled_actions_are_green_and_blocked_ones_red() -> None:
    """Pseudo-actions have an orange font."""
    w, rsc = world(), primitive("rsc")
    add(w, rsc, "start", NODE).in_graph = True
    add(w, rsc, "stop", NODE)
    pseudo = add(w, rsc, "running", None)
    pseudo.pseudo = pseudo.in_graph = True

    lines = set(dot_lines(w))

    assert '"rsc_start_0 n1" [ style=bold color="green" fontcolor="black"]' in lines
    assert '"rsc_stop_0 n1" [ style=dashed color="red" fontcolor="black"]' in lines
    assert '"rsc_running_0" [ style=bold color="green" fontcolor="orange"]' in lines


def test_optional_or_unmanaged_action_is_hidden() -> None:
    w, rsc, alien = world(), primitive("rsc"), primitive("alien")
    alien.managed = False
    add(w, rsc, "start", NODE).optional = True
    add(w, alien, "start", NODE)

    assert list(dot_lines(w)) == [' digraph "g" {', "}"]


def test_required_action_without_node_is_shown_on_none() -> None:
    w = world()
    add(w, primitive("rsc"), "start", None)

    assert any('"rsc_start_0 <none>"' in line for line in dot_lines(w))


def test_used_edges_are_bold_and_others_dashed() -> None:
    """Disabled edges and capacity edges are not drawn."""
    w, rsc = world(), primitive("rsc")
    a, b, c, d, e = (add(w, rsc, task, NODE) for task in "abcde")
    before(a, b).used = True
    before(a, c)
    before(a, d, LOAD_SAME_NODE)
    before(a, e, 0)

    edges = {line for line in dot_lines(w) if "->" in line}

    assert edges == {
        '"rsc_a_0 n1" -> "rsc_b_0 n1" [ style = bold]',
        '"rsc_a_0 n1" -> "rsc_c_0 n1" [ style = dashed]',
    }


def test_edges_between_same_actions_are_merged() -> None:
    """ORD-82."""
    w, rsc = world(), primitive("rsc")
    a, b = add(w, rsc, "a", NODE), add(w, rsc, "b", NODE)
    before(a, b, LOAD_SAME_NODE)
    before(a, b, ORDERED)

    assert [line for line in dot_lines(w) if "->" in line] == [
        '"rsc_a_0 n1" -> "rsc_b_0 n1" [ style = dashed]'
    ]
