"""What a failure means: configured, else by default (HIS-60 to HIS-65)."""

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
    """Return what a failure of that task means with these operations configured."""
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
def test_what_is_configured_counts_if_it_makes_sense(
    task: str, text: str, expected: OnFail
) -> None:
    """HIS-61, HIS-62: senseless values fall back to the default."""
    op = {"name": task, "interval": "0", "on-fail": text}

    assert answer(task, op) is expected


def test_without_fencing_there_is_another_last_resort() -> None:
    """HIS-62, HIS-64: fence becomes stop, a failed stop blocks."""
    op = {"name": "start", "interval": "0", "on-fail": "fence"}

    assert answer("start", op, fencing=False) is OnFail.STOP
    assert answer("stop", fencing=False) is OnFail.BLOCK


def test_a_demote_answers_like_the_monitor_of_the_promoted_role() -> None:
    """HIS-61."""
    assert answer("demote", PROMOTED_MONITOR) is OnFail.STANDBY
    assert answer("demote") is OnFail.RESTART


@pytest.mark.parametrize(
    ("role", "expected"), [("Promoted", OnFail.DEMOTE), ("Started", OnFail.RESTART)]
)
def test_only_monitors_of_the_promoted_role_demote(role: str, expected: OnFail) -> None:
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
def test_a_lost_connection_resets_its_remote_node(
    task: str, managed: str, expected: OnFail
) -> None:
    """HIS-63: neither a probe nor a start says that a connection was lost."""
    found = answer(task, agent="ocf:pacemaker:remote", managed=managed)

    assert found is expected


def test_a_start_is_ruled_out_by_stop_alone() -> None:
    """HIS-65."""
    w = configured([primitive("rsc")], [state("one")])
    rsc, record = w.by_id["rsc"], Record(did("promote", 1))

    assert role_after_failure(rsc, record, OnFail.STOP) is Role.STOPPED
    assert role_after_failure(rsc, record, OnFail.RESTART) is Role.UNPROMOTED
