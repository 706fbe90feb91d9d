"""Raft's persistent types: log entry, hard state, configuration and snapshot."""

from dataclasses import dataclass
from enum import Enum

NOBODY = 0
"""The null node ID: no vote cast, or no leader known."""

_TAG_BYTES = 1  # A protobuf field number below 16 takes one byte.


class EntryKind(Enum):
    """The type of an entry's data."""

    NORMAL = "Normal"
    CONF_CHANGE = "ConfChange"
    CONF_CHANGE_V2 = "ConfChangeV2"


def _varint_bytes(value: int) -> int:
    return (value.bit_length() + 6) // 7 or 1


@dataclass(frozen=True, slots=True, kw_only=True)
class Entry:
    """A log entry, uniquely identified by (term, index).

    A NORMAL entry without data is a no-op, such as the first entry of a new leader.
    """

    term: int = 0
    index: int = 0
    kind: EntryKind = EntryKind.NORMAL
    data: bytes = b""

    @property
    def size_bytes(self) -> int:
        """The protobuf size of the entry, used to limit message sizes."""
        kind = _TAG_BYTES + 1
        term = _TAG_BYTES + _varint_bytes(self.term)
        head = kind + term + _TAG_BYTES + _varint_bytes(self.index)
        if not self.data:
            return head
        return head + _TAG_BYTES + _varint_bytes(len(self.data)) + len(self.data)


@dataclass(frozen=True, slots=True, kw_only=True)
class HardState:
    """The state that must be durable before a dependent message is sent.

    `vote` is the candidate chosen in `term`, 0 if none; `commit` may lag.
    """

    term: int = 0
    vote: int = NOBODY
    commit: int = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class ConfState:
    """The Raft configuration: voters and learners, as sorted tuples.

    `voters_outgoing` is non-empty in a joint configuration. `learners_next` are
    outgoing voters that become learners when it ends. With `auto_leave` the leader ends
    it automatically.
    """

    voters: tuple[int, ...] = ()
    learners: tuple[int, ...] = ()
    voters_outgoing: tuple[int, ...] = ()
    learners_next: tuple[int, ...] = ()
    auto_leave: bool = False

    def members(self) -> frozenset[int]:
        """Return all voters and learners."""
        return frozenset((*self.voters, *self.learners, *self.voters_outgoing))


@dataclass(frozen=True, slots=True, kw_only=True)
class Snapshot:
    """The application state at `index`, replacing all entries up to it."""

    index: int = 0
    term: int = 0
    conf_state: ConfState = ConfState()
    data: bytes = b""
