"""JSON output types for previewing a configuration change and its service downtime.

A preview lists the differences, the steps and the service interruptions.
"""

from typing import NotRequired, TypedDict

from clusterd.api import responses
from clusterd.api.protocol import Json


class BreakDocument(TypedDict):
    """An interruption of a resource.

    `seconds` is null if the resource stays stopped, and a lower bound if `measured` is
    false. For a clone, `staying` of its `copies` instances keep running; if
    `promoted`, only promoted instances are counted. `outage`: for a while or for good,
    nothing provides the service.
    """

    resource: str
    seconds: float | None
    measured: bool
    staying: int
    copies: int
    promoted: bool
    outage: bool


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


class ComparisonDocument(responses.ComparisonDocument):
    """The differences between two configurations, with a preview (`foreseen`)."""

    configuration: NotRequired[Json]
    foreseen: NotRequired[OutlookDocument]
