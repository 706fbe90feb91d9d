"""Raft leader: commit rule, reads, snapshots and leadership transfer."""

from dataclasses import replace

import pytest

from clusterd.raft.conf_change import Change, ChangeKind, ConfChange
from clusterd.raft.entry import Entry
from clusterd.raft.machine import RaftMachine
from clusterd.raft.message import Message, MessageKind
from clusterd.raft.progress import ProgressState
from clusterd.raft.replica import ProposalDroppedError, Role
from tests.unit.raft.machines import (
    CONFIG,
    ELECTION_TICKS,
    become_leader,
    kinds,
    log_of,
    machine_of,
    process_ready,
    respond,
)

HEARTBEAT_RESP = MessageKind.HEARTBEAT_RESP


def settled_leader(*voters: int) -> RaftMachine:
    """Return a leader that has committed an entry of its term, index 2."""
    leader = machine_of(*voters)
    become_leader(leader)
    respond(leader, MessageKind.APP_RESP, index=2)
    process_ready(leader)
    return leader


def test_earlier_term_entries_commit_only_with_a_current_one() -> None:
    """Raft paper, figure 8."""
    leader = log_of(1, 2)
    become_leader(leader)

    respond(leader, MessageKind.APP_RESP, index=3)
    commit_of_old = leader.status().commit
    respond(leader, MessageKind.APP_RESP, index=4)

    assert commit_of_old == 1
    assert leader.status().commit == 4


def test_heartbeat_commit_is_limited_to_match() -> None:
    leader = settled_leader(1, 2, 3)

    leader.tick()
    commits = {each.to: each.commit for each in process_ready(leader).messages}

    assert commits == {2: 2, 3: 0}


def test_silent_learners_do_not_depose_the_leader() -> None:
    leader = machine_of(1)
    become_leader(leader)
    for node in (2, 3):
        kind = ChangeKind.ADD_LEARNER
        change = Change(kind=kind, node=node)
        leader.propose_change(ConfChange(changes=(change,)))
        process_ready(leader)

    for _ in range(2 * ELECTION_TICKS):
        leader.tick()

    assert leader.status().role is Role.LEADER


def test_snapshot_is_not_sent_to_an_inactive_follower() -> None:
    leader = settled_leader(1, 2, 3)
    respond(leader, MessageKind.APP_RESP, sender=3, index=2)
    leader.propose(b"x")
    process_ready(leader)
    respond(leader, MessageKind.APP_RESP, index=3)
    process_ready(leader)
    leader.compact(3, b"", keep_tail=0)
    for _ in range(ELECTION_TICKS):
        leader.tick()  # The quorum is checked: from now on 3 counts as silent.
    leader.report_unreachable(3)

    leader.propose(b"y")
    kinds_while_silent = kinds(process_ready(leader))
    respond(leader, HEARTBEAT_RESP, sender=3)

    assert MessageKind.SNAP not in kinds_while_silent
    assert MessageKind.SNAP in kinds(process_ready(leader))


def test_follower_is_paused_in_probe_after_a_delivered_snapshot() -> None:
    leader = settled_leader(1, 2, 3)
    leader.compact(2, b"", keep_tail=0)
    leader.step(Message(kind=HEARTBEAT_RESP, sender=3, term=1))
    process_ready(leader)

    leader.report_snapshot(3, ok=True)
    progress = leader.status().progress[3]

    assert progress.state is ProgressState.PROBE
    assert progress.next == 3
    assert progress.is_paused


def test_ack_before_the_first_index_does_not_end_snapshot_state() -> None:
    leader = settled_leader(1, 2, 3)
    leader.propose(b"x")
    process_ready(leader)
    respond(leader, MessageKind.APP_RESP, index=3)
    process_ready(leader)
    leader.compact(3, b"", keep_tail=0)
    leader.step(Message(kind=HEARTBEAT_RESP, sender=3, term=1))
    process_ready(leader)

    respond(leader, MessageKind.APP_RESP, sender=3, index=2)
    with_old_one = leader.status().progress[3].state
    leader.report_unreachable(3)
    respond(leader, MessageKind.APP_RESP, sender=3, index=3)

    assert with_old_one is ProgressState.SNAPSHOT
    assert leader.status().progress[3].state is ProgressState.REPLICATE


def test_throttled_follower_still_gets_empty_appends() -> None:
    leader = machine_of(1, 2, config=replace(CONFIG, max_inflight=1))
    become_leader(leader)
    respond(leader, MessageKind.APP_RESP, index=2)
    leader.propose(b"lost")
    leader.propose(b"waits")
    process_ready(leader)

    respond(leader, HEARTBEAT_RESP)
    sent = process_ready(leader).messages

    assert [(each.kind, each.entries) for each in sent] == [(MessageKind.APP, ())]


def test_transfer_waits_until_the_target_is_up_to_date() -> None:
    leader = settled_leader(1, 2, 3)
    leader.propose(b"x")
    process_ready(leader)

    leader.transfer(2)
    kinds_before = kinds(process_ready(leader))
    respond(leader, MessageKind.APP_RESP, index=3)

    assert MessageKind.TIMEOUT_NOW not in kinds_before
    assert MessageKind.TIMEOUT_NOW in kinds(process_ready(leader))


@pytest.mark.parametrize(
    "to", [pytest.param(1, id="itself"), pytest.param(9, id="stranger")]
)
def test_transfer_to_self_or_non_member_is_ignored(to: int) -> None:
    leader = settled_leader(1, 2, 3)

    leader.transfer(to)

    leader.propose(b"x")


def test_transferee_must_be_recently_active() -> None:
    leader = settled_leader(1, 2, 3)
    heirs = [leader.status().best_transferee({2, 3})]

    for _ in range(ELECTION_TICKS):
        leader.tick()  # At the end the quorum is checked.
    heirs.append(leader.status().best_transferee({2, 3}))
    respond(leader, HEARTBEAT_RESP, sender=3)
    for _ in range(ELECTION_TICKS):
        leader.tick()
    heirs.append(leader.status().best_transferee({2, 3}))

    assert heirs == [2, 2, 3]
    assert leader.status().best_transferee({2}) is None


def test_removing_the_transferee_aborts_the_transfer() -> None:
    leader = settled_leader(1, 2, 3)
    remove = Change(kind=ChangeKind.REMOVE_NODE, node=3)
    leader.propose_change(ConfChange(changes=(remove,)))
    leader.transfer(3)
    process_ready(leader)

    respond(leader, MessageKind.APP_RESP, index=3)
    process_ready(leader)

    assert leader.status().transfer_to == 0


def test_removed_leader_drops_proposals() -> None:
    config = replace(CONFIG, step_down_on_removal=False)
    leader = machine_of(1, 2, 3, config=config)
    become_leader(leader)
    respond(leader, MessageKind.APP_RESP, index=2)
    remove = Change(kind=ChangeKind.REMOVE_NODE, node=1)
    leader.propose_change(ConfChange(changes=(remove,)))
    process_ready(leader)
    for sender in (2, 3):
        leader.step(Message(kind=MessageKind.APP_RESP, sender=sender, term=1, index=3))
    process_ready(leader)

    with pytest.raises(ProposalDroppedError, match="removed"):
        leader.propose(b"x")
    assert leader.status().role is Role.LEADER


def test_smaller_quorum_commits_at_once() -> None:
    leader = settled_leader(1, 2, 3)
    assert leader.status().commit == 2
    leader.propose(b"x")
    process_ready(leader)
    only_us = leader.status().commit

    for node in (2, 3):
        change = ConfChange(changes=(Change(kind=ChangeKind.REMOVE_NODE, node=node),))
        leader.apply_change(Entry(index=2, term=1, data=change.to_bytes()))

    assert only_us == 2
    assert leader.status().commit == 3


def test_forwarded_proposals_keep_their_order() -> None:
    leader = settled_leader(1, 2, 3)
    entries = (Entry(data=b"a"), Entry(data=b"b"))

    leader.step(Message(kind=MessageKind.PROP, sender=2, entries=entries))

    taken = leader.ready().entries
    assert [(each.index, each.data) for each in taken] == [(3, b"a"), (4, b"b")]
