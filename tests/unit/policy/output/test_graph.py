"""The order in which actions enter the graph (OUT-2, OUT-3)."""

from clusterd.policy.output.graph import build_graph
from clusterd.policy.world.enums import Kind
from clusterd.policy.world.resource import Resource
from tests.unit.policy.output.builders import add, before, online, primitive, world

NODE = online("n1")


def test_group_precedes_members_and_node_actions_come_last() -> None:
    """OUT-3."""
    w, member = world(), primitive("member")
    group = Resource(id="group", kind=Kind.GROUP, cib=None, children=[member])
    member.parent = group
    w.resources = [group]
    fencing = add(w, None, "stonith", NODE)
    stop, start = add(w, member, "stop", NODE), add(w, member, "start", NODE)
    pseudo = add(w, group, "start", None)
    pseudo.pseudo = True

    graph = build_graph(w)

    emitted = [each.action for each in graph.synapses]
    assert emitted == [pseudo, start, stop, fencing]
    assert [each.id for each in graph.synapses] == [0, 1, 2, 3]


def test_instances_precede_their_clone() -> None:
    """OUT-3."""
    w, instance = world(), primitive("a:0")
    clone = Resource(id="a", kind=Kind.CLONE, cib=None, children=[instance])
    instance.parent = clone
    w.resources = [clone]
    pseudo = add(w, clone, "start", None)
    pseudo.pseudo = True
    start = add(w, instance, "start", NODE)

    assert [each.action for each in build_graph(w).synapses] == [start, pseudo]


def test_clone_pseudo_action_is_required_with_its_instances() -> None:
    """ORD-41."""
    w, instance = world(), primitive("a:0")
    clone = Resource(id="a", kind=Kind.CLONE, cib=None, children=[instance])
    instance.parent = clone
    w.resources = [clone]
    pseudo = add(w, clone, "start", None)
    pseudo.pseudo = pseudo.optional = True
    add(w, instance, "start", NODE)

    assert pseudo in build_graph(w).of_action


def test_inputs_are_sorted_by_action_number() -> None:
    """OUT-11."""
    w, rsc = world(), primitive("rsc")
    w.resources = [rsc]
    one, two, three = (add(w, rsc, task, NODE) for task in ("x", "y", "z"))
    edges = [before(two, three), before(one, three)]

    inputs = build_graph(w).of_action[three].inputs

    assert [edge.first for edge in inputs] == [one, two]
    assert all(edge.used for edge in edges)


def test_synapse_priority_is_maximum_of_resource_action_and_zero() -> None:
    """OUT-2."""
    w, dear, cheap = world(), primitive("dear"), primitive("cheap")
    dear.priority, cheap.priority = 10, -10
    w.resources = [dear, cheap]
    add(w, dear, "start", NODE).priority = 5
    add(w, cheap, "start", NODE)

    assert [each.priority for each in build_graph(w).synapses] == [10, 0]
