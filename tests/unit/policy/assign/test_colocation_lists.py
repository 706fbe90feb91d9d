"""Which own and inherited colocations apply to a resource."""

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


def test_instance_inherits_clone_colocations() -> None:
    """PLC-67."""
    w = a_world()
    clone, vip = a_clone(w, "dlm", 1), a_primitive(w, "vip")
    constraint = colocate(w, vip, clone, 10)

    assert with_this(clone.children[0]) == [constraint]


def test_last_member_carries_dependents_of_group() -> None:
    """PLC-66."""
    w = a_world()
    group, vip = a_group(w, "web", 2), a_primitive(w, "vip")
    constraint = colocate(w, vip, group, 10)

    first, last = group.children
    assert constraint not in with_this(first)
    assert with_this(last) == [constraint]


def test_first_member_carries_primaries_of_group() -> None:
    """PLC-66: later members do so only after an unmanaged one."""
    w = a_world()
    group, vip = a_group(w, "web", 2), a_primitive(w, "vip")
    constraint = colocate(w, group, vip, INFINITY)
    first, last = group.children

    assert this_with(first) == [constraint]
    assert constraint not in this_with(last)

    first.managed = False
    assert constraint in this_with(last)


def test_last_member_carries_explicit_dependents_of_other_members() -> None:
    """PLC-66."""
    w = a_world()
    group, vip = a_group(w, "web", 3), a_primitive(w, "vip")
    constraint = colocate(w, vip, group.children[0], 10)

    assert with_this(group.children[2]) == [constraint]


def test_inherited_list_counts_as_repeats_of_first_entry() -> None:
    """PLC-64, TRP-45: as in Pacemaker; scores depend on it."""
    w = a_world()
    clone = a_clone(w, "dlm", 1)
    a, b, c = (a_primitive(w, name) for name in "abc")
    own = colocate(w, a, clone.children[0], 10)
    head = colocate(w, b, clone, 10)
    colocate(w, c, clone, 10)

    assert with_this(clone.children[0]) == [own, head, head]


def test_colocations_sort_by_priority_then_newest_first() -> None:
    """PLC-44a."""
    w = a_world()
    vip, a, b = (a_primitive(w, name) for name in ("vip", "a", "b"))
    b.priority = 1
    first, second = colocate(w, vip, a, 10), colocate(w, vip, a, 20)
    most = colocate(w, vip, b, 5)

    assert _scores(this_with(vip)) == _scores([most, second, first])


def _scores(constraints: list[Colocation]) -> list[int]:
    return [constraint.score for constraint in constraints]
