"""Distribution of clone instances across nodes."""

from clusterd.model.score import INFINITY
from clusterd.policy.assign.assignment import assign
from clusterd.policy.assign.instance_order import sort_instances
from clusterd.policy.world.enums import Role
from tests.unit.policy.assign.builders import a_clone, a_node, a_world


def test_every_node_gets_one_instance() -> None:
    """PLC-90, PLC-92."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    clone = a_clone(w, "dlm", 2)

    assert assign(w, clone, None, final=True) is None
    assert {each.assigned_node for each in clone.children} == {n1, n2}


def test_instances_beyond_clone_max_are_banned_and_unassigned() -> None:
    """PLC-90."""
    w = a_world(a_node("n1"), a_node("n2"))
    clone = a_clone(w, "dlm", 2)
    clone.clone_max = 1

    assign(w, clone, None, final=True)

    first, surplus = clone.children
    assert first.assigned_node is not None
    assert not surplus.assigned
    assert set(surplus.table.scores.values()) == {-INFINITY}


def test_an_instance_keeps_its_node() -> None:
    """PLC-91."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    clone = a_clone(w, "dlm", 1)
    instance = clone.children[0]
    instance.active, instance.role = [n2], Role.STARTED
    n2.assigned_count = 5

    assign(w, clone, None, final=True)

    assert instance.assigned_node is n2
    assert n1.assigned_count == 0


def test_instance_moves_if_better_nodes_use_all_slots() -> None:
    """PLC-94, TRP-27."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    clone = a_clone(w, "dlm", 1)
    instance = clone.children[0]
    instance.active, instance.role = [n2], Role.STARTED
    instance.table.scores = {n1: 10, n2: 0}

    assign(w, clone, None, final=True)

    assert instance.assigned_node is n1
    assert clone.table.counts == {n1: 1}


def test_instance_stays_if_another_takes_the_better_node() -> None:
    """PLC-94."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    clone = a_clone(w, "dlm", 2)
    runs, idle = clone.children
    runs.active, runs.role = [n2], Role.STARTED
    runs.table.scores = {n1: 10, n2: 0}

    assign(w, clone, None, final=True)

    assert (runs.assigned_node, idle.assigned_node) == (n2, n1)


def test_removed_instances_get_no_node() -> None:
    """PLC-92."""
    w = a_world(a_node("n1"))
    clone = a_clone(w, "dlm", 1)
    clone.children[0].removed = True

    assign(w, clone, None, final=True)

    assert clone.children[0].assigned_node is None


def test_active_instances_come_first() -> None:
    """PLC-85.4."""
    w = a_world(n1 := a_node("n1"))
    clone = a_clone(w, "dlm", 2)
    idle, runs = clone.children
    runs.active = [n1]

    assert sort_instances(w, clone.children) == [runs, idle]


def test_instance_on_banned_node_comes_last() -> None:
    """PLC-85.2."""
    w = a_world(n1 := a_node("n1"))
    clone = a_clone(w, "dlm", 2)
    banned, idle = clone.children
    banned.active, banned.table.scores = [n1], {n1: -1}

    assert sort_instances(w, clone.children) == [idle, banned]


def test_failed_instances_come_after_good_ones() -> None:
    """PLC-85.8."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    clone = a_clone(w, "dlm", 2)
    failed, good = clone.children
    failed.active, good.active = [n1], [n2]
    failed.failed = True

    assert sort_instances(w, clone.children) == [good, failed]
