"""What may happen to a cluster: imagined, or the outcome of a plan."""

from collections.abc import Iterable
from dataclasses import dataclass
from enum import Enum
from typing import TypeAlias


class NodeChange(Enum):
    """What becomes of a node."""

    UP = "up"
    DOWN = "down"
    """It is off, and known to be: it has forgotten everything."""
    FAIL = "fail"
    """It vanished from the membership and nobody knows what it does."""
    DRAIN = "drain"
    """It is there, and in standby: everything leaves it in good order."""


class TicketChange(Enum):
    """What becomes of a ticket."""

    GRANT = "grant"
    REVOKE = "revoke"
    STANDBY = "standby"


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeEvent:
    """A cluster node comes, goes or is lost."""

    change: NodeChange
    node: str


@dataclass(frozen=True, slots=True, kw_only=True)
class OperationEvent:
    """An operation ended with `code` (of OCF) on `node`."""

    resource: str
    """The name in the history: an anonymous clone's instances share theirs."""
    task: str
    interval: int
    """Milliseconds; 0: not recurring."""
    node: str
    code: int
    expected: int = 0
    """The exit code that would have been success."""
    source: str = ""
    """Of a live migration: the node it leaves."""
    target: str = ""
    """Of a live migration: the node it goes to."""


class HistoryScope(Enum):
    """What a node can forget about a resource."""

    OPERATION = "operation"
    """One recurring operation: it has ended."""
    FAILURES = "failures"
    EVERYTHING = "everything"


@dataclass(frozen=True, slots=True, kw_only=True)
class ClearHistoryEvent:
    """A node forgets something; `task` and `interval` (ms) name an operation."""

    scope: HistoryScope
    resource: str
    node: str
    task: str = ""
    interval: int = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class QuorumEvent:
    """The partition gains or loses quorum."""

    quorate: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class TicketEvent:
    """A ticket of the geo cluster changes."""

    change: TicketChange
    ticket: str


Event: TypeAlias = (
    NodeEvent | OperationEvent | ClearHistoryEvent | QuorumEvent | TicketEvent
)


class UnknownObjectError(Exception):
    """An event is about something the CIB does not have; `known` are the names."""

    def __init__(self, what: str, name: str, known: Iterable[str]) -> None:
        super().__init__(f'no {what} "{name}"')
        self.what = what
        self.name = name
        self.known = tuple(sorted(known))
