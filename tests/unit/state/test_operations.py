"""The final safety check on dispatched operations, which uses only committed state."""

from dataclasses import replace

import pytest

from clusterd.model.membership import Proof
from clusterd.model.names import NodeName
from clusterd.model.result import ExitCode, Outcome
from clusterd.state.command import (
    Admit,
    Configure,
    Evict,
    Intend,
    Release,
    ReportIsolation,
)
from clusterd.state.operations import rejection_reason
from tests.unit.state.log import CONFIGURATION, DB, N1, N2, N3, VIP, WEB, Log, admitted


@pytest.fixture
def log() -> Log:
    """Three nodes online, everything probed, nothing running."""
    log = admitted(N1, N2, N3)
    log.probe()
    return log


def _lose(log: Log, node: NodeName) -> None:
    log.accepted(Evict(node=node, session=log.member(node).session, reason="silent"))


def _release(log: Log, node: NodeName) -> None:
    session = log.member(node).session
    log.accepted(Release(node=node, session=session, proof=Proof.LEASE))


def test_exclusive_start_is_accepted_if_stopped_everywhere(log: Log) -> None:
    assert log.is_ordered(log.order(N1, "start", VIP))


def test_start_is_dropped_if_active_elsewhere(log: Log) -> None:
    log.do(N1, "start", VIP)

    assert not log.is_ordered(log.order(N2, "start", VIP))


def test_start_is_dropped_if_starting_elsewhere(log: Log) -> None:
    log.order(N1, "start", VIP)

    assert not log.is_ordered(log.order(N2, "start", VIP))


def test_migrate_from_is_accepted_only_on_the_migration_target(log: Log) -> None:
    log.do(N1, "start", VIP)
    early = log.order(N2, "migrate_from", VIP)
    log.answer(log.order(N1, "migrate_to", VIP, meta={"migrate_target": N2}))

    elsewhere = log.order(N3, "migrate_from", VIP)
    started = log.order(N2, "start", VIP)
    arriving = log.order(N2, "migrate_from", VIP)

    refused = [early, elsewhere, started]
    assert [each for each in refused if log.is_ordered(each)] == []
    assert log.is_ordered(arriving)


def test_only_one_of_two_starts_in_a_command_is_accepted(log: Log) -> None:
    first = log.order(N1, "start", DB)
    log.answer(first, ExitCode.GENERIC_ERROR)
    log.answer(log.order(N1, "stop", DB))
    both = Intend(
        operations=tuple(
            # Made by hand: `order` would put them into the log one by one.
            type(first)(
                operation_id=f"x-{node}",
                node=node,
                session=log.member(node).session,
                instance=first.instance,
                operation="start",
            )
            for node in (N1, N2)
        )
    )

    reply = log.accepted(both)

    assert reply.detail == 1


def test_failed_start_blocks_a_start_elsewhere(log: Log) -> None:
    log.answer(log.order(N1, "start", VIP), ExitCode.GENERIC_ERROR)
    before = log.order(N2, "start", VIP)

    log.do(N1, "stop", VIP)
    after = log.order(N2, "start", VIP)

    assert not log.is_ordered(before)
    assert log.is_ordered(after)


def test_failed_stop_blocks_a_start_elsewhere(log: Log) -> None:
    log.do(N1, "start", VIP)
    log.answer(log.order(N1, "stop", VIP), ExitCode.GENERIC_ERROR)

    assert not log.is_ordered(log.order(N2, "start", VIP))


@pytest.mark.parametrize("outcome", [Outcome.TIMEOUT, Outcome.LOST, Outcome.ERROR])
def test_incomplete_stop_blocks_even_with_exit_zero(log: Log, outcome: Outcome) -> None:
    log.do(N1, "start", VIP)
    log.answer(log.order(N1, "stop", VIP), outcome=outcome)

    assert not log.is_ordered(log.order(N2, "start", VIP))


def test_unprobed_member_blocks_a_start() -> None:
    log = admitted(N1, N2)
    log.answer(log.order(N1, "monitor", VIP, expected=7), ExitCode.NOT_RUNNING)

    assert not log.is_ordered(log.order(N1, "start", VIP))


def test_pending_probe_blocks_a_start(log: Log) -> None:
    log.accepted(Admit(node=N2, boot="another"))
    log.order(N2, "monitor", VIP, expected=7)

    assert not log.is_ordered(log.order(N1, "start", VIP))


def test_lost_node_blocks_a_start(log: Log) -> None:
    log.do(N1, "start", VIP)
    _lose(log, N1)

    assert not log.is_ordered(log.order(N2, "start", VIP))


def test_released_node_does_not_block_a_start(log: Log) -> None:
    log.do(N1, "start", VIP)
    _lose(log, N1)
    _release(log, N1)

    assert log.is_ordered(log.order(N2, "start", VIP))


def test_operation_for_a_lost_node_is_dropped(log: Log) -> None:
    _lose(log, N1)

    assert not log.is_ordered(log.order(N1, "monitor", VIP))


def test_operation_for_an_ended_session_is_dropped(log: Log) -> None:
    old = log.member(N1).session
    log.accepted(Evict(node=N1, session=old, reason="silent"))
    log.accepted(Release(node=N1, session=old, proof=Proof.LEASE))
    log.accepted(Admit(node=N1, boot="n1-boot"))

    assert not log.is_ordered(log.order(N1, "monitor", VIP, session=old))


def test_change_is_dropped_while_another_is_pending(log: Log) -> None:
    log.order(N1, "start", VIP)

    assert not log.is_ordered(log.order(N1, "stop", VIP))


def test_duplicate_operation_is_accepted_once(log: Log) -> None:
    operation = log.order(N1, "start", VIP)

    reply = log.accepted(Intend(operations=(operation,)))

    assert reply.detail == 0
    assert log.history(N1, VIP).pending == (operation,)


def test_clone_instances_may_start_on_every_node(log: Log) -> None:
    for node in (N1, N2, N3):
        assert log.is_ordered(log.order(node, "start", WEB))


def test_removed_resource_counts_as_exclusive(log: Log) -> None:
    log.do(N1, "start", DB)
    without = Configure(text="", configuration=type(CONFIGURATION)())
    log.accepted(without)

    reason = rejection_reason(log.state, log.order(N2, "start", DB))

    assert reason == "db may still be active on n1"


def test_change_cancels_the_monitors(log: Log) -> None:
    log.do(N1, "start", VIP)
    monitor = log.order(N1, "monitor", VIP, interval=10.0)
    assert log.is_ordered(monitor)

    log.order(N1, "stop", VIP)

    assert not log.is_ordered(monitor)
    assert log.history(N1, VIP).monitors == {}


def test_cancelled_monitor_is_removed(log: Log) -> None:
    log.do(N1, "start", VIP)
    monitor = log.order(N1, "monitor", VIP, interval=10.0)

    log.accepted(Intend(cancels=(monitor,)))

    assert not log.is_ordered(monitor)


def test_summary_is_added_to_the_history_once(log: Log) -> None:
    log.accepted(Intend(summary=("start vip n1",), transition="7-1", wall=3.0))

    entry = log.state.history[-1]
    assert (entry.kind, entry.text, entry.transition) == (
        "decided",
        "start vip n1",
        "7-1",
    )


@pytest.mark.parametrize("action", ["monitor", "start", "stop"])
def test_operation_planned_before_an_isolation_report_is_dropped(log, action):
    operation = log.order(N2, action, VIP, params={"ip": "new"})
    start = replace(operation, operation="start", params={"ip": "old"})
    planned_at = log.state.index
    log.accepted(ReportIsolation(node=N2, seconds=5.0, started=(start,)))

    log.put(Intend(operations=(operation,), planned_at=planned_at))
    assert not log.is_ordered(operation)

    probe = replace(start, operation="monitor", operation_id="probe")
    log.put(Intend(operations=(probe,), planned_at=planned_at + 1))
    assert log.is_ordered(probe)
