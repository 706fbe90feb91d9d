"""Render the service interruptions that a change would cause."""

from clusterd.cli.durations import format_seconds
from clusterd.cli.layout import Lines, Span, Style, line
from clusterd.cli.preview_documents import BreakDocument, OutlookDocument


def render_interruptions(document: OutlookDocument | None) -> Lines:
    """Render one line per interrupted resource."""
    found = document["interruptions"] if document is not None else []
    return tuple(
        line(
            "  ",
            Span("outage: " if each["outage"] else "", Style.BAD),
            Span(_format_interruption(each), Style.WARN),
        )
        for each in found
    )


def _format_interruption(interruption: BreakDocument) -> str:
    name, seconds = interruption["resource"], interruption["seconds"]
    if interruption["copies"]:
        role = "promoted" if interruption["promoted"] else "running"
        if interruption["outage"]:
            return f"{name} will have no {role} instance"
        share = f"{interruption['staying']} of {interruption['copies']}"
        if interruption["promoted"]:
            return f"{name}: {share} promoted instances stay promoted"
        return f"{name}: {share} instances keep running"
    if seconds is None:
        return f"{name} stops and is not restarted"
    if not interruption["measured"]:
        least = f"at least {format_seconds(seconds)}" if seconds else "duration unknown"
        return f"{name} is interrupted ({least})"
    return f"{name} is interrupted for {format_seconds(seconds)}"
