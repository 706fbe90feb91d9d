"""The `RaftMachine` interface; group behavior is in `tests/golden/raft`."""

from collections.abc import Callable
from dataclasses import replace

import pytest

from clusterd.raft.conf_change import Change, ChangeKind, ConfChange
from clusterd.raft.entry import ConfState, Entry, EntryKind, HardState, Snapshot
from clusterd.raft.machine import DropReason, RaftConfig
from clusterd.raft.message import TRANSFER_CONTEXT, Message, MessageKind
from clusterd.raft.ready import Ready, SoftState
from clusterd.raft.reconfiguration import InvalidConfChangeError
from clusterd.raft.replica import ProposalDroppedError, Role
from tests.unit.raft.machines import (
    CONFIG,
    ELECTION_TICKS,
    become_leader,
    kinds,
    machine_of,
    process_ready,
    respond,
)


def test_single_voter_leads_and_commits_after_its_writes() -> None:
    machine = machine_of(1)
    machine.campaign()

    vote = machine.ready()
    role_before_save = machine.status().role
    machine.advance(vote)
    process_ready(machine)
    machine.propose(b"x")

    assert vote.hard_state == HardState(term=1, vote=1, commit=1)
    assert vote.must_sync
    assert role_before_save is Role.CANDIDATE
    assert process_ready(machine).committed_entries[-1].data == b"x"


@pytest.mark.parametrize(
    ("casts", "ticks"),
    [pytest.param(0, 10, id="shortest"), pytest.param(9, 19, id="longest")],
)
def test_follower_campaigns_at_its_random_timeout(casts: int, ticks: int) -> None:
    machine = machine_of(1, 2, 3, casts=casts)

    for _ in range(ticks - 1):
        machine.tick()
    before = machine.status().role
    machine.tick()

    assert before is Role.FOLLOWER
    assert machine.status().role is Role.CANDIDATE


def test_vote_response_is_in_the_ready_that_saves_the_vote() -> None:
    machine = machine_of(1, 2, 3)
    request = Message(
        kind=MessageKind.VOTE, sender=2, to=1, term=4, log_term=1, index=1
    )

    machine.step(request)
    ready = machine.ready()

    assert ready.hard_state == HardState(term=4, vote=2, commit=1)
    assert ready.must_sync
    assert kinds(ready) == [MessageKind.VOTE_RESP]


def test_one_vote_per_term() -> None:
    machine = machine_of(1, 2, 3)
    for candidate in (2, 3):
        request = Message(
            kind=MessageKind.VOTE, sender=candidate, to=1, term=4, log_term=1, index=1
        )
        machine.step(request)

    answers = machine.ready().messages

    assert [(each.to, each.reject) for each in answers] == [(2, False), (3, True)]


def test_leader_lease_blocks_votes_except_for_a_transfer() -> None:
    machine = machine_of(1, 2, 3)
    machine.step(Message(kind=MessageKind.HEARTBEAT, sender=2, to=1, term=4))
    process_ready(machine)
    vote = Message(kind=MessageKind.VOTE, sender=3, term=5, log_term=1, index=1)
    asked = Message(
        kind=MessageKind.VOTE,
        sender=3,
        term=5,
        log_term=1,
        index=1,
        context=TRANSFER_CONTEXT,
    )

    machine.step(vote)
    term_after_vote = machine.status().term
    machine.step(asked)

    assert term_after_vote == 4
    assert machine.status().vote == 3


def test_advance_requires_the_latest_ready() -> None:
    machine = machine_of(1)
    machine.campaign()
    machine.ready()

    with pytest.raises(AssertionError, match="latest ready"):
        machine.advance(Ready())
    with pytest.raises(AssertionError, match="ready before advance"):
        machine.ready()


def test_work_during_a_write_is_in_the_next_ready() -> None:
    machine = machine_of(1, 2, 3)
    become_leader(machine)
    machine.propose(b"one")

    saving = machine.ready()
    machine.propose(b"two")
    machine.advance(saving)
    following = machine.ready()

    assert [entry.data for entry in saving.entries] == [b"one"]
    assert [entry.data for entry in following.entries] == [b"two"]


def test_leaders_own_entry_counts_only_after_its_write() -> None:
    machine = machine_of(1, 2, 3)
    become_leader(machine)
    machine.propose(b"one")
    saving = machine.ready()

    respond(machine, MessageKind.APP_RESP, index=3)
    commit_while_saving = machine.status().commit
    machine.advance(saving)

    assert commit_while_saving == 2
    assert machine.status().commit == 3


def test_proposal_without_a_leader_is_dropped() -> None:
    machine = machine_of(1, 2, 3)

    with pytest.raises(ProposalDroppedError, match="no Raft leader"):
        machine.propose(b"x")


def test_follower_forwards_proposals() -> None:
    machine = machine_of(1, 2, 3)
    machine.step(Message(kind=MessageKind.HEARTBEAT, sender=2, to=1, term=4))
    process_ready(machine)

    machine.propose(b"x")
    forwarded = machine.ready().messages

    assert [(each.kind, each.sender, each.to) for each in forwarded] == [
        (MessageKind.PROP, 1, 2),
    ]


def test_leader_limits_uncommitted_bytes() -> None:
    machine = machine_of(1, 2, 3, config=replace(CONFIG, max_uncommitted_bytes=10))
    become_leader(machine)
    machine.propose(b"x" * 20)

    with pytest.raises(ProposalDroppedError, match="uncommitted"):
        machine.propose(b"y")
    machine.propose(b"")

    process_ready(machine)
    respond(machine, MessageKind.APP_RESP, index=4)
    process_ready(machine)
    machine.propose(b"y")


def test_second_pending_conf_change_becomes_a_no_op() -> None:
    machine = machine_of(1, 2, 3)
    become_leader(machine)
    respond(machine, MessageKind.APP_RESP, index=2)
    process_ready(machine)
    for node in (4, 5):
        add = Change(kind=ChangeKind.ADD_NODE, node=node)
        machine.propose_change(ConfChange(changes=(add,)))

    entries = machine.ready().entries

    assert [entry.kind for entry in entries] == [
        EntryKind.CONF_CHANGE_V2,
        EntryKind.NORMAL,
    ]
    assert entries[1].data == b""


def test_malformed_conf_change_becomes_a_no_op() -> None:
    machine = machine_of(1)
    become_leader(machine)
    strange = Entry(kind=EntryKind.CONF_CHANGE_V2, data=b"\xff\xff\xff\xff")

    machine.step(Message(kind=MessageKind.PROP, sender=2, to=1, entries=(strange,)))

    assert machine.ready().entries[0].kind is EntryKind.NORMAL


def test_invalid_conf_change_keeps_the_configuration() -> None:
    machine = machine_of(1)
    remove = ConfChange(changes=(Change(kind=ChangeKind.REMOVE_NODE, node=1),))

    with pytest.raises(InvalidConfChangeError):
        machine.apply_change(Entry(index=2, term=1, data=remove.to_bytes()))

    assert machine.status().conf_state.voters == (1,)


@pytest.mark.parametrize(
    ("message", "refusal"),
    [
        pytest.param(
            Message(kind=MessageKind.HUP, sender=2), DropReason.LOCAL_KIND, id="local"
        ),
        pytest.param(
            Message(kind=MessageKind.APP_RESP, sender=9, term=1),
            DropReason.UNKNOWN_PEER,
            id="stranger",
        ),
        pytest.param(
            Message(kind=MessageKind.PROP, sender=2, entries=(Entry(),)),
            DropReason.PROPOSAL_DROPPED,
            id="proposal for a leader",
        ),
    ],
)
def test_ignored_message_returns_a_drop_reason(
    message: Message, refusal: DropReason
) -> None:
    assert machine_of(1, 2, 3).step(message) is refusal


def test_transfer_is_aborted_after_an_election_timeout() -> None:
    machine = machine_of(1, 2, 3, config=replace(CONFIG, check_quorum=False))
    become_leader(machine)
    machine.transfer(2)

    with pytest.raises(ProposalDroppedError, match="transferred to 2"):
        machine.propose(b"x")
    for _ in range(ELECTION_TICKS):
        machine.tick()

    machine.propose(b"x")


def test_leader_steps_down_without_an_active_quorum() -> None:
    machine = machine_of(1, 2, 3)
    become_leader(machine)

    for _ in range(ELECTION_TICKS):
        machine.tick()

    assert machine.ready().soft_state == SoftState(leader=0, role=Role.FOLLOWER)


def test_snapshot_has_the_configuration_of_its_index() -> None:
    machine = machine_of(1)
    become_leader(machine)
    machine.propose(b"x")
    machine.propose_change(
        ConfChange(changes=(Change(kind=ChangeKind.ADD_LEARNER, node=2),))
    )
    process_ready(machine)

    old = machine.compact(3, b"", keep_tail=9)
    new = machine.compact(4, b"", keep_tail=9)

    assert old.conf_state == ConfState(voters=(1,))
    assert new.conf_state == ConfState(voters=(1,), learners=(2,))


def test_compaction_keeps_the_requested_tail() -> None:
    machine = machine_of(1)
    become_leader(machine)
    for _ in range(5):
        machine.propose(b"x")
    process_ready(machine)

    snapshot = machine.compact(7, b"state", keep_tail=2)

    assert snapshot == Snapshot(
        index=7, term=1, conf_state=ConfState(voters=(1,)), data=b"state"
    )
    assert [entry.index for entry in machine.entries(1, 99)] == [6, 7]


@pytest.mark.parametrize(
    "index", [pytest.param(0, id="old"), pytest.param(9, id="new")]
)
def test_snapshot_outside_the_applied_range_is_refused(index: int) -> None:
    with pytest.raises(ValueError, match="must be in"):
        machine_of(1).compact(index, b"", keep_tail=0)


def test_member_missing_from_the_snapshot_triggers_a_new_one() -> None:
    machine = machine_of(1)
    become_leader(machine)
    machine.compact(2, b"", keep_tail=0)
    machine.propose_change(
        ConfChange(changes=(Change(kind=ChangeKind.ADD_LEARNER, node=2),))
    )
    process_ready(machine)
    refusal = Message(
        kind=MessageKind.APP_RESP, sender=2, to=1, term=1, index=2, reject=True
    )

    machine.step(refusal)
    is_wanted = machine.ready().wants_snapshot

    assert is_wanted


def test_new_snapshot_is_sent_on_the_next_heartbeat_response() -> None:
    machine = machine_of(1)
    become_leader(machine)
    machine.compact(2, b"", keep_tail=0)
    machine.propose_change(
        ConfChange(changes=(Change(kind=ChangeKind.ADD_LEARNER, node=2),))
    )
    process_ready(machine)
    machine.step(
        Message(kind=MessageKind.APP_RESP, sender=2, to=1, term=1, index=2, reject=True)
    )
    process_ready(machine)

    snapshot = machine.compact(3, b"new", keep_tail=0)
    respond(machine, MessageKind.HEARTBEAT_RESP)

    sent = machine.ready().messages
    assert [(each.kind, each.snapshot) for each in sent] == [
        (MessageKind.SNAP, snapshot)
    ]


@pytest.mark.parametrize(
    ("make", "why"),
    [
        pytest.param(lambda: replace(CONFIG, id=0), "must be positive", id="nobody"),
        pytest.param(
            lambda: replace(CONFIG, heartbeat_ticks=0), "below 1", id="no heartbeat"
        ),
        pytest.param(
            lambda: replace(CONFIG, election_ticks=1), "not above", id="hasty"
        ),
        pytest.param(
            lambda: replace(CONFIG, max_inflight=0), "below 1", id="no window"
        ),
    ],
)
def test_invalid_config_is_refused(make: Callable[[], RaftConfig], why: str) -> None:
    with pytest.raises(ValueError, match=why):
        make()


def test_quiet_ticks_have_no_effect() -> None:
    follower, leader = machine_of(1, 2, casts=4), machine_of(1)
    become_leader(leader)

    for machine in (follower, leader):
        for _ in range(machine.quiet_ticks):
            machine.tick()
            assert not machine.has_ready()

    assert follower.quiet_ticks == 0
    follower.tick()
    assert follower.status().role is Role.CANDIDATE
