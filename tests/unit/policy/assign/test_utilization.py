"""Utilization: who fits where."""

from clusterd.model.score import INFINITY
from clusterd.policy.assign.assignment import assign, sort_resources
from clusterd.policy.assign.ranking import compare_capacity, hash_order, ranked
from clusterd.policy.assign.utilization import ban_full_nodes, need_of, related
from clusterd.policy.world.world import World
from tests.unit.policy.assign.builders import (
    a_clone,
    a_group,
    a_node,
    a_primitive,
    a_world,
    colocate,
    names,
)


def _world(**cpus: int) -> World:
    w = a_world(*(a_node(name) for name in cpus))
    w.options.placement_strategy = "utilization"
    for node in w.nodes:
        node.free = {"cpu": cpus[node.name]}
    return w


def test_nodes_without_room_are_banned() -> None:
    """PLC-145."""
    w = _world(n1=1, n2=4)
    vip = a_primitive(w, "vip", scores=dict(zip(w.nodes, (100, 0), strict=True)))
    vip.utilization = {"cpu": 2}

    assert assign(w, vip, None, final=True) is w.nodes[1]


def test_by_default_room_is_not_asked_for() -> None:
    """PLC-140."""
    w = _world(n1=1)
    w.options.placement_strategy = "default"
    vip = a_primitive(w, "vip")
    vip.utilization = {"cpu": 2}

    assert assign(w, vip, None, final=True) is w.nodes[0]


def test_companions_must_fit_as_well() -> None:
    """PLC-143: whoever must be together moves together."""
    w = _world(n1=3, n2=4)
    database, vip = a_primitive(w, "db"), a_primitive(w, "vip")
    database.utilization = vip.utilization = {"cpu": 2}
    colocate(w, vip, database, INFINITY)

    assert assign(w, database, None, final=True) is w.nodes[1]


def test_if_nothing_holds_all_the_roomiest_is_preferred() -> None:
    """PLC-145: banned is only what cannot hold the resource alone."""
    w = _world(n1=1, n2=3, n3=2)
    database, vip = a_primitive(w, "db"), a_primitive(w, "vip")
    database.utilization = vip.utilization = {"cpu": 2}
    colocate(w, vip, database, INFINITY)

    assert ban_full_nodes(w, database) is w.nodes[1]
    assert list(database.table.scores.values()) == [-INFINITY, 0, 0]


def test_a_group_counts_with_all_its_members() -> None:
    """PLC-144."""
    w = _world(n1=9)
    group = a_group(w, "web", 3)
    for member in group.children:
        member.utilization = {"cpu": 1}

    assert need_of(related(group)) == {"cpu": 3}
    assert need_of(related(group.children[0])) == {"cpu": 3}


def test_a_clone_stands_for_one_of_its_instances() -> None:
    """PLC-144."""
    w = _world(n1=9)
    clone = a_clone(w, "dlm", 3)
    for instance in clone.children:
        instance.utilization = {"cpu": 5}
    vip = a_primitive(w, "vip")
    colocate(w, vip, clone, INFINITY)

    assert need_of(related(vip)) == {"cpu": 5}


def test_more_attributes_with_more_room_win() -> None:
    """PLC-142: missing ones count as 0."""
    big, small = a_node("big"), a_node("small")
    big.free, small.free = {"cpu": 9, "ram": 1}, {"cpu": 1, "ram": 1, "gpu": 1}

    assert compare_capacity(big, small) == 0
    big.free["gpu"] = 2
    assert compare_capacity(big, small) == 2


def test_nodes_are_gone_through_in_the_order_of_a_hash_table() -> None:
    """OUT-62: 31 * h + byte, times 11, modulo the prime of the table's size."""
    w = a_world(*(a_node(name) for name in ("a", "b", "c")))

    assert [ord(name) * 11 % 7 for name in "abc"] == [3, 0, 4]
    assert names(hash_order(w.nodes)) == ["b", "a", "c"]


def test_a_hash_table_grows_and_keeps_every_node() -> None:
    """OUT-62."""
    w = a_world(*(a_node(f"node{number}") for number in range(100)))

    assert sorted(names(hash_order(w.nodes))) == sorted(names(w.nodes))


def test_a_circle_of_better_nodes_is_sorted_as_the_field_does_it() -> None:
    """PLC-142: the tally is no order, so the way of sorting decides (PLC-33.2)."""
    w = _world(a=2, b=6, c=2)
    for node, ram in zip(w.nodes, (4, 2, 5), strict=True):
        node.free["ram"] = ram
    a, b, c = w.nodes
    w.options.placement_strategy = "balanced"

    assert compare_capacity(c, a) > 0
    assert compare_capacity(a, b) == compare_capacity(b, c) == 0
    assert ranked(w, dict.fromkeys(w.nodes, 0)) == [c, a, b]


def test_who_wants_a_node_more_chooses_first() -> None:
    """PLC-29: priority, then the score where it runs, then the best nodes."""
    w = _world(n1=1, n2=1)
    n1, n2 = w.nodes
    later = a_primitive(w, "later", scores={n1: 1, n2: 0})
    eager = a_primitive(w, "eager", scores={n1: 5, n2: 0})
    settled = a_primitive(w, "settled", active=[n2])
    vital = a_primitive(w, "vital")
    vital.priority = 1

    sort_resources(w)

    assert w.resources == [vital, settled, eager, later]
