"""Check Raft's safety properties (paper, figure 3) across the nodes of a group.

Tests call `Invariants.observe` after each step. The checker remembers earlier
observations, so it also finds violations across time and restarts.
"""

from collections.abc import Iterable
from dataclasses import dataclass

from clusterd.raft.entry import Entry
from clusterd.raft.machine import RaftMachine
from clusterd.raft.replica import Role
from clusterd.raft.status import Status


class RaftInvariantError(AssertionError):
    """A Raft safety property was violated."""


@dataclass(frozen=True, slots=True, kw_only=True)
class _Commit:
    """A committed entry and the term in which it was first seen as committed."""

    entry: Entry
    term: int


class Invariants:
    """Checks one Raft group; it must observe the group from the start."""

    def __init__(self) -> None:
        self._leaders: dict[int, int] = {}  # term -> node
        self._known: dict[tuple[int, int], tuple[Entry, int]] = {}
        """(term, index) -> the entry and the term of the one before it."""
        self._commits: dict[int, _Commit] = {}  # index -> entry
        self._checked_leaders: dict[int, int] = {}  # node -> term
        self._checked_commits: dict[int, int] = {}  # node -> index

    def observe(self, machines: Iterable[RaftMachine]) -> None:
        """Check all running machines; raises RaftInvariantError."""
        views = [(machine, machine.status()) for machine in machines]
        for machine, status in views:
            self._one_leader_per_term(status)
            self._logs_match(machine, status)
        for machine, status in views:
            for commit in self._same_commits(machine, status):
                self._leaders_have(commit, views)
        for machine, status in views:
            self._new_leader_has_all(machine, status)

    def restarted(self, node: int) -> None:
        """Check a node from scratch, because it lost its volatile state."""
        self._checked_leaders.pop(node, None)
        self._checked_commits.pop(node, None)

    def _one_leader_per_term(self, status: Status) -> None:
        if status.role is not Role.LEADER:
            return
        other = self._leaders.setdefault(status.term, status.id)
        if other != status.id:
            raise RaftInvariantError(
                f"election safety: {other} and {status.id} both lead term {status.term}"
            )

    def _logs_match(self, machine: RaftMachine, status: Status) -> None:
        """Check log matching: an equal (term, index) implies equal prefixes.

        An entry always has the same predecessor, so the scan stops at a known entry.
        """
        for index in range(status.last_index, status.first_index, -1):
            before, entry = machine.entries(index - 1, index)
            name, fact = (entry.term, entry.index), (entry, before.term)
            known = self._known.setdefault(name, fact)
            if known != fact:
                raise RaftInvariantError(
                    f"log matching: {status.id} has {entry} after term {before.term},"
                    f" another has {known[0]} after term {known[1]}"
                )
            if known is not fact:
                return

    def _same_commits(self, machine: RaftMachine, status: Status) -> Iterable[_Commit]:
        """Check newly committed entries; yield those not seen on any node before."""
        first = self._checked_commits.get(status.id, 0) + 1
        self._checked_commits[status.id] = status.commit
        for entry in machine.entries(first, status.commit):
            commit = self._commits.get(entry.index)
            if commit is None:
                commit = _Commit(entry=entry, term=status.term)
                self._commits[entry.index] = commit
                yield commit
            elif commit.entry != entry:
                raise RaftInvariantError(
                    f"state machine safety: {status.id} committed {entry}, another"
                    f" {commit.entry}"
                )

    def _leaders_have(
        self, commit: _Commit, views: Iterable[tuple[RaftMachine, Status]]
    ) -> None:
        for machine, status in views:
            if status.role is Role.LEADER and status.term > commit.term:
                _leader_has(commit, machine, status)

    def _new_leader_has_all(self, machine: RaftMachine, status: Status) -> None:
        is_checked = self._checked_leaders.get(status.id) == status.term
        if status.role is not Role.LEADER or is_checked:
            return
        self._checked_leaders[status.id] = status.term
        for commit in self._commits.values():
            if commit.term < status.term:
                _leader_has(commit, machine, status)


def _leader_has(commit: _Commit, machine: RaftMachine, status: Status) -> None:
    index = commit.entry.index
    if index >= status.first_index and machine.entries(index, index) != (commit.entry,):
        raise RaftInvariantError(
            f"leader completeness: {status.id} leads term {status.term} without"
            f" {commit.entry}, committed in term {commit.term}"
        )
