"""Render the service interruptions that a change would cause."""

from typing import TypedDict

from clusterd.cli.durations import short_text
from clusterd.cli.picture import Ink, Picture, Span, line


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


def breaks_picture(document: OutlookDocument | None) -> Picture:
    """Render one line per interrupted resource."""
    found = document["interruptions"] if document is not None else []
    return tuple(line("  ", Span(_break(each), Ink.WARN)) for each in found)


def _break(interruption: BreakDocument) -> str:
    name, seconds = interruption["resource"], interruption["seconds"]
    if interruption["copies"]:
        return (
            f"{name}: {interruption['staying']} of {interruption['copies']} instances"
            " keep running"
        )
    if seconds is None:
        return f"{name} stops and is not restarted"
    if not interruption["measured"]:
        least = f"at least {short_text(seconds)}" if seconds else "duration unknown"
        return f"{name} is interrupted ({least})"
    return f"{name} is interrupted for {short_text(seconds)}"
