"""Raft elections and pre-vote."""

from dataclasses import replace

import pytest

from clusterd.raft.conf_change import Change, ChangeKind, ConfChange
from clusterd.raft.entry import ConfState, Entry, EntryKind, HardState, Snapshot
from clusterd.raft.machine import RaftMachine, Restored
from clusterd.raft.message import Message, MessageKind
from clusterd.raft.replica import ProposalDroppedError, Role
from tests.unit.raft.machines import (
    CONFIG,
    kinds,
    log_of,
    machine_of,
    process_ready,
    respond,
)


@pytest.mark.parametrize(
    ("term", "index"),
    [
        pytest.param(1, 9, id="longer but of an older term"),
        pytest.param(2, 2, id="of the same term but shorter"),
    ],
)
def test_vote_is_rejected_for_an_outdated_log(term: int, index: int) -> None:
    """Raft paper, 5.4.1."""
    voter = log_of(2, 2)

    voter.step(
        Message(kind=MessageKind.VOTE, sender=2, term=5, log_term=term, index=index)
    )
    answers = process_ready(voter).messages

    assert [each.reject for each in answers] == [True]
    assert voter.status().vote == 0


def test_vote_is_granted_to_one_candidate_per_term() -> None:
    voter = log_of(2)
    requests = [
        Message(kind=MessageKind.VOTE, sender=sender, term=5, log_term=2, index=2)
        for sender in (2, 3, 2)
    ]

    for request in requests:
        voter.step(request)
    ready = voter.ready()

    assert [each.reject for each in ready.messages] == [False, True, False]
    assert ready.hard_state == HardState(term=5, vote=2, commit=1)


def test_pre_vote_changes_neither_term_nor_vote() -> None:
    voter = log_of(2)

    voter.step(
        Message(kind=MessageKind.PRE_VOTE, sender=2, term=5, log_term=2, index=2)
    )
    ready = voter.ready()

    assert ready.hard_state is None
    assert [(each.term, each.reject) for each in ready.messages] == [(5, False)]


def test_pre_candidate_campaigns_after_a_majority() -> None:
    candidate = machine_of(1, 2, 3, config=replace(CONFIG, pre_vote=True))
    candidate.campaign()
    process_ready(candidate)
    term_before = candidate.status().term

    candidate.step(Message(kind=MessageKind.PRE_VOTE_RESP, sender=2, term=1))

    assert term_before == 0
    assert candidate.status().term == 1
    assert kinds(process_ready(candidate)) == [MessageKind.VOTE, MessageKind.VOTE]


@pytest.mark.parametrize("pre_vote", [True, False])
def test_candidate_waits_for_a_majority(pre_vote: bool) -> None:  # noqa: FBT001  # A case.
    candidate = machine_of(1, 2, 3, 4, 5, config=replace(CONFIG, pre_vote=pre_vote))
    candidate.campaign()
    process_ready(candidate)
    role = candidate.status().role

    respond(candidate, MessageKind.PRE_VOTE_RESP if pre_vote else MessageKind.VOTE_RESP)

    assert candidate.status().role is role is not Role.FOLLOWER


@pytest.mark.parametrize("pre_vote", [True, False])
def test_rejected_candidate_becomes_follower(pre_vote: bool) -> None:  # noqa: FBT001  # A case.
    candidate = machine_of(1, 2, 3, config=replace(CONFIG, pre_vote=pre_vote))
    candidate.campaign()
    process_ready(candidate)
    kind = MessageKind.PRE_VOTE_RESP if pre_vote else MessageKind.VOTE_RESP
    term = candidate.status().term

    for sender in (2, 3):
        candidate.step(Message(kind=kind, sender=sender, term=term, reject=True))

    assert candidate.status().role is Role.FOLLOWER
    assert candidate.status().term == term


def test_pre_vote_response_does_not_count_as_a_vote() -> None:
    candidate = machine_of(1, 2, 3)
    candidate.campaign()
    process_ready(candidate)

    respond(candidate, MessageKind.PRE_VOTE_RESP)

    assert candidate.status().role is Role.CANDIDATE


def test_no_campaign_with_an_unapplied_conf_change() -> None:
    add = ConfChange(changes=(Change(kind=ChangeKind.ADD_NODE, node=4),))
    entry = Entry(term=1, index=2, kind=EntryKind.CONF_CHANGE_V2, data=add.to_bytes())
    restored = Restored(
        snapshot=Snapshot(index=1, term=1, conf_state=ConfState(voters=(1, 2, 3))),
        entries=(entry,),
        hard_state=HardState(term=1, commit=2),
    )
    node = RaftMachine(CONFIG, restored, lambda _: 0)

    node.campaign()
    role_before = node.status().role
    process_ready(node)
    node.campaign()

    assert role_before is Role.FOLLOWER
    assert node.status().role is Role.CANDIDATE


def test_candidate_drops_proposals() -> None:
    candidate = machine_of(1, 2, 3)
    candidate.campaign()

    with pytest.raises(ProposalDroppedError, match="election is in progress"):
        candidate.propose(b"x")
