"""Actions for a primitive's role changes, moves and migrations."""

from clusterd.policy.act.primitive import create_primitive
from clusterd.policy.world.enums import MultipleActive, Role
from tests.unit.policy.act.builders import actions, orderings, primitive, world


def test_unchanged_resource_gets_optional_stop_and_start() -> None:
    """ACT-23."""
    w = world("n1")
    r = primitive(w, "r", on=w.nodes[0], to=w.nodes[0])

    create_primitive(w, r)

    assert actions(r) == ["stop n1", "start n1"]


def test_stopped_resource_with_assigned_node_starts() -> None:
    """ACT-13, ACT-24."""
    w = world("n1")
    r = primitive(w, "r", to=w.nodes[0])

    create_primitive(w, r)

    assert actions(r) == ["start! n1"]
    assert r.next_role is Role.STARTED


def test_resource_without_node_stops_for_node_availability() -> None:
    """ACT-26."""
    w = world("n1")
    r = primitive(w, "r", on=w.nodes[0])

    create_primitive(w, r)

    assert actions(r) == ["stop! n1"]
    assert r.actions[0].reason == "node availability"


def test_move_stops_on_source_and_starts_on_target() -> None:
    """ACT-16."""
    w = world("n1", "n2")
    r = primitive(w, "r", on=w.nodes[0], to=w.nodes[1])

    create_primitive(w, r)

    assert actions(r) == ["stop! n1", "start! n2"]


def test_an_unrunnable_start_stays_optional() -> None:
    """ACT-27."""
    w = world("n1", quorate=False)
    r = primitive(w, "r", to=w.nodes[0])

    create_primitive(w, r)

    assert actions(r) == ["start? n1"]


def test_promotion_from_stopped_starts_then_promotes() -> None:
    """ACT-12, ACT-24."""
    w = world("n1")
    r = primitive(w, "r", to=w.nodes[0])
    r.next_role = Role.PROMOTED

    create_primitive(w, r)

    assert actions(r) == ["start! n1", "promote! n1"]


def test_promoted_resource_is_demoted_before_stop() -> None:
    """ACT-12."""
    w = world("n1")
    r = primitive(w, "r", on=w.nodes[0], role=Role.PROMOTED)

    create_primitive(w, r)

    assert actions(r) == ["demote! n1", "stop! n1"]


def test_on_fail_demote_requires_only_the_promote() -> None:
    """ACT-22."""
    w = world("n1")
    r = primitive(w, "r", on=w.nodes[0], to=w.nodes[0], role=Role.PROMOTED)
    r.next_role = Role.PROMOTED
    r.failed = True

    create_primitive(w, r)

    assert actions(r) == ["demote n1", "stop n1", "start n1", "promote! n1"]


def test_multiply_active_is_stopped_everywhere() -> None:
    """ACT-18, ACT-20, ACT-26."""
    w = world("n1", "n2")
    r = primitive(w, "r", on=w.nodes[0], to=w.nodes[0])
    r.active.append(w.nodes[1])

    create_primitive(w, r)

    assert actions(r) == ["stop! n1", "stop! n2", "start! n1"]


def test_stop_unexpected_spares_the_expected_node() -> None:
    """ACT-20, ACT-26, ACT-27."""
    w = world("n1", "n2")
    r = primitive(w, "r", on=w.nodes[0], to=w.nodes[0])
    r.active.append(w.nodes[1])
    r.multiple_active = MultipleActive.STOP_UNEXPECTED

    create_primitive(w, r)

    assert actions(r) == ["stop! n2", "start! n1 pseudo"]
    assert r.actions[0].reason == "being multiply active"


def test_stop_only_adds_no_required_actions() -> None:
    """ACT-20."""
    w = world("n1", "n2")
    r = primitive(w, "r", on=w.nodes[0], to=w.nodes[0])
    r.active.append(w.nodes[1])
    r.multiple_active = MultipleActive.STOP_ONLY

    create_primitive(w, r)

    assert actions(r) == ["stop n1", "stop n2", "start n1"]


def test_a_migratable_resource_migrates() -> None:
    """ACT-61 to ACT-63."""
    w = world("n1", "n2")
    r = primitive(w, "r", on=w.nodes[0], to=w.nodes[1])
    r.migratable = True

    create_primitive(w, r)

    assert actions(r) == [
        "stop! n1",
        "start! n2 pseudo",
        "migrate_from n2",
        "migrate_to n1",
    ]
    assert all(action.migratable for action in r.actions)
    assert r.actions[3].meta["migrate_target"] == "n2"
    assert r.actions[3].meta["record-pending"] == "true"
    keys = {(first, then) for first, then, _ in orderings(w)}
    assert keys == {
        ("r_monitor_0", "r_migrate_to_0"),
        ("r_migrate_to_0", "r_migrate_from_0"),
        ("r_migrate_from_0", "r_stop_0"),
        ("r_migrate_from_0", "r_start_0"),
    }


def test_a_partial_migration_is_continued() -> None:
    """ACT-17, ACT-62."""
    w = world("n1", "n2")
    r = primitive(w, "r", on=w.nodes[0], to=w.nodes[1])
    r.active.append(w.nodes[1])
    r.partial_source, r.partial_target = w.nodes
    r.migratable = True

    create_primitive(w, r)

    assert actions(r) == ["stop! n1", "start! n2 pseudo", "migrate_from n2"]


def test_partial_migration_is_abandoned_if_target_changes() -> None:
    """ACT-17."""
    w = world("n1", "n2", "n3")
    r = primitive(w, "r", on=w.nodes[0], to=w.nodes[2])
    r.active.append(w.nodes[1])
    r.partial_source, r.partial_target = w.nodes[:2]
    r.migratable = True

    create_primitive(w, r)

    assert actions(r) == ["stop! n1", "stop! n2", "start! n3"]
    assert r.partial_source is None


def test_a_dangling_source_is_stopped() -> None:
    """ACT-15."""
    w = world("n1", "n2")
    r = primitive(w, "r", on=w.nodes[0], to=w.nodes[0])
    r.dangling = [w.nodes[1]]

    create_primitive(w, r)

    assert actions(r) == ["stop! n2", "stop n1", "start n1"]
    assert r.actions[0].migration_abort


def test_blocked_resource_gets_no_start() -> None:
    """ACT-22, ACT-23."""
    w = world("n1")
    r = primitive(w, "r", on=w.nodes[0], to=w.nodes[0])
    r.blocked, r.managed = True, False

    create_primitive(w, r)

    assert actions(r) == ["stop? n1"]


def test_failed_unmanaged_resource_has_required_start() -> None:
    """ACT-27: the start still affects an enclosing group."""
    w = world("n1")
    r = primitive(w, "r", on=w.nodes[0], to=w.nodes[0])
    r.failed = r.must_stop = True
    r.managed, r.in_maintenance = False, True

    create_primitive(w, r)

    assert actions(r) == ["stop? n1", "start! n1"]
