"""The effect of recorded operations on a resource's state (HIS-40 to HIS-59)."""

import pytest

from clusterd.model.cib import HistoryOp
from clusterd.model.score import INFINITY
from clusterd.policy.world.enums import Role
from tests.unit.policy.history.builders import NOW, after, did

STARTED = did("start", call=2)


@pytest.mark.parametrize(
    ("operations", "role"),
    [
        ([did("monitor", 7)], Role.STOPPED),
        ([did("monitor", 0)], Role.STARTED),
        ([did("monitor", 8)], Role.PROMOTED),
        ([did("monitor", 190)], Role.STARTED),
        ([did("monitor", 191)], Role.PROMOTED),
        ([STARTED], Role.STARTED),
        ([STARTED, did("stop", call=3)], Role.STOPPED),
        ([STARTED, did("promote", call=3)], Role.PROMOTED),
        ([STARTED, did("demote", call=3)], Role.UNPROMOTED),
        ([STARTED, did("monitor", 1, interval=5, call=3)], Role.STARTED),
        ([did("monitor", 1)], Role.STARTED),
        ([did("start", 1)], Role.STARTED),
        ([did("monitor", 5)], Role.STOPPED),
        ([did("start", 0, op_status="-1", rc_code="193")], Role.STARTED),
    ],
)
def test_role_follows_from_operations(operations: list[HistoryOp], role: Role) -> None:
    """HIS-51: an unexpected result means possibly active."""
    _, rsc, _ = after(*operations)

    assert rsc.role is role


@pytest.mark.parametrize(
    "operation", [did("start", op_status="1"), did("notify"), did("start", 999)]
)
def test_cancelled_unrelated_or_invalid_entry_is_ignored(operation: HistoryOp) -> None:
    """HIS-40."""
    _, rsc, node = after(operation)

    assert node not in rsc.probed


def test_degraded_result_is_no_failure() -> None:
    """HIS-48."""
    _, started, _ = after(did("start", 190))
    _, watched, _ = after(STARTED, did("monitor", 190, interval=5, call=3))

    assert not started.failed
    assert not watched.failed


def test_failed_monitor_requires_stop_on_its_node() -> None:
    """HIS-68."""
    _, rsc, node = after(STARTED, did("monitor", 1, interval=5, call=3))

    stops = rsc.actions_by_key["rsc_stop_0"]

    assert rsc.failed
    assert rsc.must_stop
    assert [(each.node, each.optional) for each in stops] == [(node, False)]


def test_later_success_of_same_operation_cancels_failure() -> None:
    """HIS-58."""
    failed = did("monitor", 1, interval=5, call=3, id="rsc_last_failure_0")
    failed = HistoryOp(
        attributes=dict(failed.attributes) | {"operation_key": "rsc_monitor_5000"}
    )
    recovered = did("monitor", 0, interval=5, call=4)
    recovered = HistoryOp(
        attributes=dict(recovered.attributes) | {"operation_key": "rsc_monitor_5000"}
    )

    _, rsc, _ = after(STARTED, failed, recovered)

    assert not rsc.failed
    assert rsc.role is Role.STARTED


@pytest.mark.parametrize(
    ("operation", "scores"),
    [
        (did("monitor", 5), [-INFINITY, 0]),
        (did("monitor", 2), [-INFINITY, 0]),
        (did("start", 5), [-INFINITY, 0]),
        (did("start", 6), [-INFINITY, -INFINITY]),
        (did("start", 1), [0, 0]),
        (did("stop", 1), [-INFINITY, 0]),
        (did("start", 0, op_status="10"), [-INFINITY, 0]),
    ],
)
def test_hard_failure_bans_node_and_fatal_failure_bans_all(
    operation: HistoryOp, scores: list[int]
) -> None:
    """HIS-53, HIS-56."""
    _, rsc, _ = after(operation)

    assert list(rsc.table.scores.values()) == scores


def test_pending_start_counts_as_active() -> None:
    """HIS-54."""
    _, rsc, node = after(did("start", 193, call=-1, op_status="-1"))

    assert rsc.start_pending
    assert (rsc.pending_task, rsc.pending_node) == ("start", node)
    assert rsc.active == [node]


@pytest.mark.parametrize(
    ("age", "failed"), [(59, True), (61, False)], ids=["young", "old"]
)
def test_failure_expires_after_failure_timeout(age: int, *, failed: bool) -> None:
    """HIS-44, HIS-52."""
    failure = did("start", 1, last_rc_change=str(NOW - age))

    _, rsc, node = after(failure, failure_timeout="60s")

    assert rsc.failed is failed
    assert (node in rsc.probed) is failed


def test_an_expired_recurring_failure_is_rescheduled() -> None:
    """HIS-52."""
    failure = did("monitor", 1, interval=5, call=3, last_rc_change=str(NOW - 61))

    w, rsc, _ = after(STARTED, failure, failure_timeout="60s")

    assert not rsc.failed
    assert id(failure) in w.expired_monitors


def test_probe_result_does_not_expire() -> None:
    """HIS-47."""
    probe = did("monitor", 0, last_rc_change=str(NOW - 61))

    _, rsc, _ = after(probe, failure_timeout="60s")

    assert rsc.role is Role.STARTED
