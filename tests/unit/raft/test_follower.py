"""Raft follower: appends, stale terms and snapshots."""

import pytest

from clusterd.raft.entry import ConfState, Entry, Snapshot
from clusterd.raft.message import Message, MessageKind
from clusterd.raft.replica import Role
from tests.unit.raft.machines import log_of, machine_of, process_ready


def append(  # The fields of the message.
    prev: tuple[int, int],
    *entries: Entry,
    term: int = 3,
    commit: int = 0,
    sender: int = 2,
    kind: MessageKind = MessageKind.APP,
) -> Message:
    """Return what the leader, node 2, says."""
    return Message(
        kind=kind,
        sender=sender,
        to=1,
        term=term,
        log_term=prev[0],
        index=prev[1],
        entries=entries,
        commit=commit,
    )


def test_commit_is_limited_to_entries_matched_by_the_message() -> None:
    follower = log_of(2, 2, 2)

    follower.step(append((2, 2), commit=4))

    assert follower.status().commit == 2


def test_rejection_carries_a_hint() -> None:
    follower = log_of(1, 2, 2)

    follower.step(append((3, 9)))
    refusal = process_ready(follower).messages[0]

    assert refusal.reject
    assert (refusal.index, refusal.reject_hint, refusal.log_term) == (9, 4, 2)


def test_append_below_commit_is_acknowledged_with_commit_index() -> None:
    follower = log_of(1, 1, commit=3)

    follower.step(append((1, 1), Entry(term=1, index=2)))
    answer = process_ready(follower).messages[0]

    assert (answer.kind, answer.index, answer.reject) == (
        MessageKind.APP_RESP,
        3,
        False,
    )


@pytest.mark.parametrize("kind", [MessageKind.APP, MessageKind.HEARTBEAT])
def test_stale_leader_is_told_the_current_term(kind: MessageKind) -> None:
    follower = log_of(5)

    follower.step(append((1, 1), term=3, kind=kind))
    answers = process_ready(follower).messages

    assert [(each.kind, each.to, each.term) for each in answers] == [
        (MessageKind.APP_RESP, 2, 5)
    ]


def test_stale_pre_vote_is_rejected_explicitly() -> None:
    follower = log_of(5)

    follower.step(Message(kind=MessageKind.PRE_VOTE, sender=2, term=4, index=9))
    answers = process_ready(follower).messages

    assert [(each.kind, each.term, each.reject) for each in answers] == [
        (MessageKind.PRE_VOTE_RESP, 5, True)
    ]


def test_snapshot_without_this_node_is_ignored() -> None:
    follower = log_of(1)
    others = ConfState(voters=(7, 8))
    snapshot = Snapshot(index=9, term=2, conf_state=others)

    follower.step(Message(kind=MessageKind.SNAP, sender=2, term=2, snapshot=snapshot))

    assert follower.status().conf_state == ConfState(voters=(1, 2, 3))
    assert process_ready(follower).messages[0].index == 1


def test_snapshot_matching_the_log_only_advances_commit() -> None:
    follower = log_of(1, 1, 1)
    members = ConfState(voters=(1, 2, 3))
    snapshot = Snapshot(index=3, term=1, conf_state=members)

    follower.step(Message(kind=MessageKind.SNAP, sender=2, term=1, snapshot=snapshot))

    assert follower.status().commit == 3
    assert follower.status().last_index == 4


def test_empty_snapshot_message_is_harmless() -> None:
    follower = machine_of(1, 2, 3)

    follower.step(Message(kind=MessageKind.SNAP, sender=2, term=1))

    assert process_ready(follower).messages[0].index == 1


def test_candidate_follows_the_leader_of_its_term() -> None:
    candidate = machine_of(1, 2, 3)
    candidate.campaign()
    process_ready(candidate)

    candidate.step(append((1, 1), term=candidate.status().term))

    assert candidate.status().role is Role.FOLLOWER
    assert candidate.status().leader == 2
