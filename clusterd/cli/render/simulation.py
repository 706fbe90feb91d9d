"""Render `clusterctl simulate` output: planned actions, downtime and placement."""

from collections import Counter
from datetime import UTC, datetime

from clusterd.analysis.documents import BreakDocument
from clusterd.analysis.simulation import (
    NodeStateDocument,
    PlaceDocument,
    SimulationDocument,
)
from clusterd.analysis.simulation_steps import StepDocument
from clusterd.cli.durations import format_seconds
from clusterd.cli.layout import (
    BLANK_LINE,
    Cell,
    Line,
    Lines,
    Span,
    Style,
    line,
    table,
    wrap_lines,
)


def render_simulation(document: SimulationDocument, width: int | None) -> Lines:
    """Render one simulation. With `width` None, rows do not wrap."""
    lines: list[Line] = [_header(document), BLANK_LINE]
    if document["events"]:
        lines += [
            line(Span("EVENT  ", Style.BOLD), each) for each in document["events"]
        ]
        lines += [BLANK_LINE]
    if document["interruptions"]:
        rows = map(_interruption, document["interruptions"])
        lines += [*table(("INTERRUPTED", "FOR"), rows, width), BLANK_LINE]
    lines += table(
        ("NODE", "STATE", "AFTER", "KIND"), map(_node, document["nodes"]), width
    )
    if document["summary"]:
        lines += [BLANK_LINE, line(Span("CHANGES", Style.BOLD))]
        lines += [line("  ", each) for each in document["summary"]]
    if document["steps"]:
        lines += [BLANK_LINE, *_steps(document["steps"], width)]
    if document["stuck"]:
        has_failure = any(each["fails"] is not None for each in document["steps"])
        why = "skipped because of the failure" if has_failure else "blocked"
        lines += [BLANK_LINE, line(Span("NOT DONE", Style.BAD), f"  {why}")]
        lines += [line("  ", each) for each in document["stuck"]]
    if document["resources"]:
        rows = map(_placement_row, document["resources"])
        lines += [BLANK_LINE, *table(("RESOURCE", "NOW", "AFTER", "NOTE"), rows, width)]
    lines += [BLANK_LINE, *_final_state(document), _footer(document)]
    return wrap_lines(lines, width)


def _header(found: SimulationDocument) -> Line:
    quorum = Span("quorum") if found["quorate"] else Span("NO QUORUM", Style.BAD)
    title = Span(found["file"], Style.BOLD)
    return line(title, f"   at {_format_utc(found['at'])}   ", quorum)


def _format_utc(seconds: float) -> str:
    return datetime.fromtimestamp(seconds, UTC).strftime("%Y-%m-%d %H:%M:%S UTC")


def _node(node: NodeStateDocument) -> tuple[Cell, ...]:
    style = Style.GOOD if node["state"] == "online" else Style.BAD
    after = node["after"] if node["after"] != node["state"] else ""
    kind = node["kind"] if node["kind"] != "cluster" else ""
    return node["name"], Span(node["state"], style), after, kind


def _steps(steps: list[StepDocument], width: int | None) -> Lines:
    """Render the steps; parallel steps share a number."""
    rows: list[tuple[Cell, ...]] = []
    previous = 0
    for step in steps:
        number = str(step["wave"]) if step["wave"] != previous else ""
        previous = step["wave"]
        why = Span(step["reason"], Style.DIM)
        where = step["node"] or ""
        when = format_seconds(step["begins"]) if step["begins"] else ""
        rows.append((Span(number.rjust(2)), when, _what(step), where, why))
    return table((" #", "WHEN", "STEP", "ON", "REASON"), rows, width)


def _what(step: StepDocument) -> Cell:
    if step["fails"] is None:
        return step["what"]
    return Span(f"{step['what']} FAILS ({step['fails']})", Style.BAD)


def _interruption(interruption: BreakDocument) -> tuple[Cell, ...]:
    name, seconds = interruption["resource"], interruption["seconds"]
    staying, total = interruption["staying"], interruption["copies"]
    role = "promoted" if interruption["promoted"] else "running"
    if staying:
        verb = "stay promoted" if interruption["promoted"] else "keep running"
        return name, f"partly: {staying} of {total} instances {verb}"
    if seconds is None:
        text = f"left with no {role} instance" if total else "not restarted"
        return name, Span(text, Style.BAD)
    time = format_seconds(seconds)
    if not interruption["measured"]:
        time = f"at least {time}" if seconds else "unknown duration"
    return name, f"no {role} instance: {time}" if total else time


def _final_state(document: SimulationDocument) -> Lines:
    """Render the final resource count per node, and any quorum warning."""
    counts = Counter(where[1] for p in document["resources"] for where in p["after"])
    shares = [f"{n['name']} {counts[n['name']]}" for n in document["nodes"]]
    votes = document["votes"]
    if votes is None or not document["events"]:
        return ()
    lines = [line(Span("AFTER  ", Style.BOLD), f"{' · '.join(shares)} resources")]
    quorum = f"{votes['present']} of {votes['expected']} votes"
    if not document["quorate"]:
        is_assumed = 2 * votes["present"] > votes["expected"]
        warning = f"NO QUORUM: {'assumed' if is_assumed else quorum}"
        lines.append(line(Span("WARN   ", Style.BAD), warning))
    elif not votes["to_spare"]:
        warning = f"{quorum}: ONE MORE FAILURE LOSES QUORUM"
        lines.append(line(Span("WARN   ", Style.WARN), warning))
    return tuple(lines)


def _placement_row(place: PlaceDocument) -> tuple[Cell, ...]:
    now, after = _where(place["now"]), _where(place["after"])
    after_cell = Span(after, Style.BOLD) if after != now else Span("")
    return place["resource"], now, after_cell, Span(place["note"], Style.WARN)


def _where(entries: list[list[str]]) -> str:
    return ", ".join(" ".join(entry) for entry in entries) or "Stopped"


def _footer(found: SimulationDocument) -> Line:
    text = _count(found["steps"])
    recheck = found["recheck_at"]
    later = (
        f" The scheduler would run again at {_format_utc(recheck)}." if recheck else ""
    )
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
            return (
                f"{number} steps in {waves} stage(s); steps with the same number run"
                " in parallel."
            )
