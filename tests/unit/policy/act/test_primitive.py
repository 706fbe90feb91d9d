"""From role to role, from node to node."""

from clusterd.policy.act.primitive import create_primitive
from clusterd.policy.world.enums import MultipleActive, Role
from tests.unit.policy.act.builders import actions, orderings, primitive, world


def test_what_stays_gets_an_optional_restart() -> None:
    """ACT-23: orderings may make it required later."""
    w = world("n1")
    r = primitive(w, "r", on=w.nodes[0], to=w.nodes[0])

    create_primitive(w, r)

    assert actions(r) == ["stop n1", "start n1"]


def test_what_is_stopped_and_placed_starts() -> None:
    """ACT-13, ACT-24."""
    w = world("n1")
    r = primitive(w, "r", to=w.nodes[0])

    create_primitive(w, r)

    assert actions(r) == ["start! n1"]
    assert r.next_role is Role.STARTED


def test_what_has_no_node_stops_for_that_reason() -> None:
    """ACT-26."""
    w = world("n1")
    r = primitive(w, "r", on=w.nodes[0])

    create_primitive(w, r)

    assert actions(r) == ["stop! n1"]
    assert r.actions[0].reason == "node availability"


def test_moving_stops_here_and_starts_there() -> None:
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


def test_promotion_takes_a_start_and_a_promote() -> None:
    """ACT-12, ACT-24."""
    w = world("n1")
    r = primitive(w, "r", to=w.nodes[0])
    r.next_role = Role.PROMOTED

    create_primitive(w, r)

    assert actions(r) == ["start! n1", "promote! n1"]


def test_a_promoted_one_that_must_stop_is_demoted_first() -> None:
    """ACT-12."""
    w = world("n1")
    r = primitive(w, "r", on=w.nodes[0], role=Role.PROMOTED)

    create_primitive(w, r)

    assert actions(r) == ["demote! n1", "stop! n1"]


def test_failed_with_on_fail_demote_is_promoted_again() -> None:
    """ACT-22: failed without must-stop asks for the promotion alone."""
    w = world("n1")
    r = primitive(w, "r", on=w.nodes[0], to=w.nodes[0], role=Role.PROMOTED)
    r.next_role = Role.PROMOTED
    r.failed = True

    create_primitive(w, r)

    assert actions(r) == ["demote n1", "stop n1", "start n1", "promote! n1"]


def test_multiply_active_is_stopped_everywhere() -> None:
    """ACT-18, ACT-20, ACT-26: one stop for each node it is on."""
    w = world("n1", "n2")
    r = primitive(w, "r", on=w.nodes[0], to=w.nodes[0])
    r.active.append(w.nodes[1])

    create_primitive(w, r)

    assert actions(r) == ["stop! n1", "stop! n2", "start! n1"]


def test_stop_unexpected_leaves_the_expected_instance_alone() -> None:
    """ACT-20, ACT-26, ACT-27: its start is only an ordering point."""
    w = world("n1", "n2")
    r = primitive(w, "r", on=w.nodes[0], to=w.nodes[0])
    r.active.append(w.nodes[1])
    r.multiple_active = MultipleActive.STOP_UNEXPECTED

    create_primitive(w, r)

    assert actions(r) == ["stop! n2", "start! n1 pseudo"]
    assert r.actions[0].reason == "being multiply active"


def test_policy_stop_only_asks_for_nothing_more() -> None:
    """ACT-20."""
    w = world("n1", "n2")
    r = primitive(w, "r", on=w.nodes[0], to=w.nodes[0])
    r.active.append(w.nodes[1])
    r.multiple_active = MultipleActive.STOP_ONLY

    create_primitive(w, r)

    assert actions(r) == ["stop n1", "stop n2", "start n1"]


def test_a_migratable_resource_migrates() -> None:
    """ACT-61 to ACT-63: around a stop and a start that is implied."""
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
    """ACT-17, ACT-62: only the second half is left to do."""
    w = world("n1", "n2")
    r = primitive(w, "r", on=w.nodes[0], to=w.nodes[1])
    r.active.append(w.nodes[1])
    r.partial_source, r.partial_target = w.nodes
    r.migratable = True

    create_primitive(w, r)

    assert actions(r) == ["stop! n1", "start! n2 pseudo", "migrate_from n2"]


def test_a_partial_migration_to_elsewhere_is_given_up() -> None:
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


def test_a_blocked_resource_does_not_come_back() -> None:
    """ACT-22, ACT-23."""
    w = world("n1")
    r = primitive(w, "r", on=w.nodes[0], to=w.nodes[0])
    r.blocked, r.managed = True, False

    create_primitive(w, r)

    assert actions(r) == ["stop? n1"]


def test_an_unmanaged_one_that_failed_still_wants_its_start() -> None:
    """ACT-27: hidden itself, it forces the group around it; its stop stays optional."""
    w = world("n1")
    r = primitive(w, "r", on=w.nodes[0], to=w.nodes[0])
    r.failed = r.must_stop = True
    r.managed, r.in_maintenance = False, True

    create_primitive(w, r)

    assert actions(r) == ["stop? n1", "start! n1"]
