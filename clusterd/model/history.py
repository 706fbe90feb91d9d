"""`HistoryEntry`, one event in the output of `clusterctl history`."""

from collections.abc import Sequence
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
    operation: str = ""
    """The agent action of a result or rejection, or a decision's verb (format 3)."""
    subjects: tuple[str, ...] = ()
    """Those of a `Decision` (format 3), or the subject of a finding (format 6)."""
    severity: str = ""
    """That of the problem which an `observed` entry begins, if any (format 6)."""
    planned_until_wall: float = 0.0
    """Until when the absence in a `node-lost` entry is planned work (format 6)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Decision:
    """One change that a transition makes; it becomes an entry of kind `decided`."""

    text: str
    operation: str = ""
    subjects: tuple[str, ...] = ()
    """The instance or node that changes, then its current and its next node."""


def describe_change(operation: str, subjects: Sequence[str]) -> str:
    """Return a decision without its reason: `move vip n1 → n2`."""
    return " ".join((operation, *subjects[:1], " → ".join(subjects[1:]))).rstrip()
