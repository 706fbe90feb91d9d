"""Lines of the transition summary and their text format.

Scheduler rules: ACT-125, ACT-126.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum
from typing import TypeAlias

from clusterd.policy.world.enums import Role


class Verb(Enum):
    """The kind of change; the value is the printed word."""

    START = "Start"
    STOP = "Stop"
    PROMOTE = "Promote"
    DEMOTE = "Demote"
    MOVE = "Move"
    MIGRATE = "Migrate"
    RESTART = "Restart"
    RECOVER = "Recover"
    RELOAD = "Reload"
    REPROMOTE = "Re-promote"
    FENCE = "Fence"
    SHUTDOWN = "Shutdown"


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeLine:
    """A node is fenced or shut down (ACT-120)."""

    verb: Verb
    node: str
    mode: str = ""
    """off, reboot or on."""
    launcher: str = ""
    """The resource that runs the guest, if the node is one."""
    reason: str = ""

    @property
    def text(self) -> str:
        """Return the line."""
        words = [self.verb.value]
        if self.mode:
            words.append(f"({self.mode})")
        words.append(self.node)
        if self.launcher:
            words.append(f"(resource: {self.launcher})")
        if self.reason:
            words.append(f"'{self.reason}'")
        return " ".join(words)


@dataclass(frozen=True, slots=True, kw_only=True)
class ResourceLine:
    """A primitive or instance is started, stopped, moved or changes its role."""

    verb: Verb
    resource: str
    source: str | None
    """The current node, or None if it is stopped."""
    target: str | None
    """The next node, or None if it stops."""
    role: Role
    next_role: Role
    role_matters: bool
    """Whether promotion is involved, so that the roles are printed."""
    reason: str = ""
    blocked: bool = False
    """Whether the action is unrunnable."""

    @property
    def details(self) -> str:
        """Return the nodes and roles as text (ACT-125)."""
        old = role_name(self.role) if self.role_matters else ""
        new = role_name(self.next_role) if self.role_matters else ""
        if self.source is None:
            return _words(old and f"{old} -> {new}", self.target)
        if self.target is None:
            return _words(old, self.source)
        moves = f"{self.source} -> {self.target}"
        if self.role is self.next_role:
            if self.source == self.target:
                return _words(old, self.source)
            return _words(moves, old)
        old, new = role_name(self.role), role_name(self.next_role)
        if self.source == self.target:
            return f"{old} -> {new} {self.source}"
        return f"{old} {self.source} -> {new} {self.target}"

    @property
    def because(self) -> str:
        """Return the "due to ..." text, or "" (ACT-126)."""
        if not self.reason:
            return "blocked" if self.blocked else ""
        return f"due to {self.reason}" + (" (blocked)" if self.blocked else "")


Line: TypeAlias = NodeLine | ResourceLine


def role_name(role: Role) -> str:
    """Return the role's name as Pacemaker prints it."""
    return role.name.capitalize()


def texts(lines: Sequence[Line]) -> list[str]:
    """Return the lines as text, ids and details in columns."""
    changes = [each for each in lines if isinstance(each, ResourceLine)]
    ids = max((len(each.resource) for each in changes), default=0)
    places = max((len(each.details) for each in changes), default=0)
    return [
        each.text if isinstance(each, NodeLine) else _aligned(each, ids, places)
        for each in lines
    ]


def _aligned(line: ResourceLine, ids: int, places: int) -> str:
    head = f"{line.verb.value:<10} {line.resource:<{ids}}"
    return f"{head} ( {line.details:>{places}} )  {line.because}".rstrip()


def _words(*parts: str | None) -> str:
    return " ".join(part for part in parts if part)
