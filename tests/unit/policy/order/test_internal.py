"""Implicit orderings and colocations of each resource kind."""

from clusterd.model.score import INFINITY
from clusterd.policy.order.internal import internal_constraints
from clusterd.policy.world.enums import Kind
from tests.unit.policy.order.builders import (
    a_collective,
    a_node,
    a_primitive,
    a_world,
    asked,
)


def test_unmanaged_primitive_has_no_orderings() -> None:
    """ORD-10."""
    w = a_world()
    a_primitive(w, "a").managed = False

    internal_constraints(w)

    assert w.orderings == []


def test_group_members_are_ordered_and_colocated() -> None:
    """ORD-11, PLC-71."""
    w = a_world()
    one, two = a_primitive(w, "one"), a_primitive(w, "two")
    a_collective(w, "g", Kind.GROUP, one, two)

    internal_constraints(w)

    pairs = [(first, then) for first, then, _ in asked(w)]
    assert ("one_start_0", "two_start_0") in pairs
    assert ("two_stop_0", "one_stop_0") in pairs
    [together] = w.colocations
    assert (together.dependent, together.primary) == (two, one)
    assert together.score == INFINITY


def test_stop_order_holds_across_inactive_members() -> None:
    """ORD-11.5."""
    w = a_world(n1 := a_node("n1"))
    one, gap = a_primitive(w, "one", n1), a_primitive(w, "gap")
    two = a_primitive(w, "two", n1)
    a_collective(w, "g", Kind.GROUP, one, gap, two)

    internal_constraints(w)

    pairs = [(first, then) for first, then, _ in asked(w)]
    assert ("two_stop_0", "one_stop_0") in pairs
    assert ("two_stop_0", "gap_start_0") in pairs


def test_instances_of_an_ordered_clone_start_by_number() -> None:
    """ORD-12."""
    w = a_world()
    parts = [a_primitive(w, f"p:{number}") for number in range(3)]
    clone = a_collective(w, "c", Kind.CLONE, *parts)
    clone.ordered = True
    clone.children.reverse()

    internal_constraints(w)

    starts = [
        (first, then)
        for first, then, _ in asked(w)
        if first.startswith("p") and first.endswith("start_0") and then[0] == "p"
    ]
    assert starts == [
        ("p:0_start_0", "p:1_start_0"),
        ("p:0_start_0", "p:2_start_0"),
        ("p:1_start_0", "p:2_start_0"),
    ]


def test_launched_resource_follows_launcher() -> None:
    """ORD-45, PLC-165."""
    w = a_world()
    launcher, launched = a_primitive(w, "vm"), a_primitive(w, "probe")
    launched.launcher = launcher
    launcher.launched.append(launched)

    internal_constraints(w)

    pairs = [(first, then) for first, then, _ in asked(w)]
    assert ("vm_start_0", "probe_start_0") in pairs
    assert ("probe_stop_0", "vm_stop_0") in pairs
    assert launched.this_with[0].primary is launcher


def test_connections_and_fence_devices_stay_off_remote_nodes() -> None:
    """PLC-164."""
    w = a_world(n1 := a_node("n1"), remote := a_node("r1"))
    connection = a_primitive(w, "r1")
    connection.remote_connection = True
    remote.connection = connection
    connection.table.scores = {n1: 5, remote: 5}

    internal_constraints(w)

    assert connection.table.scores == {n1: 5, remote: -INFINITY}


def test_capacity_is_freed_before_it_is_taken() -> None:
    """ORD-78."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    w.options.placement_strategy = "utilization"
    a = a_primitive(w, "a", n1)
    a.utilization = {"cpu": 1}
    a.table.scores = {n1: 0, n2: 0}

    internal_constraints(w)

    pairs = [(first, then) for first, then, _ in asked(w)]
    assert ("a_stop_0", "load_stopped_n1") in pairs
    assert ("load_stopped_n2", "a_start_0") in pairs
    assert ("load_stopped_n2", "a_migrate_to_0") in pairs
