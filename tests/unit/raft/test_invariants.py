"""The invariant checker detects a violation of each Raft safety property."""

import pytest

from clusterd.raft.entry import ConfState, Entry, HardState, Snapshot
from clusterd.raft.machine import RaftConfig, RaftMachine, Restored
from tests.properties.raft_invariants import Invariants, RaftInvariantError


def node(node_id: int, *entries: Entry, term: int = 1, commit: int = 1) -> RaftMachine:
    """Return a node that was restored with these entries."""
    config = RaftConfig(id=node_id, election_ticks=10, heartbeat_ticks=1)
    alone = Snapshot(index=1, term=1, conf_state=ConfState(voters=(node_id,)))
    hard_state = HardState(term=term, commit=commit)
    restored = Restored(snapshot=alone, entries=entries, hard_state=hard_state)
    return RaftMachine(config, restored, lambda _: 0)


def entry(term: int, index: int, data: bytes = b"") -> Entry:
    """Return an ordinary entry."""
    return Entry(term=term, index=index, data=data)


def elect(machine: RaftMachine) -> RaftMachine:
    """Let a lone voter become leader, without committing anything new."""
    machine.campaign()
    for _ in range(2):
        machine.advance(machine.ready())
    return machine


def test_two_leaders_in_one_term_are_detected() -> None:
    watch = Invariants()
    watch.observe([elect(node(1))])

    with pytest.raises(RaftInvariantError, match="election safety: 1 and 2"):
        watch.observe([elect(node(2))])


def test_logs_with_different_prefixes_are_detected() -> None:
    one = node(1, entry(1, 2), entry(2, 3), entry(3, 4))
    other = node(2, entry(1, 2), entry(1, 3), entry(3, 4))

    with pytest.raises(RaftInvariantError, match="log matching"):
        Invariants().observe([one, other])


def test_different_commits_at_one_index_are_detected() -> None:
    one = node(1, entry(1, 2), term=3, commit=2)
    other = node(2, entry(3, 2), term=3, commit=2)

    with pytest.raises(RaftInvariantError, match="state machine safety"):
        Invariants().observe([one, other])


def test_new_leader_missing_a_commit_is_detected() -> None:
    watch = Invariants()
    watch.observe([node(1, entry(1, 2, b"kept"), term=1, commit=2)])

    with pytest.raises(RaftInvariantError, match="leader completeness: 2"):
        watch.observe([elect(node(2, term=4))])


def test_commit_missing_on_an_existing_leader_is_detected() -> None:
    leader = elect(node(2, term=4))
    late = node(1, entry(1, 2, b"kept"), term=1, commit=2)

    with pytest.raises(RaftInvariantError, match="leader completeness: 2"):
        Invariants().observe([leader, late])


def test_correct_group_passes_across_a_restart() -> None:
    watch = Invariants()
    log = (entry(1, 2, b"a"), entry(1, 3, b"b"))

    watch.observe([node(1, *log, commit=3), node(2, *log, commit=2)])
    watch.restarted(1)
    watch.observe([node(1, *log, commit=2), node(2, *log, commit=3)])
