"""Placement by utilization and node capacity."""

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


def test_nodes_without_capacity_are_banned() -> None:
    """PLC-145."""
    w = _world(n1=1, n2=4)
    vip = a_primitive(w, "vip", scores=dict(zip(w.nodes, (100, 0), strict=True)))
    vip.utilization = {"cpu": 2}

    assert assign(w, vip, None, final=True) is w.nodes[1]


def test_default_strategy_ignores_capacity() -> None:
    """PLC-140."""
    w = _world(n1=1)
    w.options.placement_strategy = "default"
    vip = a_primitive(w, "vip")
    vip.utilization = {"cpu": 2}

    assert assign(w, vip, None, final=True) is w.nodes[0]


def test_colocated_resources_must_fit_together() -> None:
    """PLC-143."""
    w = _world(n1=3, n2=4)
    database, vip = a_primitive(w, "db"), a_primitive(w, "vip")
    database.utilization = vip.utilization = {"cpu": 2}
    colocate(w, vip, database, INFINITY)

    assert assign(w, database, None, final=True) is w.nodes[1]


def test_largest_node_is_preferred_if_none_fits_the_set() -> None:
    """PLC-145: only nodes too small for the resource itself are banned."""
    w = _world(n1=1, n2=3, n3=2)
    database, vip = a_primitive(w, "db"), a_primitive(w, "vip")
    database.utilization = vip.utilization = {"cpu": 2}
    colocate(w, vip, database, INFINITY)

    assert ban_full_nodes(w, database) is w.nodes[1]
    assert list(database.table.scores.values()) == [-INFINITY, 0, 0]


def test_group_needs_the_sum_of_its_members() -> None:
    """PLC-144."""
    w = _world(n1=9)
    group = a_group(w, "web", 3)
    for member in group.children:
        member.utilization = {"cpu": 1}

    assert need_of(related(group)) == {"cpu": 3}
    assert need_of(related(group.children[0])) == {"cpu": 3}


def test_clone_needs_the_capacity_of_one_instance() -> None:
    """PLC-144."""
    w = _world(n1=9)
    clone = a_clone(w, "dlm", 3)
    for instance in clone.children:
        instance.utilization = {"cpu": 5}
    vip = a_primitive(w, "vip")
    colocate(w, vip, clone, INFINITY)

    assert need_of(related(vip)) == {"cpu": 5}


def test_capacity_comparison_counts_attributes() -> None:
    """PLC-142: missing attributes count as 0."""
    big, small = a_node("big"), a_node("small")
    big.free, small.free = {"cpu": 9, "ram": 1}, {"cpu": 1, "ram": 1, "gpu": 1}

    assert compare_capacity(big, small) == 0
    big.free["gpu"] = 2
    assert compare_capacity(big, small) == 2


def test_hash_order_matches_glib() -> None:
    """OUT-62: 31 * h + byte, times 11, modulo the prime for the table size."""
    w = a_world(*(a_node(name) for name in ("a", "b", "c")))

    assert [ord(name) * 11 % 7 for name in "abc"] == [3, 0, 4]
    assert names(hash_order(w.nodes)) == ["b", "a", "c"]


def test_hash_order_keeps_all_nodes_when_table_grows() -> None:
    """OUT-62."""
    w = a_world(*(a_node(f"node{number}") for number in range(100)))

    assert sorted(names(hash_order(w.nodes))) == sorted(names(w.nodes))


def test_intransitive_capacities_sort_as_in_pacemaker() -> None:
    """PLC-142, PLC-33.2."""
    w = _world(a=2, b=6, c=2)
    for node, ram in zip(w.nodes, (4, 2, 5), strict=True):
        node.free["ram"] = ram
    a, b, c = w.nodes
    w.options.placement_strategy = "balanced"

    assert compare_capacity(c, a) > 0
    assert compare_capacity(a, b) == compare_capacity(b, c) == 0
    assert ranked(w, dict.fromkeys(w.nodes, 0)) == [c, a, b]


def test_resources_sort_by_priority_then_current_then_best_score() -> None:
    """PLC-29."""
    w = _world(n1=1, n2=1)
    n1, n2 = w.nodes
    later = a_primitive(w, "later", scores={n1: 1, n2: 0})
    eager = a_primitive(w, "eager", scores={n1: 5, n2: 0})
    settled = a_primitive(w, "settled", active=[n2])
    vital = a_primitive(w, "vital")
    vital.priority = 1

    sort_resources(w)

    assert w.resources == [vital, settled, eager, later]
