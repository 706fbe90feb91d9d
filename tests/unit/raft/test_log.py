"""The in-memory Raft log."""

import pytest

from clusterd.raft.entry import Entry, EntryKind, Snapshot
from clusterd.raft.log import Log, limit_size


def entries(*terms: int, first: int = 1) -> list[Entry]:
    """Return entries of these terms, from index `first` on."""
    return [
        Entry(term=term, index=index) for index, term in enumerate(terms, start=first)
    ]


def log_of(*terms: int) -> Log:
    """Return a saved log of these terms, from index 1 on."""
    return Log(Snapshot(), entries(*terms))


def terms_of(log: Log) -> list[int]:
    """Return the terms of all entries."""
    everything = log.between(log.first_index, log.last_index + 1)
    return [entry.term for entry in everything]


def test_conflicting_entries_are_overwritten() -> None:
    log = log_of(1, 1, 2, 2)

    is_taken = log.maybe_append((1, 2), entries(3, 3, 3, first=3))

    assert is_taken
    assert terms_of(log) == [1, 1, 3, 3, 3]
    assert [entry.index for entry in log.next_unstable_entries()] == [3, 4, 5]


def test_stale_append_does_not_truncate() -> None:
    log = log_of(1, 1, 1)

    is_taken = log.maybe_append((1, 1), entries(1, first=2))

    assert is_taken
    assert terms_of(log) == [1, 1, 1]
    assert log.next_unstable_entries() == ()


@pytest.mark.parametrize(
    "prev", [pytest.param((2, 2), id="other term"), pytest.param((1, 9), id="gap")]
)
def test_append_without_matching_predecessor_is_rejected(prev: tuple[int, int]) -> None:
    log = log_of(1, 1)

    assert not log.maybe_append(prev, entries(2, first=prev[1] + 1))
    assert terms_of(log) == [1, 1]


def test_committed_entries_cannot_be_overwritten() -> None:
    log = log_of(1, 1, 1)
    log.commit_to(2)

    with pytest.raises(AssertionError, match="cannot overwrite committed"):
        log.append(entries(2, first=2))


def test_commit_beyond_the_log_fails() -> None:
    with pytest.raises(AssertionError, match="log lost"):
        log_of(1).commit_to(2)


@pytest.mark.parametrize(
    ("term", "index", "is_newer"),
    [
        pytest.param(2, 9, False, id="longer but older"),
        pytest.param(3, 2, False, id="same term, shorter"),
        pytest.param(3, 3, True, id="equal"),
        pytest.param(4, 1, True, id="shorter but newer"),
    ],
)
def test_up_to_date_compares_term_then_index(
    term: int,
    index: int,
    is_newer: bool,  # noqa: FBT001  # A column of the table.
) -> None:
    assert log_of(1, 2, 3).is_up_to_date(term, index) == is_newer


def test_conflict_search_skips_whole_terms() -> None:
    log = log_of(1, 1, 4, 4, 5)

    assert log.find_conflict_by_term(5, 3) == (2, 1)
    assert log.find_conflict_by_term(5, 4) == (4, 4)
    assert log.find_conflict_by_term(0, 4) == (0, 0)


def test_conflict_search_below_the_snapshot_returns_term_zero() -> None:
    log = Log(Snapshot(index=5, term=3), [])

    assert log.find_conflict_by_term(4, 1) == (4, 0)


def test_unstable_entries_are_returned_once() -> None:
    log = log_of(1)
    log.append(entries(1, 1, first=2))

    first = log.next_unstable_entries()
    log.accept_unstable()
    log.append(entries(2, first=3))

    assert [entry.index for entry in first] == [2, 3]
    assert [(entry.term, entry.index) for entry in log.next_unstable_entries()] == [
        (2, 3)
    ]


def test_write_of_an_overwritten_entry_does_not_make_it_stable() -> None:
    log = log_of()
    log.append(entries(1))
    log.accept_unstable()
    log.append(entries(2))

    log.stable_to(1, 1)

    assert log.unstable_from == 1


def test_nothing_is_applied_while_a_snapshot_is_unstable() -> None:
    log = log_of(1, 1)
    log.restore(Snapshot(index=5, term=2))
    log.append(entries(2, first=6))
    log.commit_to(6)

    during = log.next_committed_entries(None, may_be_unsaved=True)
    log.stable_snapshot_to(5)
    log.applied_to(5)

    assert during == ()
    assert [
        entry.index for entry in log.next_committed_entries(None, may_be_unsaved=True)
    ] == [6]


def test_newer_snapshot_stays_unstable() -> None:
    log = log_of()
    log.restore(Snapshot(index=5, term=2))
    log.accept_unstable()
    log.restore(Snapshot(index=8, term=2))

    log.stable_snapshot_to(5)

    assert log.unstable_snapshot == Snapshot(index=8, term=2)
    assert not log.is_snapshot_in_progress


def test_compaction_keeps_unapplied_entries() -> None:
    log = log_of(1, 1, 1, 1)
    log.commit_to(4)
    log.applied_to(3)

    log.compact(Snapshot(index=4, term=1), 4)

    assert log.first_index == 4
    assert log.term_at(3) == 1
    assert log.term_at(2) is None


def test_unapplied_conf_change_is_detected() -> None:
    change = Entry(term=1, index=2, kind=EntryKind.CONF_CHANGE_V2)
    log = Log(Snapshot(), [*entries(1), change])
    log.commit_to(2)

    before = log.has_unapplied_change()
    log.applied_to(2)

    assert before
    assert not log.has_unapplied_change()


def test_limit_size_returns_at_least_one_entry() -> None:
    several = [Entry(term=1, index=index, data=b"x" * 10) for index in range(1, 4)]

    assert len(limit_size(several, 1)) == 1
    assert len(limit_size(several, 2 * several[0].size_bytes)) == 2
    assert len(limit_size(several, None)) == 3
