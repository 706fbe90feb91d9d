"""The effect of a colocation on its dependent's placement."""

import pytest

from clusterd.model.score import INFINITY
from clusterd.policy.assign.assignment import assign
from clusterd.policy.world.enums import Role
from tests.unit.policy.assign.builders import (
    a_clone,
    a_group,
    a_node,
    a_primitive,
    a_world,
    colocate,
)


def test_mandatory_dependent_follows_primary() -> None:
    """PLC-48: other nodes are banned; the primary's node gains nothing."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    database = a_primitive(w, "db", scores={n1: 0, n2: 10})
    vip = a_primitive(w, "vip", scores={n1: 5, n2: 0})
    colocate(w, vip, database, INFINITY)

    assert assign(w, vip, None, final=True) is n2
    assert vip.table.scores == {n1: -INFINITY, n2: 0}
    assert database.assigned_node is n2


def test_mandatory_dependent_of_stopped_primary_gets_no_node() -> None:
    """PLC-48."""
    w = a_world(n1 := a_node("n1"))
    database = a_primitive(w, "db", scores={n1: -INFINITY})
    vip = a_primitive(w, "vip")
    colocate(w, vip, database, INFINITY)

    assert assign(w, vip, None, final=True) is None


def test_optional_colocation_is_dropped_if_it_leaves_no_node() -> None:
    """PLC-49."""
    w = a_world(n1 := a_node("n1"))
    database = a_primitive(w, "db", scores={n1: -INFINITY})
    vip = a_primitive(w, "vip")
    colocate(w, vip, database, 100)

    assert assign(w, vip, None, final=True) is n1
    assert vip.table.scores == {n1: 0}


@pytest.mark.parametrize(("score", "place"), [(-INFINITY, None), (-100, "n1")])
def test_only_finite_negative_colocation_can_be_overridden(
    score: int, place: str | None
) -> None:
    """PLC-136, PLC-137."""
    w = a_world(a_node("n1"))
    database, vip = a_primitive(w, "db"), a_primitive(w, "vip")
    colocate(w, vip, database, score)

    node = assign(w, vip, None, final=True)

    assert (node.name if node else None) == place


def test_colocation_by_node_attribute_ignores_case() -> None:
    """PLC-48."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"), n3 := a_node("n3"))
    for node, site in ((n1, "a"), (n2, "b"), (n3, "B")):
        node.attributes["site"] = site
    database = a_primitive(w, "db", scores={n1: -1, n2: 5, n3: -1})
    vip = a_primitive(w, "vip")
    colocate(w, vip, database, INFINITY, attribute="site")

    assert assign(w, vip, None, final=True) is n3


def test_colocation_loop_terminates() -> None:
    """PLC-31.3."""
    w = a_world(n1 := a_node("n1"))
    a, b = a_primitive(w, "a"), a_primitive(w, "b")
    colocate(w, a, b, INFINITY)
    colocate(w, b, a, INFINITY)

    assert assign(w, a, None, final=True) is n1
    assert b.assigned_node is n1


def test_mandatory_colocation_with_group_follows_last_member() -> None:
    """PLC-76."""
    w = a_world(n1 := a_node("n1"))
    group = a_group(w, "web", 2)
    group.children[1].table.scores[n1] = -INFINITY
    vip = a_primitive(w, "vip", scores={n1: 0})
    vip.critical = False
    colocate(w, vip, group, INFINITY).influence = False

    assert assign(w, vip, None, final=True) is None


def test_optional_colocation_with_group_follows_first_member() -> None:
    """PLC-76: a partly running group still attracts."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    group = a_group(w, "web", 2)
    group.children[0].table.scores[n2] = 10
    for node in (n1, n2):
        group.children[1].table.scores[node] = -INFINITY
    w.colocations[0].influence = False
    w.colocations[0].primary.active = [n2]
    vip = a_primitive(w, "vip")
    colocate(w, vip, group, 7)

    assign(w, vip, None, final=True)

    assert vip.table.scores == {n1: 0, n2: 7}


def test_mandatory_dependent_of_clone_needs_local_instance() -> None:
    """PLC-101.3."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2", online=False))
    clone = a_clone(w, "dlm", 2)
    vip = a_primitive(w, "vip")
    colocate(w, vip, clone, INFINITY)

    assert assign(w, vip, None, final=True) is n1
    assert vip.table.scores == {n1: 0, n2: -INFINITY}


def test_interleaved_instances_pair_up() -> None:
    """PLC-101.2."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    below, above = a_clone(w, "dlm", 1), a_clone(w, "fs", 2)
    for instance in (below, *below.children):
        instance.table.scores[n1] = -INFINITY
    above.interleave = True
    colocate(w, above, below, INFINITY)

    assign(w, above, None, final=True)

    assert [each.assigned_node for each in above.children] == [n2, None]


def test_dependent_of_promoted_role_follows_promoted_instance() -> None:
    """PLC-103."""
    w = a_world(a_node("n1"), n2 := a_node("n2"))
    clone = a_clone(w, "drbd", 2, promotable=True)
    n2.attributes["master-drbd"] = "10"
    vip = a_primitive(w, "vip")
    colocate(w, vip, clone, INFINITY, roles=(Role.UNKNOWN, Role.PROMOTED))

    assert assign(w, vip, None, final=True) is n2
