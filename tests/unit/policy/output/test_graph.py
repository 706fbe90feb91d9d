"""The order in which actions enter the graph (OUT-2, OUT-3)."""

from clusterd.policy.output.graph import build_graph
from clusterd.policy.world.enums import Kind
from clusterd.policy.world.resource import Resource
from tests.unit.policy.output.builders import add, before, online, primitive, world

NODE = online("n1")


def test_a_group_comes_before_its_members_and_new_before_old() -> None:
    """OUT-3; node actions come last."""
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


def test_a_clones_instances_come_before_the_clone() -> None:
    """OUT-3: their flags decide about it."""
    w, instance = world(), primitive("a:0")
    clone = Resource(id="a", kind=Kind.CLONE, cib=None, children=[instance])
    instance.parent = clone
    w.resources = [clone]
    pseudo = add(w, clone, "start", None)
    pseudo.pseudo = True
    start = add(w, instance, "start", NODE)

    assert [each.action for each in build_graph(w).synapses] == [start, pseudo]


def test_a_clones_joint_becomes_required_with_its_instances() -> None:
    """The flags are refreshed before anything is emitted (ORD-41)."""
    w, instance = world(), primitive("a:0")
    clone = Resource(id="a", kind=Kind.CLONE, cib=None, children=[instance])
    instance.parent = clone
    w.resources = [clone]
    pseudo = add(w, clone, "start", None)
    pseudo.pseudo = pseudo.optional = True
    add(w, instance, "start", NODE)

    assert pseudo in build_graph(w).of_action


def test_inputs_stand_in_the_order_of_their_numbers() -> None:
    """OUT-11; edges that are used say so."""
    w, rsc = world(), primitive("rsc")
    w.resources = [rsc]
    one, two, three = (add(w, rsc, task, NODE) for task in ("x", "y", "z"))
    edges = [before(two, three), before(one, three)]

    inputs = build_graph(w).of_action[three].inputs

    assert [edge.first for edge in inputs] == [one, two]
    assert all(edge.used for edge in edges)


def test_the_more_urgent_of_resource_and_action_counts() -> None:
    """OUT-2; below zero is nothing."""
    w, dear, cheap = world(), primitive("dear"), primitive("cheap")
    dear.priority, cheap.priority = 10, -10
    w.resources = [dear, cheap]
    add(w, dear, "start", NODE).priority = 5
    add(w, cheap, "start", NODE)

    assert [each.priority for each in build_graph(w).synapses] == [10, 0]
