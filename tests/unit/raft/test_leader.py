"""Rules of a leader, as the Raft paper and thesis state them."""

from dataclasses import replace

import pytest

from clusterd.raft.conf_change import Change, ChangeKind, ConfChange
from clusterd.raft.entry import Entry
from clusterd.raft.machine import RaftMachine
from clusterd.raft.message import Message, MessageKind
from clusterd.raft.progress import ProgressState
from clusterd.raft.read_only import ReadState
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


def test_entries_of_former_terms_are_committed_only_along_with_a_new_one() -> None:
    """A majority has them, and still they could be lost (figure 8)."""
    leader = log_of(1, 2)
    become_leader(leader)

    respond(leader, MessageKind.APP_RESP, index=3)
    commit_of_old = leader.status().commit
    respond(leader, MessageKind.APP_RESP, index=4)

    assert commit_of_old == 1
    assert leader.status().commit == 4


def test_read_waits_until_a_majority_has_confirmed_the_leader() -> None:
    """Another leader may have committed more (thesis, section 6.4)."""
    leader = machine_of(1, 2, 3, 4, 5)
    become_leader(leader)
    for sender in (2, 3):
        respond(leader, MessageKind.APP_RESP, sender=sender, index=2)
    leader.read_index(b"r")
    process_ready(leader)

    respond(leader, HEARTBEAT_RESP, sender=2, context=b"r")
    states_after_one = process_ready(leader).read_states
    respond(leader, HEARTBEAT_RESP, sender=3, context=b"r")
    states_after_two = process_ready(leader).read_states

    assert states_after_one == ()
    assert states_after_two == (ReadState(index=2, context=b"r"),)


def test_read_waits_for_the_first_commit_of_the_term() -> None:
    """Until then the leader does not know what its predecessor committed."""
    leader = log_of(1, 1)
    become_leader(leader)
    leader.read_index(b"r")
    is_asked_early = MessageKind.HEARTBEAT in kinds(process_ready(leader))

    respond(leader, MessageKind.APP_RESP, index=4)

    assert not is_asked_early
    assert MessageKind.HEARTBEAT in kinds(process_ready(leader))


def test_heartbeat_commits_only_what_the_follower_is_known_to_have() -> None:
    """Its log may differ beyond."""
    leader = settled_leader(1, 2, 3)

    leader.tick()
    commits = {each.to: each.commit for each in process_ready(leader).messages}

    assert commits == {2: 2, 3: 0}


def test_learners_do_not_keep_a_leader_in_office() -> None:
    """They cannot elect another one either."""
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


def test_snapshot_is_not_thrown_after_a_silent_node() -> None:
    """It is large; the first sign of life brings it."""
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


def test_delivered_snapshot_is_followed_by_patience() -> None:
    """The follower answers by itself when it has it."""
    leader = settled_leader(1, 2, 3)
    leader.compact(2, b"", keep_tail=0)
    leader.step(Message(kind=HEARTBEAT_RESP, sender=3, term=1))
    process_ready(leader)

    leader.report_snapshot(3, ok=True)
    progress = leader.status().progress[3]

    assert progress.state is ProgressState.PROBE
    assert progress.next == 3
    assert progress.is_paused


def test_an_old_snapshot_is_not_enough() -> None:
    """What comes after it is gone from the log: the follower waits for a newer one."""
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
    """If all of a full window was lost, nothing else would ever be sent."""
    leader = machine_of(1, 2, config=replace(CONFIG, max_inflight=1))
    become_leader(leader)
    respond(leader, MessageKind.APP_RESP, index=2)
    leader.propose(b"lost")
    leader.propose(b"waits")
    process_ready(leader)

    respond(leader, HEARTBEAT_RESP)
    sent = process_ready(leader).messages

    assert [(each.kind, each.entries) for each in sent] == [(MessageKind.APP, ())]


def test_handing_over_waits_for_the_last_entry() -> None:
    """A successor without it could not be elected."""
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
def test_handing_over_to_nobody_new_changes_nothing(to: int) -> None:
    """Proposals are still taken."""
    leader = settled_leader(1, 2, 3)

    leader.transfer(to)

    leader.propose(b"x")


def test_an_heir_was_heard_lately() -> None:
    """Nothing is proposed while the lead is handed to one that is gone."""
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


def test_successor_that_is_removed_is_forgotten() -> None:
    """Or the leader would wait for it."""
    leader = settled_leader(1, 2, 3)
    remove = Change(kind=ChangeKind.REMOVE_NODE, node=3)
    leader.propose_change(ConfChange(changes=(remove,)))
    leader.transfer(3)
    process_ready(leader)

    respond(leader, MessageKind.APP_RESP, index=3)
    process_ready(leader)

    assert leader.status().transfer_to == 0


def test_removed_leader_that_stays_takes_no_proposals() -> None:
    """Its successor will."""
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


def test_smaller_electorate_may_commit_at_once() -> None:
    """What two of four had not, two of three have."""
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
    """One message may carry several."""
    leader = settled_leader(1, 2, 3)
    entries = (Entry(data=b"a"), Entry(data=b"b"))

    leader.step(Message(kind=MessageKind.PROP, sender=2, entries=entries))

    taken = leader.ready().entries
    assert [(each.index, each.data) for each in taken] == [(3, b"a"), (4, b"b")]
