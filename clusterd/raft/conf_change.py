"""Raft configuration changes and their encoding in log entries.

`reconfiguration` applies them.
"""

import struct
from dataclasses import dataclass
from enum import Enum
from typing import Self

_VERSION = 1
_HEAD = struct.Struct("!BBH")  # version, transition, number of changes
_CHANGE = struct.Struct("!BQ")  # kind, node


class MalformedConfChangeError(ValueError):
    """The data of a log entry is not a valid configuration change."""


class ChangeKind(Enum):
    """The change to one node; UPDATE_NODE has no effect on the configuration."""

    ADD_NODE = "v"
    REMOVE_NODE = "r"
    ADD_LEARNER = "l"
    UPDATE_NODE = "u"


class Transition(Enum):
    """Whether a change uses joint consensus, and how that ends.

    AUTO uses a simple change if possible, otherwise JOINT_IMPLICIT, which the leader
    leaves automatically. JOINT_EXPLICIT waits for an empty change.
    """

    AUTO = "auto"
    JOINT_IMPLICIT = "implicit"
    JOINT_EXPLICIT = "explicit"


# The order is part of the log format: append only.
_KINDS = (
    ChangeKind.ADD_NODE,
    ChangeKind.REMOVE_NODE,
    ChangeKind.ADD_LEARNER,
    ChangeKind.UPDATE_NODE,
)
_TRANSITIONS = (
    Transition.AUTO,
    Transition.JOINT_IMPLICIT,
    Transition.JOINT_EXPLICIT,
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Change:
    """A change to one node; node 0 marks a cancelled change."""

    kind: ChangeKind
    node: int


@dataclass(frozen=True, slots=True, kw_only=True)
class ConfChange:
    """A configuration change; an empty one leaves a joint configuration.

    `context` is opaque data of the proposer.
    """

    changes: tuple[Change, ...] = ()
    transition: Transition = Transition.AUTO
    context: bytes = b""

    @property
    def leaves_joint(self) -> bool:
        """Whether this asks for the end of a joint configuration."""
        return not self.changes and self.transition is Transition.AUTO

    @property
    def enters_joint(self) -> bool:
        """Whether this needs joint consensus (raft thesis, section 4.3)."""
        return self.transition is not Transition.AUTO or len(self.changes) > 1

    @property
    def auto_leave(self) -> bool:
        """Whether the leader ends the joint configuration by itself."""
        return self.transition is not Transition.JOINT_EXPLICIT

    def to_bytes(self) -> bytes:
        """Encode the change as the data of a log entry.

        The empty change has no bytes, so no size limit can reject it.
        """
        if self.leaves_joint and not self.context:
            return b""
        transition = _TRANSITIONS.index(self.transition)
        head = _HEAD.pack(_VERSION, transition, len(self.changes))
        steps = (_CHANGE.pack(_KINDS.index(c.kind), c.node) for c in self.changes)
        return head + b"".join(steps) + self.context

    @classmethod
    def from_bytes(cls, data: bytes) -> Self:
        """Decode the data of a log entry; raises MalformedConfChangeError."""
        if not data:
            return cls()
        try:
            version, transition, count = _HEAD.unpack_from(data)
            if version != _VERSION:
                raise MalformedConfChangeError(
                    f"Raft membership change has format {version}, expected {_VERSION}"
                )
            end = _HEAD.size + count * _CHANGE.size
            steps = _CHANGE.iter_unpack(data[_HEAD.size : end])
            changes = tuple(Change(kind=_KINDS[kind], node=n) for kind, n in steps)
            if len(changes) != count:
                raise MalformedConfChangeError(
                    f"Raft membership change is truncated: expected {count} steps"
                )
            return cls(
                changes=changes,
                transition=_TRANSITIONS[transition],
                context=data[end:],
            )
        except (struct.error, IndexError) as error:
            raise MalformedConfChangeError(
                f"unreadable configuration change: {error}"
            ) from error
