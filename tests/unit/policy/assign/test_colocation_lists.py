"""Which colocations a resource sees."""

from clusterd.model.score import INFINITY
from clusterd.policy.assign.colocation_lists import this_with, with_this
from clusterd.policy.world.constraint import Colocation
from tests.unit.policy.assign.builders import (
    a_clone,
    a_group,
    a_primitive,
    a_world,
    colocate,
)


def test_an_instance_sees_the_colocations_of_its_clone() -> None:
    """PLC-67."""
    w = a_world()
    clone, vip = a_clone(w, "dlm", 1), a_primitive(w, "vip")
    constraint = colocate(w, vip, clone, 10)

    assert with_this(clone.children[0]) == [constraint]


def test_what_depends_on_a_group_is_seen_by_its_last_member() -> None:
    """PLC-66."""
    w = a_world()
    group, vip = a_group(w, "web", 2), a_primitive(w, "vip")
    constraint = colocate(w, vip, group, 10)

    first, last = group.children
    assert constraint not in with_this(first)
    assert with_this(last) == [constraint]


def test_what_a_group_depends_on_is_seen_by_its_first_member() -> None:
    """PLC-66: and by a later one only if it cannot rely on those before it."""
    w = a_world()
    group, vip = a_group(w, "web", 2), a_primitive(w, "vip")
    constraint = colocate(w, group, vip, INFINITY)
    first, last = group.children

    assert this_with(first) == [constraint]
    assert constraint not in this_with(last)

    first.managed = False
    assert constraint in this_with(last)


def test_the_last_member_sees_who_was_put_with_another_member() -> None:
    """PLC-66: explicit constraints only, not the chain within the group."""
    w = a_world()
    group, vip = a_group(w, "web", 3), a_primitive(w, "vip")
    constraint = colocate(w, vip, group.children[0], 10)

    assert with_this(group.children[2]) == [constraint]


def test_a_second_list_counts_as_copies_of_its_head() -> None:
    """PLC-64, TRP-45: as the field does it, and scores depend on it."""
    w = a_world()
    clone = a_clone(w, "dlm", 1)
    a, b, c = (a_primitive(w, name) for name in "abc")
    own = colocate(w, a, clone.children[0], 10)
    head = colocate(w, b, clone, 10)
    colocate(w, c, clone, 10)

    assert with_this(clone.children[0]) == [own, head, head]


def test_important_primaries_come_first_and_equal_ones_newest_first() -> None:
    """PLC-44a."""
    w = a_world()
    vip, a, b = (a_primitive(w, name) for name in ("vip", "a", "b"))
    b.priority = 1
    first, second = colocate(w, vip, a, 10), colocate(w, vip, a, 20)
    most = colocate(w, vip, b, 5)

    assert _scores(this_with(vip)) == _scores([most, second, first])


def _scores(constraints: list[Colocation]) -> list[int]:
    return [constraint.score for constraint in constraints]
