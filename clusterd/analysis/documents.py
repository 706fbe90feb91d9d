"""JSON output types for previews and replays; cheap to import."""

from typing import NotRequired, TypedDict


class BreakDocument(TypedDict):
    """An interruption of a resource.

    `seconds` is null if the service does not return, and a lower bound if `measured`
    is false. For a clone, `staying` of its `copies` instances keep running; if
    `promoted`, only promoted instances are counted. `outage`: for a while or for good,
    nothing provides the service. `confirm_off`: it lasts until an operator has
    confirmed that these nodes are off. `port`: only this port of a load balancer is
    closed.
    """

    resource: str
    seconds: float | None
    measured: bool
    staying: int
    copies: int
    promoted: bool
    outage: bool
    confirm_off: NotRequired[list[str]]
    port: NotRequired[int]


class RolloutDocument(TypedDict):
    """The outdated instances of a clone as [instance, node], in order of update.

    `unlisted`: the number of further instances on remote members.
    """

    resource: str
    instances: list[list[str]]
    unlisted: NotRequired[int]


class OutlookDocument(TypedDict):
    """The preview of a change: its number of steps and its interruptions.

    For a rollout of more than five instances, `steps` is extrapolated.
    """

    steps: int
    interruptions: list[BreakDocument]
    rollouts: NotRequired[list[RolloutDocument]]


class SavedInputDocument(TypedDict):
    """The header of a saved scheduler input. `program`: the version that saved it."""

    transition: str
    at_wall: float
    index: int
    program: str
    digest: str
    summary: list[str]


class ReplayDocument(SavedInputDocument):
    """The result of a replay. `same`: the transition is identical to the original."""

    replayed_by: str
    same: bool
