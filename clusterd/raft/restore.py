"""Rebuild a Raft node from its saved hard state, snapshot and entries."""

from collections.abc import Callable
from dataclasses import dataclass, field

from clusterd.raft.conf_change import ConfChange, MalformedConfChangeError
from clusterd.raft.entry import Entry, EntryKind, HardState, Snapshot
from clusterd.raft.log import Log
from clusterd.raft.reconfiguration import InvalidConfChangeError
from clusterd.raft.replica import RaftConfig, Replica
from clusterd.raft.snapshot import ConfHistory


class CorruptLogError(Exception):
    """The saved log is inconsistent; continuing could lose committed entries."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Restored:
    """The saved state of a node; `entries` follow `snapshot` without a gap.

    The initial members all start from the same snapshot, at index 1 and term 1, that
    lists them. A node that joins later starts empty. Entries up to `applied` are not
    delivered again (0: all after the snapshot are), but their configuration changes are
    reapplied.
    """

    hard_state: HardState = field(default_factory=HardState)
    snapshot: Snapshot | None = None
    entries: tuple[Entry, ...] = ()
    applied: int = 0


def restore_log(restored: Restored) -> Log:
    """Build the log; raises CorruptLogError if entries are missing."""
    snapshot = restored.snapshot or Snapshot()
    if snapshot.conf_state.voters and not snapshot.index:
        # Otherwise a joining node would receive only entries and never learn the
        # initial configuration.
        raise CorruptLogError(
            "a snapshot that names voters must be at index 1 or later"
        )
    for index, entry in enumerate(restored.entries, start=snapshot.index + 1):
        if entry.index != index:
            raise CorruptLogError(
                f"saved log has entry {entry.index} where entry {index} was expected"
            )
    log = Log(snapshot, restored.entries)
    commit = restored.hard_state.commit
    if commit > log.last_index:
        raise CorruptLogError(
            f"saved log ends at {log.last_index}, but {commit} was committed:"
            " restore the disk, or remove this node and let it join again"
        )
    log.commit_to(commit)
    if restored.applied > log.committed:
        raise CorruptLogError(
            f"applied index {restored.applied} is beyond commit index {log.committed}"
        )
    log.applied_to(max(restored.applied, snapshot.index))
    return log


def restore_replica(
    config: RaftConfig, restored: Restored, rng: Callable[[int], int]
) -> tuple[Replica, ConfHistory]:
    """Build a follower with the configuration of its last applied entry.

    Raises CorruptLogError.
    """
    log = restore_log(restored)
    replica = Replica(config, restored.hard_state, log, rng)
    history = ConfHistory(log.snapshot.index, log.snapshot.conf_state)
    for entry in log.between(log.first_index, log.applied + 1):
        if entry.kind is not EntryKind.NORMAL:
            _reapply_change(replica, history, entry)
    return replica, history


def _reapply_change(replica: Replica, history: ConfHistory, entry: Entry) -> None:
    try:
        change = ConfChange.from_bytes(entry.data)
        replica.peers.change(change, replica.log.last_index)
    except (InvalidConfChangeError, MalformedConfChangeError):
        return  # It had no effect the first time either.
    history.add(entry.index, replica.peers.conf_state)
