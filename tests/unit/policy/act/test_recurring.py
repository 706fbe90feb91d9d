"""Scheduling, keeping and cancelling recurring operations."""

import pytest

from clusterd.model.cib import Op
from clusterd.policy.act.actions import ensure_action
from clusterd.policy.act.recurring import create_recurring, recurring_ops
from clusterd.policy.world.enums import Role
from clusterd.policy.world.order_flags import FIRST_BLOCKS_THEN, FIRST_FORCES_THEN
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World
from tests.unit.policy.act.builders import actions, op, orderings, primitive, world


def _running(w: World, *ops: Op, role: Role = Role.STARTED) -> Resource:
    r = primitive(w, "r", on=w.nodes[0], to=w.nodes[0], ops=ops, role=role)
    r.next_role = role
    return r


def test_a_monitor_begins_after_the_start() -> None:
    """ACT-55."""
    w = world("n1")
    r = _running(w, op("monitor", "10s"))

    create_recurring(w, r)

    assert actions(r) == ["start n1", "monitor! n1"]
    follows = FIRST_FORCES_THEN | FIRST_BLOCKS_THEN
    assert orderings(w) == {
        ("r_start_0", "r_monitor_10000", follows),
        ("r_reload-agent_0", "r_monitor_10000", follows),
    }


def test_a_running_monitor_is_kept() -> None:
    """ACT-53, HIS-81."""
    w = world("n1")
    r = _running(w, op("monitor", "10s"))
    ensure_action(w, r, "r_monitor_10000", "monitor", w.nodes[0], optional=True)

    create_recurring(w, r)

    assert actions(r) == ["monitor n1", "start n1"]


def test_rescheduled_monitor_is_required() -> None:
    """ACT-53."""
    w = world("n1")
    r = _running(w, op("monitor", "10s"))
    known = ensure_action(w, r, "r_monitor_10000", "monitor", w.nodes[0], optional=True)
    known.reschedule = True

    create_recurring(w, r)

    assert known.required


def test_a_monitor_of_another_role_is_cancelled_before_the_promotion() -> None:
    """ACT-54, ACT-58."""
    w = world("n1")
    r = _running(w, op("monitor", "10s"), role=Role.UNPROMOTED)
    r.next_role = Role.PROMOTED
    ensure_action(w, r, "r_monitor_10000", "monitor", w.nodes[0], optional=True)

    create_recurring(w, r)

    assert actions(r) == ["cancel! n1", "start n1"]
    assert r.actions[0].meta["operation"] == "monitor"
    assert ("r_monitor_10000", "r_promote_0", FIRST_BLOCKS_THEN) in orderings(w)


def test_promoted_monitor_expects_exit_code_8() -> None:
    """ACT-52, ACT-55, ACT-59."""
    w = world("n1")
    r = _running(
        w,
        op("monitor", "10s", role="Promoted"),
        op("monitor", "20s", role="Unpromoted"),
        role=Role.PROMOTED,
    )

    create_recurring(w, r)

    assert actions(r) == ["start n1", "monitor! n1"]
    assert r.actions[1].meta["op_target_rc"] == "8"


@pytest.mark.parametrize(
    "written",
    [
        op("monitor", "0"),
        op("start", "10s"),
        op("monitor", "10s", enabled="false"),
        op("monitor", "10s", role="Nonsense"),
        Op(id="", attributes={"name": "monitor", "interval": "10s"}),
    ],
)
def test_invalid_or_disabled_operation_does_not_recur(written: Op) -> None:
    """ACT-51."""
    w = world("n1")

    assert not recurring_ops(_running(w, written))


def test_duplicate_operations_are_both_ignored() -> None:
    """ACT-51."""
    w = world("n1")
    r = _running(w, op("monitor", "10s"), op("monitor", "10000ms"), op("check", "5s"))

    assert [each.name for each in recurring_ops(r)] == ["check"]


def test_stopped_role_monitor_runs_on_other_nodes() -> None:
    """ACT-56."""
    w = world("n1", "n2")
    watch = op("monitor", "30s", role="Stopped")
    r = primitive(w, "r", to=w.nodes[0], ops=(watch,))
    r.next_role = Role.STARTED
    ensure_action(w, r, "r_monitor_30000", "monitor", w.nodes[0], optional=True)

    create_recurring(w, r)

    assert actions(r) == ["cancel! n1", "start n1", "monitor! n2"]
    assert r.actions[2].meta["op_target_rc"] == "7"
    assert ("r_monitor_30000", "r_start_0", FIRST_BLOCKS_THEN) in orderings(w)


def test_blocked_resource_gets_no_monitors() -> None:
    """ACT-50."""
    w = world("n1")
    r = _running(w, op("monitor", "10s"))
    r.blocked = True

    create_recurring(w, r)

    assert not r.actions
