"""Resolution of the on-fail policy (HIS-60 to HIS-65)."""

from collections.abc import Mapping

import pytest

from clusterd.policy.history.on_fail import OnFail, resolve_on_fail, role_after_failure
from clusterd.policy.history.record import Record
from clusterd.policy.world.enums import Role
from tests.unit.policy.history.builders import configured, did, primitive, state

PROMOTED_MONITOR = {
    "name": "monitor",
    "interval": "10s",
    "role": "Promoted",
    "on-fail": "standby",
}


def answer(
    task: str,
    *ops: Mapping[str, str],
    interval: int = 0,
    fencing: bool = True,
    agent: str = "ocf:heartbeat:Dummy",
    managed: str = "true",
) -> OnFail:
    """Return the policy for a failure of `task` with these operations configured."""
    rsc = primitive("rsc", ops=ops, agent=agent, is_managed=managed)
    w = configured([rsc], [state("one")], stonith_enabled=str(fencing))
    return resolve_on_fail(w, w.by_id["rsc"], Record(did(task, 1, interval=interval)))


@pytest.mark.parametrize(
    ("task", "text", "expected"),
    [
        ("start", "block", OnFail.BLOCK),
        ("start", "Fence", OnFail.FENCE),
        ("start", "nothing", OnFail.IGNORE),
        ("start", "migrate", OnFail.BAN),
        ("start", "restart-container", OnFail.RESTART),
        ("start", "demote", OnFail.RESTART),
        ("start", "nonsense", OnFail.RESTART),
        ("promote", "demote", OnFail.DEMOTE),
        ("stop", "standby", OnFail.FENCE),
        ("stop", "stop", OnFail.FENCE),
        ("stop", "block", OnFail.BLOCK),
        ("lrm_delete", "block", OnFail.IGNORE),
    ],
)
def test_configured_policy_applies_if_valid_for_operation(
    task: str, text: str, expected: OnFail
) -> None:
    """HIS-61, HIS-62."""
    op = {"name": task, "interval": "0", "on-fail": text}

    assert answer(task, op) is expected


def test_without_fencing_fence_means_stop_and_failed_stop_blocks() -> None:
    """HIS-62, HIS-64."""
    op = {"name": "start", "interval": "0", "on-fail": "fence"}

    assert answer("start", op, fencing=False) is OnFail.STOP
    assert answer("stop", fencing=False) is OnFail.BLOCK


def test_demote_inherits_policy_of_promoted_monitor() -> None:
    """HIS-61."""
    assert answer("demote", PROMOTED_MONITOR) is OnFail.STANDBY
    assert answer("demote") is OnFail.RESTART


@pytest.mark.parametrize(
    ("role", "expected"), [("Promoted", OnFail.DEMOTE), ("Started", OnFail.RESTART)]
)
def test_demote_policy_is_valid_only_for_promoted_monitor(
    role: str, expected: OnFail
) -> None:
    """HIS-61."""
    op = {"name": "monitor", "interval": "10s", "role": role, "on-fail": "demote"}

    assert answer("monitor", op, interval=10_000) is expected


@pytest.mark.parametrize(
    ("task", "managed", "expected"),
    [
        ("start", "true", OnFail.RESTART),
        ("monitor", "true", OnFail.RESTART),
        ("stop", "true", OnFail.RESET_REMOTE),
        ("stop", "false", OnFail.STOP),
    ],
)
def test_lost_connection_resets_remote_node(
    task: str, managed: str, expected: OnFail
) -> None:
    """HIS-63: a failed probe or start is not a lost connection."""
    found = answer(task, agent="ocf:pacemaker:remote", managed=managed)

    assert found is expected


def test_role_after_failure_depends_on_policy_and_task() -> None:
    """HIS-65."""
    w = configured([primitive("rsc")], [state("one")])
    rsc, record = w.by_id["rsc"], Record(did("promote", 1))

    assert role_after_failure(rsc, record, OnFail.STOP) is Role.STOPPED
    assert role_after_failure(rsc, record, OnFail.RESTART) is Role.UNPROMOTED
