"""What the cluster remembers of making nodes harmless."""

from dataclasses import dataclass
from enum import Enum

from clusterd.model.names import NodeName


class FenceAction(Enum):
    """What a fence agent can be told, in the agents' words."""

    OFF = "off"
    REBOOT = "reboot"
    ON = "on"
    STATUS = "status"
    LIST = "list"
    MONITOR = "monitor"


class FencingState(Enum):
    """How far a fencing is."""

    PENDING = "pending"
    SUCCEEDED = "succeeded"
    FAILED = "failed"
    WITHDRAWN = "withdrawn"
    """No longer needed before any agent was called."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Fencing:
    """One fencing in the log: who wanted it, why, and how it ended.

    `number` is the log entry that began it, so no two are alike. `session`: the
    lease session of the target that it ends. `by_operator`: a person asked, and is
    never held back. `delegate`: who did it: node and device, or a human;
    `detail`: why it failed. Times are wall seconds, for people.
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
        """Tell whether its end is not known yet."""
        return self.state is FencingState.PENDING

    @property
    def stops_resources(self) -> bool:
        """Tell whether the target loses what it runs."""
        return self.action is not FenceAction.ON
