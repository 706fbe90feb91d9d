"""Migration and anti-colocation orderings that are queued implicitly."""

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


def test_dependent_migrates_after_first_has_started() -> None:
    """ORD-70."""
    w = a_world()
    a, b = a_primitive(w, "a"), a_primitive(w, "b")
    b.migratable = True

    order_resources(w, a, "start", b, "start", ORDERED)

    assert asked(w)[1:] == [("a_start_0", "b_migrate_to_0", ORDERED)]


def test_two_migrations_are_ordered() -> None:
    """ORD-70."""
    w = a_world()
    a, b = a_primitive(w, "a"), a_primitive(w, "b")
    a.migratable = b.migratable = True

    order_resources(w, a, "start", b, "start", ORDERED)

    assert asked(w)[1:] == [
        ("a_migrate_from_0", "b_migrate_to_0", ORDERED),
        ("a_start_0", "b_migrate_to_0", ORDERED | UNLESS_MIGRATING),
    ]


def test_partial_migration_completes_after_first_demotes() -> None:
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


def test_no_migration_ordering_between_group_and_member() -> None:
    """ORD-70."""
    w = a_world()
    member = a_primitive(w, "m")
    member.migratable = True
    group = a_collective(w, "g", Kind.GROUP, member)

    order_resources(w, group, "start", member, "start", ORDERED)

    assert len(w.orderings) == 1


def test_anti_colocation_orders_both_directions() -> None:
    """ORD-60."""
    w = a_world()
    a, b = a_primitive(w, "a"), a_primitive(w, "b")
    apart = Colocation("apart", a, b, -1_000_000, dependent_role=Role.PROMOTED)

    order_anti_colocation(w, apart)

    assert asked(w) == [
        ("a_demote_0", "b_start_0", ANTI_SAME_NODE),
        ("b_stop_0", "a_promote_0", ANTI_SAME_NODE),
    ]
