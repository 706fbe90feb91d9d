"""Ordering of actions on remote and guest nodes around their connection."""

from clusterd.policy.act.actions import clear_failcount, ensure_action, start, stop
from clusterd.policy.act.remote import (
    RemoteState,
    order_remote_actions,
    remote_state,
)
from clusterd.policy.world.enums import Role
from clusterd.policy.world.order_flags import (
    FIRST_BLOCKS_THEN,
    FIRST_FORCES_THEN,
    GUEST_OK,
    ORDERED,
    THEN_FORCES_FIRST,
)
from tests.unit.policy.act.builders import orderings, primitive, remote, world

_AFTER = GUEST_OK | FIRST_BLOCKS_THEN


def test_running_connection_is_alive_resting_or_unknown() -> None:
    """ACT-72."""
    w = world("n1")
    connection, node = remote(w, "rem", on=w.nodes[0], to=w.nodes[0])

    assert remote_state(node) is RemoteState.ALIVE

    w.nodes[0].unclean = True

    assert remote_state(node) is RemoteState.RESTING

    connection.active = []

    assert remote_state(node) is RemoteState.UNKNOWN


def test_stopping_connection_is_stopped_failed_or_unknown() -> None:
    """ACT-72: unknown while a fenced node waits for its reconnect interval."""
    w = world("n1")
    connection, node = remote(w, "rem", on=w.nodes[0])

    assert remote_state(node) is RemoteState.STOPPED

    connection.failed = True

    assert remote_state(node) is RemoteState.FAILED

    connection.next_role, connection.reconnect_interval = Role.STOPPED, 60
    node.remote_fenced = True

    assert remote_state(node) is RemoteState.UNKNOWN

    node.attributes["shutdown"] = "1"

    assert remote_state(node) is RemoteState.FAILED


def test_starts_follow_and_stops_precede_the_connection() -> None:
    """ACT-73."""
    w = world("n1")
    _, node = remote(w, "rem", on=w.nodes[0], to=w.nodes[0])
    r = primitive(w, "r", on=node, to=node)
    start(w, r, node, optional=True)
    stop(w, r, node, optional=True)
    ensure_action(w, r, "r_monitor_5000", "monitor", node, optional=True)

    order_remote_actions(w)

    assert orderings(w) == {
        ("rem_start_0", "r_start_0", _AFTER),
        ("r_stop_0", "rem_stop_0", GUEST_OK | THEN_FORCES_FIRST),
        ("rem_start_0", "r_monitor_5000", _AFTER | FIRST_FORCES_THEN),
    }


def test_stop_behind_failed_connection_fences_the_node() -> None:
    """ACT-73."""
    w = world("n1")
    connection, node = remote(w, "rem", on=w.nodes[0])
    connection.failed = True
    r = primitive(w, "r", on=node)
    stop(w, r, node, optional=True)

    order_remote_actions(w)

    assert node.fenced_reason == (
        "resources are active but connection is unrecoverable"
    )
    assert not w.orderings


def test_moving_resource_stops_after_target_connection_starts() -> None:
    """ACT-70."""
    w = world("n1")
    remote(w, "rem", to=w.nodes[0])
    r = primitive(w, "r", on=w.nodes[0])
    stop(w, r, w.nodes[0], optional=False)
    start(w, r, w.nodes[1], optional=False)

    order_remote_actions(w)

    assert ("rem_start_0", "r_stop_0", ORDERED) in orderings(w)


def test_failures_of_a_connection_are_cleared_before_it_starts() -> None:
    """ACT-70."""
    w = world("n1")
    connection, _ = remote(w, "rem", to=w.nodes[0])
    clear_failcount(w, connection, w.nodes[0], "it expired")

    order_remote_actions(w)

    assert orderings(w) == {("rem_clear_failcount_0", "rem_start_0", ORDERED)}


def test_guest_actions_wait_for_launcher_and_connection() -> None:
    """ACT-74: a cancel is not ordered at all."""
    w = world("n1")
    connection, guest = remote(w, "g", on=w.nodes[0], to=w.nodes[0])
    connection.launcher = primitive(w, "vm", on=w.nodes[0], to=w.nodes[0])
    r = primitive(w, "r", on=guest)
    start(w, r, guest, optional=True)
    stop(w, r, guest, optional=True)
    ensure_action(w, r, "r_monitor_5000", "cancel", guest, optional=True)

    order_remote_actions(w)

    assert orderings(w) == {
        ("vm_start_0", "r_start_0", _AFTER | FIRST_FORCES_THEN),
        ("g_start_0", "r_start_0", _AFTER),
        ("r_stop_0", "g_stop_0", GUEST_OK),
    }
