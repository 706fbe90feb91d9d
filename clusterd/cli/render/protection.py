"""Render what keeps each resource from running on two nodes, and its failover delay."""

from collections.abc import Sequence

from clusterd.cli.layout import Line, Lines, Span, Style, line, table, wrap_text
from clusterd.state.documents import ProtectionDocument
from clusterd.views.protection_text import is_undetected, summaries, without_stopped

_BASES = {
    "explicit": "`release:` setting",
    "declared": "declared by the agent",
    "pending": "not detected yet",
    "assumed": "assumed",
    "maintenance": "in maintenance",
    "unleased": "runs without a lease",
}


def protection_summary(documents: Sequence[ProtectionDocument], width: int) -> Lines:
    """Return one paragraph for each set of equally protected resources."""
    lines: list[Line] = [line(Span("PROTECTION", Style.BOLD))]
    for text, advice in summaries(documents):
        first, *rest = wrap_text(text, width - 3)
        lines += [line(" • ", first), *(line("   ", each) for each in rest)]
        hints = wrap_text(f"→ {advice}", width - 3) if advice else []
        lines += [line("   ", Span(each, Style.DIM)) for each in hints]
    return tuple(lines)


def protection_table(documents: Sequence[ProtectionDocument], width: int) -> Lines:
    """Return one row for each exclusive resource that is not stopped on purpose."""
    rows = [
        (
            each["resource"],
            each["node"] or "",
            "-" if is_undetected(each) else each["release"],
            "-" if is_undetected(each) else _wait(each),
            "; found: ".join(
                filter(None, (_BASES.get(each["basis"]), each["evidence"]))
            ),
        )
        for each in without_stopped(documents)
    ]
    header = ("EXCLUSIVE", "ON", "RELEASE", "WAIT", "BASIS")
    return table(header, rows, width) if rows else ()


def _wait(document: ProtectionDocument) -> str:
    wait, other = document["wait"], document["waits_for"]
    text = "fencing" if wait is None else f"{wait:.1f} s"
    return f"{text} ({other})" if other else text
