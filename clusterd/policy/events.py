"""Cluster events that a simulation can inject into a CIB."""

from collections.abc import Iterable
from dataclasses import dataclass
from enum import Enum
from typing import TypeAlias


class NodeChange(Enum):
    """The new state of a node."""

    UP = "up"
    DOWN = "down"
    """Confirmed off; its operation history is cleared."""
    FAIL = "fail"
    """Dropped out of the membership, in an unknown state."""
    DRAIN = "drain"
    """Online and in standby, so its resources move away."""


class TicketChange(Enum):
    """The new state of a ticket."""

    GRANT = "grant"
    REVOKE = "revoke"
    STANDBY = "standby"


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeEvent:
    """A cluster node joins, leaves, fails or enters standby."""

    change: NodeChange
    node: str


@dataclass(frozen=True, slots=True, kw_only=True)
class OperationEvent:
    """An operation finished on `node` with the OCF exit code `code`."""

    resource: str
    """The name in the history, which the instances of an anonymous clone share."""
    task: str
    interval: int
    """Milliseconds; 0: not recurring."""
    node: str
    code: int
    expected: int = 0
    """The exit code that would have been success."""
    source: str = ""
    """The source node of a live migration."""
    target: str = ""
    """The target node of a live migration."""


class HistoryScope(Enum):
    """The part of a resource's history that a `ClearHistoryEvent` removes."""

    OPERATION = "operation"
    """One recurring operation that was cancelled."""
    FAILURES = "failures"
    EVERYTHING = "everything"


@dataclass(frozen=True, slots=True, kw_only=True)
class ClearHistoryEvent:
    """Part of a resource's history on a node is cleared.

    For the scope OPERATION, `task` and `interval` (ms) identify the operation.
    """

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
    """A ticket is granted, revoked or put in standby."""

    change: TicketChange
    ticket: str


Event: TypeAlias = (
    NodeEvent | OperationEvent | ClearHistoryEvent | QuorumEvent | TicketEvent
)


class UnknownObjectError(Exception):
    """An event names an object that the CIB lacks; `known` lists the valid names."""

    def __init__(self, what: str, name: str, known: Iterable[str]) -> None:
        super().__init__(f'no {what} "{name}"')
        self.what = what
        self.name = name
        self.known = tuple(sorted(known))
