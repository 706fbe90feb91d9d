"""`HistoryEntry`, one event in the output of `clusterctl history`."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class HistoryEntry:
    """One cluster event, in log order.

    `kind` is a stable identifier (`node-lost`, `started`, `failed`, `configured` ...).
    `cause` gives the reason, if known. `at_wall` is Unix time.
    """

    index: int
    at_wall: float
    kind: str
    text: str
    node: str = ""
    resource: str = ""
    author: str = ""
    cause: str = ""
    transition: str = ""
    duration: float = 0.0
    is_remote: bool = False
    """`node` was a remote member; such entries have a quota (log format 2)."""
