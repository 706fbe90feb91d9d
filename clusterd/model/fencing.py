"""Fencing actions and the fencing history record."""

from collections.abc import Iterable
from dataclasses import dataclass
from enum import Enum

from clusterd.model.names import NodeName, ResourceName

CONFIRMED_BY = "a human: "
"""In a stored `Fencing.delegate`, precedes the operator who confirmed it."""
_WITH = " with "


def delegate_of(calls: Iterable[tuple[NodeName, ResourceName]]) -> str:
    """Return the `Fencing.delegate` for these executing nodes and their devices."""
    return ", ".join(f"{node}{_WITH}{device}" for node, device in calls)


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
    `detail`: why it, or its power-on, failed. Times are wall-clock seconds.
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
    power_on: FencingState | None = None
    """The result of the `on` that follows a reboot's `off` (log format 4)."""

    @property
    def devices(self) -> tuple[ResourceName, ...]:
        """The devices that succeeded; the inverse of `delegate_of`."""
        if self.delegate.startswith(CONFIRMED_BY):
            return ()
        calls = (each.partition(_WITH) for each in self.delegate.split(", "))
        return tuple(ResourceName(device) for _, _, device in calls if device)

    @property
    def is_pending(self) -> bool:
        """Tell whether the operation is still in progress."""
        return self.state is FencingState.PENDING

    @property
    def stops_resources(self) -> bool:
        """Tell whether the action ends the target's resources (all but `on`)."""
        return self.action is not FenceAction.ON
