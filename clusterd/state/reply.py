"""The replies to Raft log commands: accepted or refused."""

from dataclasses import dataclass
from enum import Enum
from typing import TypeAlias


class Refusal(Enum):
    """The reason for refusing a command; the value is the user-facing error code."""

    CONFLICT = "E-CONFLICT"
    UNKNOWN_NODE = "E-UNKNOWN-NODE"
    UNKNOWN_RESOURCE = "E-UNKNOWN-RES"
    UNKNOWN_HOLD = "E-NO-HOLD"
    UNKNOWN_USER = "E-UNKNOWN-USER"
    BAD_TOKEN = "E-TOKEN"  # noqa: S105  # The word, not a secret.
    NAME_TAKEN = "E-NAME-TAKEN"
    NOT_SAFE = "E-NOT-SAFE"
    NO_QUORUM = "E-NO-QUORUM"
    BUSY = "E-BUSY"
    STOPPING = "E-STOPPING"
    DEFECT = "E-INTERNAL"
    FORBIDDEN = "E-FORBIDDEN"
    UNKNOWN_FILE = "E-UNKNOWN-FILE"
    TOO_LARGE = "E-TOO-LARGE"


@dataclass(frozen=True, slots=True, kw_only=True)
class Accepted:
    """The command was applied at this log index.

    `detail` depends on the command, for example the new configuration version or the
    new member's Raft id.
    """

    index: int
    detail: int = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class Refused:
    """The command was rejected and changed nothing."""

    why: Refusal
    text: str
    hint: str = ""


Reply: TypeAlias = Accepted | Refused


@dataclass(frozen=True, slots=True, kw_only=True)
class Answered:
    """The cached reply to a request, returned again on a retry."""

    request: str
    reply: Reply


def unknown_node(name: str) -> Refused:
    """Refuse a command that names a node that does not exist."""
    return Refused(why=Refusal.UNKNOWN_NODE, text=f'no node "{name}"')


def not_safe(text: str, hint: str = "") -> Refused:
    """Refuse a command that is unsafe in the current state."""
    return Refused(why=Refusal.NOT_SAFE, text=text, hint=hint)
