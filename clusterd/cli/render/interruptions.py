"""Render the service interruptions that a change would cause."""

from clusterd.analysis.documents import OutlookDocument
from clusterd.analysis.status_text import interruption_text
from clusterd.cli.layout import Lines, Span, Style, line


def render_interruptions(document: OutlookDocument | None) -> Lines:
    """Render one line per interrupted resource."""
    found = document["interruptions"] if document is not None else []
    return tuple(
        line(
            "  ",
            Span("outage: " if each["outage"] else "", Style.BAD),
            Span(interruption_text(each), Style.WARN),
        )
        for each in found
    )
