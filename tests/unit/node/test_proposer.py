"""Answers of agents on their way into the log."""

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
from clusterd.state.command import CleanUp, Record, RemoveMember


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


def test_one_answer_never_waits_and_the_next_go_together() -> None:
    """As soon as the first one is in the log."""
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


def test_answers_do_not_wait_for_what_got_lost() -> None:
    """A leader that is gone never answers; its successor hears the next ones."""
    pending = PendingProposals("n1")
    records = ResultBatcher(pending)
    records.add(_result("a"), 1.0)
    records.flush(1.0)
    _filed(pending, 1.0)

    records.add(_result("b"), 1.0)
    records.flush(1.0 + MAX_BATCH_WAIT)

    assert [ids for _, ids in _filed(pending, 1.0 + MAX_BATCH_WAIT)] == ["b"]


def test_an_answer_on_its_way_is_not_filed_again() -> None:
    """The executor repeats it each second: without a majority the log would fill."""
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


def test_answers_gather_while_many_agents_run() -> None:
    """No longer than this node is busy with them."""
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


def test_a_failure_takes_along_what_has_gathered() -> None:
    """Recovery begins with its record."""
    pending = PendingProposals("n1")
    records = ResultBatcher(pending)
    records.add(_result("a"), 1.0, 10)

    records.add(_result("b", ExitCode.GENERIC_ERROR), 1.001, 9)
    records.flush(1.001)

    assert [ids for _, ids in _filed(pending, 1.001)] == ["a b"]


def test_the_good_answer_of_a_monitor_is_in_no_hurry() -> None:
    """It goes with others, or alone after a while."""
    pending = PendingProposals("n1")
    records = ResultBatcher(pending)

    records.add(_result("a", interval=10.0), 1.0)

    assert records.deadline() == 1.0 + MONITOR_RESULT_DELAY


ONE = CleanUp()
OTHER = RemoveMember(node=NodeName("n9"))


def test_a_petition_is_due_at_once_and_then_more_and_more_rarely() -> None:
    """It may get lost; but if only the voters are slow, copies make them slower."""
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


def test_a_new_leader_hears_of_everything_at_once() -> None:
    """What the last one was told may have gone with it."""
    pending = PendingProposals("n1/a")
    proposal = pending.add(ONE, None, now=0.0)
    pending.take_due(8.0)

    pending.resend_all(9.0)

    assert pending.take_due(9.0) == [proposal]


def test_an_applied_request_is_never_proposed_again() -> None:
    """Settling closes it; a request of somebody else settles nothing."""
    pending = PendingProposals("n1/a")
    proposal = pending.add(ONE, 7, now=10.0)
    assert proposal is not None

    assert pending.pop("n2/b/1") is None
    assert pending.pop(proposal.request) is proposal

    assert pending.take_due(99.0) == []
    assert pending.deadline() is None
    assert pending.pop(proposal.request) is None


def test_request_ids_are_unique_over_restarts() -> None:
    """Two starts of one node must not share an id: the second would do nothing."""
    first, second = PendingProposals("n1/a"), PendingProposals("n1/b")

    filed = [book.add(ONE, None, now=0.0) for book in (first, second) for _ in range(3)]

    assert len({each.request for each in filed if each is not None}) == 6


def test_what_waited_too_long_is_given_up_once() -> None:
    """Whoever waits for an answer gets one, and the rest goes on."""
    pending = PendingProposals("n1/a")
    old = pending.add(ONE, 1, now=0.0)
    young = pending.add(OTHER, 2, now=PROPOSAL_TIMEOUT)

    late = pending.pop_expired(PROPOSAL_TIMEOUT + 0.1)

    assert late == [old]
    assert pending.pop_expired(PROPOSAL_TIMEOUT + 0.1) == []
    assert pending.take_due(PROPOSAL_TIMEOUT + 0.1) == [young]


def test_too_many_open_petitions_are_refused_and_lose_nothing() -> None:
    """Without a quorum they pile up: bounded, and those inside stay."""
    pending = PendingProposals("n1/a")
    for _ in range(MAX_PENDING_PROPOSALS):
        assert pending.add(ONE, None, now=0.0) is not None

    assert pending.add(ONE, None, now=0.0) is None
    assert len(pending.take_due(0.0)) == MAX_PENDING_PROPOSALS


def test_a_deposed_coordinators_duties_are_dropped_and_users_wishes_stay() -> None:
    """Its evictions would hit nodes that everybody else hears by now."""
    pending = PendingProposals("n1/a")
    asked = pending.add(ONE, 3, now=0.0)
    pending.add(OTHER, None, now=0.0, from_coordinator=True)

    pending.drop_coordinator_commands()

    assert pending.take_due(0.0) == [asked]
