"""Render configuration diagnostics, differences and the version log."""

import re

from clusterd.analysis.documents import OutlookDocument
from clusterd.api.responses import (
    ConfigVersionDocument,
    DiagnosticDocument,
    DifferenceDocument,
)
from clusterd.cli.durations import Calendar, format_timestamp
from clusterd.cli.layout import (
    BLANK_LINE,
    Line,
    Lines,
    Span,
    Style,
    count_noun,
    line,
    table,
    wrap_lines,
)
from clusterd.cli.preview_documents import ComparisonDocument
from clusterd.cli.render.interruptions import render_interruptions

_STYLES = {"added": Style.GOOD, "removed": Style.BAD, "changed": Style.WARN}
_SOURCE_LINE = re.compile(r"\n[ \d]+ \|.*")


def format_diagnostics(diagnostics: list[DiagnosticDocument]) -> str:
    """Format the diagnostics and their counts; "" if there are none."""
    if not diagnostics:
        return ""
    errors = sum(each["severity"] == "error" for each in diagnostics)
    warnings = len(diagnostics) - errors
    counts = [_count(errors, "error"), _count(warnings, "warning")]
    blocks = [each["rendered"] for each in diagnostics]
    return "\n\n".join([*blocks, ", ".join(each for each in counts if each)])


def without_source_lines(found: list[DiagnosticDocument]) -> list[DiagnosticDocument]:
    """Remove the quoted line from the warnings about a stored configuration.

    They come with every change, also of another resource, and it may have a password.
    """
    return [
        {**each, "excerpt": "", "rendered": _SOURCE_LINE.sub("", each["rendered"])}
        if each["severity"] == "warning"
        else each
        for each in found
    ]


def _count(number: int, noun: str) -> str:
    return count_noun(number, noun) if number else ""


def render_comparison(
    document: ComparisonDocument, width: int | None, *, is_plan: bool = True
) -> Lines:
    """Render the differences, the planned actions and a summary line.

    With `is_plan` false, past versions are compared and no plan is shown. With `width`
    None, lines do not wrap.
    """
    return wrap_lines(_comparison(document, is_plan=is_plan), width)


def _comparison(document: ComparisonDocument, *, is_plan: bool) -> Lines:
    changes = document["changes"]
    lines: list[Line] = [_change(each) for each in changes]
    if not changes:
        return (line("no differences"),)
    if not is_plan:
        return tuple(lines)
    plan = document["summary"]
    if plan:
        lines += [BLANK_LINE, line("Planned actions:")]
        lines += [line(f"  {each}") for each in plan]
    found = document.get("foreseen")
    lines += render_interruptions(found)
    lines += [BLANK_LINE, line(_plan_summary(changes, plan, found))]
    return tuple(lines)


def _change(change: DifferenceDocument) -> Line:
    return line(Span(change["rendered"], _STYLES.get(change["kind"], Style.PLAIN)))


def _plan_summary(
    changes: list[DifferenceDocument],
    plan: list[str] | None,
    preview: OutlookDocument | None,
) -> str:
    kinds = [each["kind"] for each in changes]
    counted = (
        f"{kinds.count('added')} to add, {kinds.count('changed')} to change,"
        f" {kinds.count('removed')} to remove"
    )
    if preview is not None:
        steps, interruptions = preview["steps"], preview["interruptions"]
        actions = _count(steps, "step") or "no actions"
        interrupted = _count(len(interruptions), "interruption") or "no interruptions"
        return f"Plan: {counted}; {actions}, {interrupted}."
    if plan is None:
        return f"Plan: {counted}; the effect on resources could not be computed."
    affected = f"{_count(len(plan), 'resource')} affected"
    return f"Plan: {counted}; {affected if plan else 'no resources affected'}."


def render_versions(
    versions: list[ConfigVersionDocument], calendar: Calendar, width: int | None
) -> Lines:
    """Render the configuration versions, newest first."""
    rows = [
        (
            f"v{each['version']}",
            format_timestamp(each["wall"], calendar),
            each["author"],
            each["message"],
        )
        for each in versions
    ]
    return table(("VERSION", "WHEN", "AUTHOR", "MESSAGE"), rows, width)
