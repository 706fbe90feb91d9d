"""Restoring a Raft node from its saved state."""

import pytest

from clusterd.raft.conf_change import Change, ChangeKind, ConfChange
from clusterd.raft.entry import ConfState, Entry, EntryKind, HardState, Snapshot
from clusterd.raft.machine import RaftConfig, RaftMachine
from clusterd.raft.restore import CorruptLogError, Restored, restore_log

MEMBERS = ConfState(voters=(1, 2, 3))
BORN = Snapshot(index=1, term=1, conf_state=MEMBERS)
CONFIG = RaftConfig(id=1, election_ticks=10, heartbeat_ticks=1)


def entry(index: int) -> Entry:
    """Return an ordinary entry."""
    return Entry(term=1, index=index)


def change_entry(index: int, *changes: Change) -> Entry:
    """Return an entry with a voter change."""
    data = ConfChange(changes=changes).to_bytes()
    return Entry(term=1, index=index, kind=EntryKind.CONF_CHANGE_V2, data=data)


@pytest.mark.parametrize(
    ("restored", "why"),
    [
        pytest.param(
            Restored(snapshot=BORN, entries=(entry(3),)),
            "has entry 3 where entry 2 was expected",
            id="gap",
        ),
        pytest.param(
            Restored(snapshot=BORN, hard_state=HardState(term=1, commit=5)),
            "ends at 1, but 5 was committed",
            id="end is missing",
        ),
        pytest.param(
            Restored(snapshot=BORN, entries=(entry(2),), applied=2),
            "applied index 2 is beyond commit index 1",
            id="application ahead",
        ),
        pytest.param(
            Restored(snapshot=Snapshot(conf_state=MEMBERS)),
            "at index 1 or later",
            id="members without a place",
        ),
    ],
)
def test_inconsistent_saved_log_is_refused(restored: Restored, why: str) -> None:
    with pytest.raises(CorruptLogError, match=why):
        restore_log(restored)


def test_applied_conf_changes_are_restored_but_not_redelivered() -> None:
    add = change_entry(2, Change(kind=ChangeKind.ADD_NODE, node=4))
    refused = change_entry(3)  # Leaves a joint configuration, but there is none.
    restored = Restored(
        snapshot=BORN,
        entries=(add, refused, entry(4)),
        hard_state=HardState(term=1, commit=4),
        applied=3,
    )

    machine = RaftMachine(CONFIG, restored, lambda _: 0)

    assert machine.status().conf_state == ConfState(voters=(1, 2, 3, 4))
    assert machine.ready().committed_entries == (entry(4),)


def test_saved_commit_may_lag_behind_the_snapshot() -> None:
    log = restore_log(Restored(snapshot=BORN, hard_state=HardState(term=1)))

    assert log.committed == 1


def test_restored_machine_has_no_ready() -> None:
    restored = Restored(snapshot=BORN, hard_state=HardState(term=3, vote=2, commit=1))

    machine = RaftMachine(CONFIG, restored, lambda _: 0)

    assert not machine.has_ready()
    assert machine.status().term == 3
    assert machine.status().vote == 2
