"""Fencing actions and the fencing history record."""

from dataclasses import dataclass
from enum import Enum

from clusterd.model.names import NodeName

CONFIRMED_BY = "a human: "
"""In a stored `Fencing.delegate`, precedes the operator who confirmed it."""


class FenceAction(Enum):
    """The actions of a fence agent."""

    OFF = "off"
    REBOOT = "reboot"
    ON = "on"
    STATUS = "status"
    LIST = "list"
    MONITOR = "monitor"


class FencingState(Enum):
    """The state of a fencing operation."""

    PENDING = "pending"
    SUCCEEDED = "succeeded"
    FAILED = "failed"
    WITHDRAWN = "withdrawn"
    """No longer needed before any agent was called."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Fencing:
    """One fencing operation: its requester, reason and outcome.

    `number` is the log index that started it, which is unique. `session` is the
    target's lease session. `by_operator`: requested manually, so it is never deferred.
    `delegate`: the node and device that did it, or the operator who confirmed it.
    `detail`: why it failed. Times are wall-clock seconds, for display.
    """

    number: int
    target: NodeName
    action: FenceAction
    reason: str
    session: int = 0
    requested_by: str = ""
    by_operator: bool = False
    state: FencingState = FencingState.PENDING
    began_wall: float = 0.0
    ended_wall: float = 0.0
    delegate: str = ""
    detail: str = ""

    @property
    def is_pending(self) -> bool:
        """Tell whether the operation is still in progress."""
        return self.state is FencingState.PENDING

    @property
    def stops_resources(self) -> bool:
        """Tell whether the action ends the target's resources (all but `on`)."""
        return self.action is not FenceAction.ON
