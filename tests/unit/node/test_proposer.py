"""Retries of pending proposals, and batching of operation results."""

import pytest

from clusterd.model.names import InstanceName, NodeName
from clusterd.model.result import ExitCode, OperationResult
from clusterd.node.proposer import (
    DELAY_PER_RUNNING_AGENT,
    MAX_BATCH_WAIT,
    MAX_PENDING_PROPOSALS,
    MONITOR_RESULT_DELAY,
    PROPOSAL_TIMEOUT,
    RETRY_INTERVAL,
    PendingProposals,
    ResultBatcher,
)
from clusterd.state.command import CleanUp, Record, RemoveMember, TakeOver


def _result(
    name: str, code: ExitCode = ExitCode.SUCCESS, interval: float = 0.0
) -> OperationResult:
    return OperationResult(
        operation_id=name,
        node=NodeName("n1"),
        instance=InstanceName("vip"),
        operation="monitor" if interval else "start",
        interval=interval,
        code=code,
    )


def _filed(pending: PendingProposals, now: float) -> list[tuple[str, str]]:
    """Return the requests proposed now, each with the operations it records."""
    found = []
    for each in pending.take_due(now):
        assert isinstance(each.command, Record)
        ids = " ".join(result.operation_id for result in each.command.results)
        found.append((each.request, ids))
    return found


def test_first_result_is_sent_at_once_and_later_ones_are_batched() -> None:
    pending = PendingProposals("n1")
    records = ResultBatcher(pending)

    for name in ("a", "b", "c", "b"):
        records.add(_result(name), 1.0)
        records.flush(1.0)
    ((first, ids),) = _filed(pending, 1.0)
    assert ids == "a"
    assert records.deadline() == 1.0 + MAX_BATCH_WAIT

    pending.pop(first)
    records.flush(1.01)

    assert [ids for _, ids in _filed(pending, 1.01)] == ["b c"]
    assert records.deadline() is None


def test_batch_waits_only_briefly_for_a_lost_one() -> None:
    pending = PendingProposals("n1")
    records = ResultBatcher(pending)
    records.add(_result("a"), 1.0)
    records.flush(1.0)
    _filed(pending, 1.0)

    records.add(_result("b"), 1.0)
    records.flush(1.0 + MAX_BATCH_WAIT)

    assert [ids for _, ids in _filed(pending, 1.0 + MAX_BATCH_WAIT)] == ["b"]


def test_pending_result_is_not_submitted_again() -> None:
    pending = PendingProposals("n1")
    records = ResultBatcher(pending)
    records.add(_result("a"), 1.0)
    records.flush(1.0)
    ((first, _),) = _filed(pending, 1.0)

    records.add(_result("a"), 2.0)
    assert records.deadline() is None

    pending.pop(first)
    records.add(_result("a"), 3.0)
    records.flush(3.0)
    assert [ids for _, ids in _filed(pending, 3.0)] == ["a"]


def test_results_are_batched_while_agents_run() -> None:
    pending = PendingProposals("n1")
    records = ResultBatcher(pending)

    records.add(_result("a"), 1.0, 10)
    records.flush(1.0)
    assert records.deadline() == 1.0 + 10 * DELAY_PER_RUNNING_AGENT
    records.add(_result("b"), 1.001, 1)
    records.flush(1.001)
    assert _filed(pending, 1.001) == []
    records.flush(1.001 + DELAY_PER_RUNNING_AGENT)

    assert [ids for _, ids in _filed(pending, 1.1)] == ["a b"]


def test_failure_flushes_the_batch() -> None:
    pending = PendingProposals("n1")
    records = ResultBatcher(pending)
    records.add(_result("a"), 1.0, 10)

    records.add(_result("b", ExitCode.GENERIC_ERROR), 1.001, 9)
    records.flush(1.001)

    assert [ids for _, ids in _filed(pending, 1.001)] == ["a b"]


def test_successful_monitor_result_is_delayed() -> None:
    pending = PendingProposals("n1")
    records = ResultBatcher(pending)

    records.add(_result("a", interval=10.0), 1.0)

    assert records.deadline() == 1.0 + MONITOR_RESULT_DELAY


ONE = CleanUp()
OTHER = RemoveMember(node=NodeName("n9"))


def test_proposal_is_due_at_once_then_backs_off() -> None:
    pending = PendingProposals("n1/a")
    proposal = pending.add(ONE, None, now=0.0)

    for due in (
        0.0,
        RETRY_INTERVAL,
        2 * RETRY_INTERVAL,
        4 * RETRY_INTERVAL,
        8 * RETRY_INTERVAL,
    ):
        assert pending.deadline() == pytest.approx(due)
        assert pending.take_due(due - 0.01) == []
        assert pending.take_due(due) == [proposal]


def test_resend_all_makes_proposals_due() -> None:
    pending = PendingProposals("n1/a")
    proposal = pending.add(ONE, None, now=0.0)
    pending.take_due(8.0)

    pending.resend_all(9.0)

    assert pending.take_due(9.0) == [proposal]


def test_applied_request_is_not_proposed_again() -> None:
    pending = PendingProposals("n1/a")
    proposal = pending.add(ONE, 7, now=10.0)
    assert proposal is not None

    assert pending.pop("n2/b/1") is None
    assert pending.pop(proposal.request) is proposal

    assert pending.take_due(99.0) == []
    assert pending.deadline() is None
    assert pending.pop(proposal.request) is None


def test_request_ids_are_unique_across_restarts() -> None:
    first, second = PendingProposals("n1/a"), PendingProposals("n1/b")

    filed = [book.add(ONE, None, now=0.0) for book in (first, second) for _ in range(3)]

    assert len({each.request for each in filed if each is not None}) == 6


def test_expired_proposal_is_returned_once() -> None:
    pending = PendingProposals("n1/a")
    old = pending.add(ONE, 1, now=0.0)
    young = pending.add(OTHER, 2, now=PROPOSAL_TIMEOUT)

    late = pending.pop_expired(PROPOSAL_TIMEOUT + 0.1)

    assert late == [old]
    assert pending.pop_expired(PROPOSAL_TIMEOUT + 0.1) == []
    assert pending.take_due(PROPOSAL_TIMEOUT + 0.1) == [young]


def test_takeover_of_a_new_leader_is_neither_refused_nor_abandoned() -> None:
    pending = PendingProposals("n1/a")
    for _ in range(MAX_PENDING_PROPOSALS):
        pending.add(ONE, None, now=0.0)
    command = TakeOver(node=NodeName("n1"), term=2, wall=0.0)

    takeover = pending.add(command, None, now=0.0, from_coordinator=True)
    pending.pop_expired(100 * PROPOSAL_TIMEOUT)

    assert pending.take_due(100 * PROPOSAL_TIMEOUT) == [takeover]
    assert pending.deadline() == 101 * PROPOSAL_TIMEOUT


def test_proposals_beyond_the_limit_are_refused() -> None:
    pending = PendingProposals("n1/a")
    for _ in range(MAX_PENDING_PROPOSALS):
        assert pending.add(ONE, None, now=0.0) is not None

    assert pending.add(ONE, None, now=0.0) is None
    assert len(pending.take_due(0.0)) == MAX_PENDING_PROPOSALS


def test_leadership_change_drops_only_coordinator_commands() -> None:
    pending = PendingProposals("n1/a")
    asked = pending.add(ONE, 3, now=0.0)
    pending.add(OTHER, None, now=0.0, from_coordinator=True)

    pending.drop_coordinator_commands()

    assert pending.take_due(0.0) == [asked]
