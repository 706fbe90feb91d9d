"""Append events to the bounded cluster history that `clusterctl history` shows."""

from dataclasses import replace

from clusterd.model.history import HistoryEntry
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Reply

HISTORY_KEPT = 500


def append_history(state: Replicated, *entries: HistoryEntry) -> Replicated:
    """Append entries (stamped with the state's index), dropping the oldest."""
    stamped = tuple(replace(each, index=state.index) for each in entries)
    return replace(state, history=(state.history + stamped)[-HISTORY_KEPT:])


def entry(kind: str, text: str, wall: float, **fields: str) -> HistoryEntry:
    """Return an entry without index; `fields` are its optional text fields."""
    return HistoryEntry(
        index=0, at_wall=wall, kind=kind, text=text, duration=0.0, **fields
    )


def accept(
    state: Replicated, *entries: HistoryEntry, detail: int = 0
) -> tuple[Replicated, Reply]:
    """Finish a command: append its history entries and reply with `Accepted`."""
    return append_history(state, *entries), Accepted(index=state.index, detail=detail)
