"""The JSON documents that preview a change: differences, steps, interruptions."""

from typing import NotRequired, TypedDict

from clusterd.api import responses
from clusterd.api.protocol import Json


class BreakDocument(TypedDict):
    """An interruption of a resource.

    `seconds` is null if the resource stays stopped, and a lower bound if `measured` is
    false. For a clone, `staying` of its `copies` instances keep running.
    """

    resource: str
    seconds: float | None
    measured: bool
    staying: int
    copies: int


class OutlookDocument(TypedDict):
    """The preview of a change: its number of steps and its interruptions."""

    steps: int
    interruptions: list[BreakDocument]


class ComparisonDocument(responses.ComparisonDocument):
    """The differences between two configurations, with a preview (`foreseen`)."""

    configuration: NotRequired[Json]
    foreseen: NotRequired[OutlookDocument]
