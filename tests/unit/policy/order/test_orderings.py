"""Queuing orderings."""

from clusterd.policy.order.orderings import order_anti_colocation, order_resources
from clusterd.policy.world.constraint import Colocation
from clusterd.policy.world.enums import Kind, Role
from clusterd.policy.world.order_flags import ANTI_SAME_NODE, ORDERED, UNLESS_MIGRATING
from tests.unit.policy.order.builders import (
    a_collective,
    a_node,
    a_primitive,
    a_world,
    asked,
)


def test_a_migrating_dependent_leaves_only_after_what_it_needs_has_started() -> None:
    """ORD-70."""
    w = a_world()
    a, b = a_primitive(w, "a"), a_primitive(w, "b")
    b.migratable = True

    order_resources(w, a, "start", b, "start", ORDERED)

    assert asked(w)[1:] == [("a_start_0", "b_migrate_to_0", ORDERED)]


def test_two_migrating_resources_arrive_and_leave_in_order() -> None:
    """ORD-70."""
    w = a_world()
    a, b = a_primitive(w, "a"), a_primitive(w, "b")
    a.migratable = b.migratable = True

    order_resources(w, a, "start", b, "start", ORDERED)

    assert asked(w)[1:] == [
        ("a_migrate_from_0", "b_migrate_to_0", ORDERED),
        ("a_start_0", "b_migrate_to_0", ORDERED | UNLESS_MIGRATING),
    ]


def test_a_partial_migration_is_not_completed_before_what_must_stop_first() -> None:
    """ORD-70."""
    w = a_world()
    a, b = a_primitive(w, "a"), a_primitive(w, "b")
    b.migratable = True
    b.partial_target = a_node("n1")

    order_resources(w, a, "demote", b, "stop", ORDERED)

    assert asked(w)[1:] == [
        ("a_demote_0", "b_migrate_to_0", ORDERED),
        ("a_demote_0", "b_migrate_from_0", ORDERED),
    ]


def test_a_member_does_not_wait_for_its_own_group_to_migrate() -> None:
    """ORD-70 is for unrelated resources."""
    w = a_world()
    member = a_primitive(w, "m")
    member.migratable = True
    group = a_collective(w, "g", Kind.GROUP, member)

    order_resources(w, group, "start", member, "start", ORDERED)

    assert len(w.orderings) == 1


def test_who_must_not_meet_leaves_before_the_other_comes() -> None:
    """ORD-60, both ways."""
    w = a_world()
    a, b = a_primitive(w, "a"), a_primitive(w, "b")
    apart = Colocation("apart", a, b, -1_000_000, dependent_role=Role.PROMOTED)

    order_anti_colocation(w, apart)

    assert asked(w) == [
        ("a_demote_0", "b_start_0", ANTI_SAME_NODE),
        ("b_stop_0", "a_promote_0", ANTI_SAME_NODE),
    ]
