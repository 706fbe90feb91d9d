"""Render `clusterctl simulate`: nodes, steps, interruptions and placement."""

from collections import Counter
from datetime import UTC, datetime

from clusterd.cli.durations import short_text
from clusterd.cli.picture import (
    EMPTY,
    Cell,
    Ink,
    Line,
    Picture,
    Span,
    hung,
    line,
    table,
)
from clusterd.cli.render.outlook import BreakDocument
from clusterd.cli.simulated_steps import StepDocument
from clusterd.cli.simulation import (
    NodeStateDocument,
    PlaceDocument,
    SimulationDocument,
)


def simulation_picture(document: SimulationDocument, width: int | None) -> Picture:
    """Render one simulation. With `width` None, rows do not wrap."""
    lines: list[Line] = [_head(document), EMPTY]
    if document["events"]:
        lines += [line(Span("EVENT  ", Ink.BOLD), each) for each in document["events"]]
        lines += [EMPTY]
    lines += table(
        ("NODE", "STATE", "AFTER", "KIND"), map(_node, document["nodes"]), width
    )
    if document["summary"]:
        lines += [EMPTY, line(Span("CHANGES", Ink.BOLD))]
        lines += [line("  ", each) for each in document["summary"]]
    if document["steps"]:
        lines += [EMPTY, *_steps(document["steps"], width)]
    if document["interruptions"]:
        rows = map(_interruption, document["interruptions"])
        lines += [EMPTY, *table(("INTERRUPTED", "FOR"), rows, width)]
    if document["stuck"]:
        has_failure = any(each["fails"] is not None for each in document["steps"])
        why = "skipped because of the failure" if has_failure else "blocked"
        lines += [EMPTY, line(Span("NOT DONE", Ink.BAD), f"  {why}")]
        lines += [line("  ", each) for each in document["stuck"]]
    if document["resources"]:
        rows = map(_place, document["resources"])
        lines += [EMPTY, *table(("RESOURCE", "NOW", "AFTER", "NOTE"), rows, width)]
    lines += [EMPTY, *_after(document), _foot(document)]
    if width is None:
        return tuple(lines)
    return tuple(part for each in lines for part in hung(each, width))


def _head(found: SimulationDocument) -> Line:
    quorum = Span("quorum") if found["quorate"] else Span("NO QUORUM", Ink.BAD)
    title = Span(found["file"], Ink.BOLD)
    return line(title, f"   at {_moment(found['at'])}   ", quorum)


def _moment(seconds: float) -> str:
    return datetime.fromtimestamp(seconds, UTC).strftime("%Y-%m-%d %H:%M:%S UTC")


def _node(node: NodeStateDocument) -> tuple[Cell, ...]:
    style = Ink.GOOD if node["state"] == "online" else Ink.BAD
    after = node["after"] if node["after"] != node["state"] else ""
    kind = node["kind"] if node["kind"] != "cluster" else ""
    return node["name"], Span(node["state"], style), after, kind


def _steps(steps: list[StepDocument], width: int | None) -> Picture:
    """Render the steps; parallel steps share a number."""
    rows: list[tuple[Cell, ...]] = []
    previous = 0
    for step in steps:
        number = str(step["wave"]) if step["wave"] != previous else ""
        previous = step["wave"]
        why = Span(step["reason"], Ink.DIM)
        where = step["node"] or ""
        rows.append((Span(number.rjust(2)), _when(step), _what(step), where, why))
    return table((" #", "WHEN", "STEP", "ON", "REASON"), rows, width)


def _what(step: StepDocument) -> Cell:
    if step["fails"] is None:
        return step["what"]
    return Span(f"{step['what']} FAILS ({step['fails']})", Ink.BAD)


def _when(step: StepDocument) -> Cell:
    """Return the step's start time, or "" if it is zero or unknown."""
    if not step["begins"]:
        return ""
    return short_text(step["begins"])


def _interruption(interruption: BreakDocument) -> tuple[Cell, ...]:
    if interruption["copies"]:
        share = (
            f"{interruption['staying']} of {interruption['copies']} instances keep"
            " running"
        )
        complete = Span(f"completely: {share}", Ink.BAD)
        cell = complete if not interruption["staying"] else Span(f"partly: {share}")
        return interruption["resource"], cell
    if interruption["seconds"] is None:
        return interruption["resource"], Span("not restarted", Ink.BAD)
    if not interruption["measured"]:
        least = f"at least {short_text(interruption['seconds'])}"
        text = least if interruption["seconds"] else "unknown duration"
        return interruption["resource"], text
    return interruption["resource"], short_text(interruption["seconds"])


def _after(document: SimulationDocument) -> Picture:
    """Render the final resource count per node, and any quorum warning."""
    counts = Counter(where[1] for p in document["resources"] for where in p["after"])
    shares = [f"{n['name']} {counts[n['name']]}" for n in document["nodes"]]
    votes = document["votes"]
    if votes is None or not document["events"]:
        return ()
    lines = [line(Span("AFTER  ", Ink.BOLD), f"{' · '.join(shares)} resources")]
    quorum = f"{votes['present']} of {votes['expected']} votes"
    if not document["quorate"]:
        lines.append(line(Span("WARN   ", Ink.BAD), f"NO QUORUM: {quorum}"))
    elif not votes["to_spare"]:
        warning = f"quorum {quorum}: ONE MORE FAILURE LOSES QUORUM"
        lines.append(line(Span("WARN   ", Ink.WARN), warning))
    return tuple(lines)


def _place(place: PlaceDocument) -> tuple[Cell, ...]:
    now, after = _where(place["now"]), _where(place["after"])
    after_cell = Span(after, Ink.BOLD) if after != now else Span("")
    return place["resource"], now, after_cell, Span(place["note"], Ink.WARN)


def _where(entries: list[list[str]]) -> str:
    return ", ".join(" ".join(entry) for entry in entries) or "Stopped"


def _foot(found: SimulationDocument) -> Line:
    text = _count(found["steps"])
    recheck = found["recheck_at"]
    later = f" A time-based recheck is due at {_moment(recheck)}." if recheck else ""
    return line(text + later)


def _count(steps: list[StepDocument]) -> str:
    waves = max((step["wave"] for step in steps), default=0)
    match len(steps):
        case 0:
            return "Nothing would be done."
        case 1:
            return "One step."
        case number if number == waves:
            return f"{number} steps, in sequence."
        case number:
            return f"{number} steps; the longest chain has {waves}."
