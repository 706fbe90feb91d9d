"""Diagnostics, differences and versions of the configuration."""

from typing import NotRequired

from clusterd.api import responses
from clusterd.api.protocol import Json
from clusterd.api.responses import (
    ConfigVersionDocument,
    DiagnosticDocument,
    DifferenceDocument,
)
from clusterd.cli.durations import Calendar, stamp_text
from clusterd.cli.picture import EMPTY, Ink, Line, Picture, Span, hung, line, table
from clusterd.cli.render.outlook import OutlookDocument, breaks_picture


class ComparisonDocument(responses.ComparisonDocument):
    """The answer, and what is worked out here when somebody is going to look at it."""

    configuration: NotRequired[Json]
    foreseen: NotRequired[OutlookDocument]


_INKS = {"added": Ink.GOOD, "removed": Ink.BAD, "changed": Ink.WARN}


def diagnostics_text(diagnostics: list[DiagnosticDocument]) -> str:
    """Return all diagnostics with a verdict below; empty if there are none."""
    if not diagnostics:
        return ""
    errors = sum(each["severity"] == "error" for each in diagnostics)
    warnings = len(diagnostics) - errors
    counts = [_count(errors, "error"), _count(warnings, "warning")]
    blocks = [each["rendered"] for each in diagnostics]
    return "\n\n".join([*blocks, ", ".join(each for each in counts if each)])


def _count(number: int, noun: str) -> str:
    if not number:
        return ""
    return f"{number} {noun}{'' if number == 1 else 's'}"


def comparison_picture(
    document: ComparisonDocument, width: int | None, *, is_plan: bool = True
) -> Picture:
    """Return the differences, what the cluster would do, and the sums.

    `is_plan` False: it is about the past, and nothing would be done. `width` None:
    what is long stays on its line.
    """
    lines = _comparison(document, is_plan=is_plan)
    if width is None:
        return lines
    return tuple(part for each in lines for part in hung(each, width))


def _comparison(document: ComparisonDocument, *, is_plan: bool) -> Picture:
    changes = document["changes"]
    lines: list[Line] = [_change(each) for each in changes]
    if not changes:
        lines.append(line("no difference"))
        return tuple(lines)
    if not is_plan:
        return tuple(lines)
    plan = document["summary"]
    if plan:
        lines += [EMPTY, line("The cluster would")]
        lines += [line(f"  {each}") for each in plan]
    found = document.get("foreseen")
    lines += breaks_picture(found)
    lines += [EMPTY, line(_sums(changes, plan, found))]
    return tuple(lines)


def _change(change: DifferenceDocument) -> Line:
    return line(Span(change["rendered"], _INKS.get(change["kind"], Ink.PLAIN)))


def _sums(
    changes: list[DifferenceDocument],
    plan: list[str] | None,
    foreseen: OutlookDocument | None,
) -> str:
    kinds = [each["kind"] for each in changes]
    counted = (
        f"{kinds.count('added')} to add, {kinds.count('changed')} to change,"
        f" {kinds.count('removed')} to remove"
    )
    if foreseen is not None:
        steps, breaks = foreseen["steps"], foreseen["interruptions"]
        done = _count(steps, "step") or "nothing has to be done"
        broken = _count(len(breaks), "interruption") or "no interruption"
        return f"Plan: {counted}; {done}, {broken}."
    if plan is None:
        return f"Plan: {counted}; the planner did not say what follows."
    concerned = f"{_count(len(plan), 'resource')} concerned"
    return f"Plan: {counted}; {concerned if plan else 'nothing has to move'}."


def versions_picture(
    versions: list[ConfigVersionDocument], calendar: Calendar, width: int | None
) -> Picture:
    """Return who changed the configuration when, newest first."""
    rows = [
        (
            f"v{each['version']}",
            stamp_text(each["wall"], calendar),
            each["author"],
            each["message"],
        )
        for each in versions
    ]
    return table(("VERSION", "WHEN", "AUTHOR", "MESSAGE"), rows, width)
