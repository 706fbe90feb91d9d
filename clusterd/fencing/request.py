"""A fencing request and the history entry for its outcome."""

from dataclasses import dataclass
from enum import Enum

from clusterd.fencing.race import Race
from clusterd.model.fencing import FenceAction, FencingState
from clusterd.model.names import NodeName, ResourceName


class Origin(Enum):
    """The source of a request; the backoff applies only to the cluster's."""

    CLUSTER = "cluster"
    OPERATOR = "operator"


@dataclass(frozen=True, slots=True, kw_only=True)
class Request:
    """A request to perform `action` on `target`.

    `number` is returned with the result. `requested_by` is the coordinator or operator,
    and `reason` a non-empty explanation. `delay` is extra seconds before the first
    device (`delays.priority_delay`). `only` restricts a test to one device, ignoring
    the topology. `fenced_by` makes an `on` the end of a reboot instead of an unfencing;
    it has the devices that fenced the target, and is empty if none succeeded.
    """

    number: str
    target: NodeName
    action: FenceAction
    requested_by: str
    reason: str
    origin: Origin = Origin.CLUSTER
    delay: float = 0.0
    only: str | None = None
    fenced_by: tuple[ResourceName, ...] | None = None
    race: Race | None = None
    """Set if the target may be fencing this node at the same time."""

    @property
    def chain_action(self) -> FenceAction:
        """The action whose levels and steps apply."""
        return self.action if self.fenced_by is None else FenceAction.REBOOT

    def __post_init__(self) -> None:
        """Validate the action and the reason."""
        if self.action not in (FenceAction.OFF, FenceAction.REBOOT, FenceAction.ON):
            raise ValueError(f"`{self.action.value}` is not a fencing action")
        if not self.reason:
            raise ValueError("a fencing needs a reason")


def confirmation(target: NodeName, by: str) -> Request:
    """Return the request recorded for a manual confirmation without a fencing."""
    return Request(
        number="",
        target=target,
        action=FenceAction.OFF,
        requested_by=by,
        reason="an operator confirmed that the node is off",
        origin=Origin.OPERATOR,
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class Entry:
    """The history record of a fencing. Times are on the fencer's clock.

    `delegate` is the node and device, or the operator, that performed it; empty if none
    did. `detail` explains a delay or failure, with a hint. `calls` counts the agent
    calls other than queries.
    """

    number: int
    target: NodeName
    action: FenceAction
    requested_by: str
    reason: str
    state: FencingState
    began: float
    ended: float | None = None
    delegate: str = ""
    detail: str = ""
    calls: int = 0
