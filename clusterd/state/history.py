"""Append events to the bounded cluster history that `clusterctl history` shows."""

from dataclasses import replace

from clusterd.model.history import HistoryEntry
from clusterd.model.names import NodeName
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Reply

HISTORY_KEPT = 500
REMOTE_QUOTA = HISTORY_KEPT // 2
"""Entries about remote members push out other entries only up to this number."""


def append_history(state: Replicated, *entries: HistoryEntry) -> Replicated:
    """Append entries (stamped with the state's index), dropping the oldest."""
    if not entries:
        return state
    history = state.history + tuple(_stamp(state, each) for each in entries)
    excess = len(history) - HISTORY_KEPT
    if excess > 0 and state.remotes:
        remote = [at for at, each in enumerate(history) if each.is_remote]
        kept = list(history)
        for at in reversed(remote[:-REMOTE_QUOTA][:excess]):
            del kept[at]
        history = tuple(kept)
    return replace(state, history=history[-HISTORY_KEPT:])


def _stamp(state: Replicated, event: HistoryEntry) -> HistoryEntry:
    is_remote = event.is_remote or state.is_remote(NodeName(event.node))
    return replace(event, index=state.index, is_remote=is_remote)


def entry(kind: str, text: str, wall: float, **fields: str) -> HistoryEntry:
    """Return an entry without index; `fields` are its optional text fields."""
    return HistoryEntry(
        index=0,
        at_wall=wall,
        kind=kind,
        text=text,
        duration=0.0,
        is_remote=False,
        subjects=(),
        planned_until_wall=0.0,
        **fields,
    )


def accept(
    state: Replicated, *entries: HistoryEntry, detail: int = 0
) -> tuple[Replicated, Reply]:
    """Finish a command: append its history entries and reply with `Accepted`."""
    return append_history(state, *entries), Accepted(index=state.index, detail=detail)
