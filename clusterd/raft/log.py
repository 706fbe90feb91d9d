"""The in-memory Raft log with its stable, committed and applied positions.

Entries before `first_index` are compacted into a snapshot. Those from `unstable_from`
on are not known to be durable, and those from `unsubmitted_from` on have not been given
to the application to write:

    first_index <= unstable_from <= unsubmitted_from <= last_index + 1
    applied <= applying <= committed <= last_index
"""

from collections.abc import Sequence

from clusterd.raft.entry import Entry, EntryKind, Snapshot


def limit_size(entries: Sequence[Entry], max_bytes: int | None) -> tuple[Entry, ...]:
    """Return the longest prefix within `max_bytes`, but at least one entry."""
    if max_bytes is None or len(entries) == 1:
        return tuple(entries)
    size = 0
    for count, entry in enumerate(entries):
        size += entry.size_bytes
        if size > max_bytes and count > 0:
            return tuple(entries[:count])
    return tuple(entries)


class Log:
    """A snapshot and the entries that follow it."""

    def __init__(self, snapshot: Snapshot, entries: Sequence[Entry]) -> None:
        self._base = (snapshot.index, snapshot.term)
        self._entries = list(entries)
        assert not entries or entries[0].index == snapshot.index + 1, "a gap in the log"
        self.snapshot = snapshot
        self.unstable_snapshot: Snapshot | None = None
        """A snapshot from the leader that is not yet known to be saved."""
        self.is_snapshot_in_progress = False
        self.committed = snapshot.index
        self.applying = snapshot.index
        self.applied = snapshot.index
        self.unstable_from = self.unsubmitted_from = self.last_index + 1
        self.applying_bytes = 0
        """The size of the entries that the application is applying."""

    @property
    def first_index(self) -> int:
        """The first index not compacted; `last_index + 1` if there are no entries."""
        return self._base[0] + 1

    @property
    def last_index(self) -> int:
        """The index of the last entry, or of the snapshot if there are none."""
        return self._base[0] + len(self._entries)

    @property
    def last_term(self) -> int:
        """The term of `last_index`."""
        return self._entries[-1].term if self._entries else self._base[1]

    def term_at(self, index: int) -> int | None:
        """Return the term at `index`; None if it is compacted or beyond the log."""
        if index == self._base[0]:
            return self._base[1]
        if self.first_index <= index <= self.last_index:
            return self._entries[index - self.first_index].term
        return None

    def match_term(self, term: int, index: int) -> bool:
        """Return whether the entry at `index` has this term."""
        return self.term_at(index) == term

    def is_up_to_date(self, term: int, index: int) -> bool:
        """Return whether a log ending there is at least as current (paper, 5.4.1)."""
        return (term, index) >= (self.last_term, self.last_index)

    def between(self, first: int, end: int) -> Sequence[Entry]:
        """Return the entries in [first, end), which must be in the log."""
        assert self.first_index <= first <= end <= self.last_index + 1, (first, end)
        base = self.first_index
        return self._entries[first - base : end - base]

    def entries_from(self, first: int, max_bytes: int | None) -> tuple[Entry, ...]:
        """Return the entries from `first` on within `max_bytes`, at least one."""
        if first > self.last_index:
            return ()
        return limit_size(self.between(first, self.last_index + 1), max_bytes)

    def append(self, entries: Sequence[Entry]) -> None:
        """Append entries, truncating the log at the first one's index."""
        if not entries:
            return
        first = entries[0].index
        assert self.committed < first <= self.last_index + 1, (
            "cannot overwrite committed"
        )
        del self._entries[first - self.first_index :]
        self._entries.extend(entries)
        self.unstable_from = min(self.unstable_from, first)
        self.unsubmitted_from = min(self.unsubmitted_from, first)

    def maybe_append(self, prev: tuple[int, int], entries: Sequence[Entry]) -> bool:
        """Append the leader's entries if the log contains `prev` (term, index).

        Matching entries are kept, so a stale message cannot truncate the log.
        """
        if not self.match_term(*prev):
            return False
        for position, entry in enumerate(entries):
            if not self.match_term(entry.term, entry.index):
                self.append(entries[position:])
                break
        return True

    def find_conflict_by_term(self, index: int, term: int) -> tuple[int, int]:
        """Return the last (index, term) up to `index` whose term is at most `term`.

        Beyond it, this log cannot match one that has `term` at `index`. The returned
        term is 0 if it is unknown.
        """
        while index > 0:
            ours = self.term_at(index)
            if ours is None:
                return index, 0
            if ours <= term:
                return index, ours
            index -= 1
        return 0, 0

    def commit_to(self, index: int) -> None:
        """Advance the commit index; it never decreases."""
        if index > self.committed:
            assert index <= self.last_index, "a committed entry is missing: log lost"
            self.committed = index

    def has_unapplied_change(self) -> bool:
        """Return whether a configuration change is committed but not yet applied."""
        first = max(self.applied + 1, self.first_index)
        if first > self.committed:
            return False
        entries = self.between(first, self.committed + 1)
        return any(entry.kind is not EntryKind.NORMAL for entry in entries)

    def next_unstable_entries(self) -> tuple[Entry, ...]:
        """Return the entries not yet given to the application to write."""
        return tuple(self.between(self.unsubmitted_from, self.last_index + 1))

    def next_committed_entries(
        self, max_bytes: int | None, *, may_be_unsaved: bool
    ) -> tuple[Entry, ...]:
        """Return the committed entries not yet given to the application.

        `max_bytes` includes the entries still being applied; if there are none, at
        least one is returned. A pending snapshot must be applied first.
        `may_be_unsaved` is set if the application writes entries before it applies
        them.
        """
        last = self.committed
        if not may_be_unsaved:
            last = min(last, self.unstable_from - 1)
        if self.unstable_snapshot is not None or self.applying >= last:
            return ()
        entries = self.between(self.applying + 1, last + 1)
        if max_bytes is None:
            return tuple(entries)
        budget = max_bytes - self.applying_bytes
        if self.applying_bytes and entries[0].size_bytes > budget:
            return ()
        return limit_size(entries, budget)

    def accept_unstable(self) -> None:
        """Mark the unstable entries and snapshot as being written."""
        self.unsubmitted_from = self.last_index + 1
        self.is_snapshot_in_progress = self.unstable_snapshot is not None

    def accept_applying(self, entries: Sequence[Entry]) -> None:
        """Mark these entries as being applied."""
        if entries:
            self.applying = entries[-1].index
            self.applying_bytes += sum(entry.size_bytes for entry in entries)

    def stable_to(self, term: int, index: int) -> None:
        """Mark entries up to `index` as durable, unless they were overwritten since."""
        if index >= self.unstable_from and self.match_term(term, index):
            self.unstable_from = index + 1
            self.unsubmitted_from = max(self.unsubmitted_from, self.unstable_from)

    def stable_snapshot_to(self, index: int) -> None:
        """Mark the unstable snapshot as durable, unless a newer one replaced it."""
        if self.unstable_snapshot is not None and self.unstable_snapshot.index == index:
            self.unstable_snapshot = None
            self.is_snapshot_in_progress = False

    def applied_to(self, index: int) -> None:
        """Mark all entries up to `index` as applied."""
        assert self.applied <= index <= self.committed, (self.applied, index)
        self.applied = index
        self.applying = max(self.applying, index)

    def restore(self, snapshot: Snapshot) -> None:
        """Replace the whole log with a snapshot from the leader."""
        self._base = (snapshot.index, snapshot.term)
        self._entries.clear()
        self.snapshot = self.unstable_snapshot = snapshot
        self.is_snapshot_in_progress = False
        self.committed = snapshot.index
        self.unstable_from = self.unsubmitted_from = snapshot.index + 1

    def compact(self, snapshot: Snapshot, drop_to: int) -> None:
        """Store `snapshot` for lagging followers and drop entries up to `drop_to`.

        Entries that are not yet applied or durable are always kept.
        """
        self.snapshot = snapshot
        last = min(drop_to, snapshot.index, self.applied, self.unstable_from - 1)
        if last >= self.first_index:
            term = self.term_at(last)
            assert term is not None
            del self._entries[: last + 1 - self.first_index]
            self._base = (last, term)
