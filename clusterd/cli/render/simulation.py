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
from clusterd.analysis.status_text import confirmation_text
from clusterd.cli.durations import format_seconds
from clusterd.cli.layout import (
    BLANK_LINE,
    Cell,
    Line,
    Lines,
    Span,
    Style,
    count_noun,
    line,
    table,
    wrap_lines,
)


def render_simulation(
    document: SimulationDocument,
    width: int | None,
    *,
    is_wide: bool = False,
    is_one_of_several: bool = False,
) -> Lines:
    """Render one simulation. With `width` None, rows do not wrap.

    The interruptions come first, unless a title has to separate several simulations.
    `is_wide` adds the steps, and the nodes and resources that need no attention.
    """
    impact = (*_interruptions(document, width), *_quorum_warning(document))
    events = (line(Span("EVENT  ", Style.BOLD), each) for each in document["events"])
    title = (_header(document), *events)
    lines: list[Line] = [*title]
    if impact and is_one_of_several:
        lines += [BLANK_LINE, *impact]
    elif impact:
        lines[:0] = [*impact, BLANK_LINE]
    if nodes := [e for e in document["nodes"] if is_wide or not _stays_online(e)]:
        rows = map(_node, nodes)
        lines += [BLANK_LINE, *table(("NODE", "STATE", "AFTER", "KIND"), rows, width)]
    if document["summary"]:
        lines += [BLANK_LINE, line(Span("CHANGES", Style.BOLD))]
        lines += [line("  ", each) for each in document["summary"]]
    has_failure = any(each["fails"] is not None for each in document["steps"])
    shows_steps = is_wide or has_failure
    if document["steps"] and shows_steps:
        lines += [BLANK_LINE, *_steps(document["steps"], width)]
    if document["stuck"]:
        why = "skipped because of the failure" if has_failure else "blocked"
        lines += [BLANK_LINE, line(Span("NOT DONE", Style.BAD), f"  {why}")]
        lines += [line("  ", each) for each in document["stuck"]]
    places = [e for e in document["resources"] if is_wide or _needs_attention(e)]
    if places:
        rows = map(_placement_row, places)
        lines += [BLANK_LINE, *table(("RESOURCE", "NOW", "AFTER", "NOTE"), rows, width)]
    lines += [BLANK_LINE, *(_final_counts(document) if is_wide else ())]
    lines.append(_footer(document, shows_steps=shows_steps))
    return wrap_lines(lines, width)


def _stays_online(node: NodeStateDocument) -> bool:
    return node["state"] == node["after"] == "online"


def _needs_attention(place: PlaceDocument) -> bool:
    """Tell whether a resource has a note or stays stopped, which no change shows."""
    return bool(place["note"]) or not (place["now"] or place["after"])


def _interruptions(document: SimulationDocument, width: int | None) -> Lines:
    if not document["interruptions"]:
        return ()  # None are computed after a failed step, or for a node that is off.
    rows = map(_interruption, document["interruptions"])
    return table(("INTERRUPTED", "FOR"), rows, width)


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
    if until := confirmation_text(interruption):
        time = until
    elif not interruption["measured"]:
        time = f"at least {time}" if seconds else "unknown duration"
    return name, f"no {role} instance: {time}" if total else time


def _final_counts(document: SimulationDocument) -> Lines:
    """Render the final resource count per node."""
    if document["votes"] is None or not document["events"]:
        return ()
    counts = Counter(where[1] for p in document["resources"] for where in p["after"])
    shares = [f"{n['name']} {counts[n['name']]}" for n in document["nodes"]]
    return (line(Span("AFTER  ", Style.BOLD), f"{' · '.join(shares)} resources"),)


def _quorum_warning(document: SimulationDocument) -> Lines:
    votes = document["votes"]
    if votes is None or not document["events"]:
        return ()
    quorum = f"{votes['present']} of {votes['expected']} votes"
    if not document["quorate"]:
        is_assumed = 2 * votes["present"] > votes["expected"]
        warning = f"NO QUORUM: {'assumed' if is_assumed else quorum}"
        return (line(Span("WARN   ", Style.BAD), warning),)
    if not votes["to_spare"]:
        warning = f"{quorum}: ONE MORE FAILURE LOSES QUORUM"
        return (line(Span("WARN   ", Style.WARN), warning),)
    return ()


def _placement_row(place: PlaceDocument) -> tuple[Cell, ...]:
    now, after = _where(place["now"]), _where(place["after"])
    after_cell = Span(after, Style.BOLD) if after != now else Span("")
    return place["resource"], now, after_cell, Span(place["note"], Style.WARN)


def _where(entries: list[list[str]]) -> str:
    return ", ".join(" ".join(entry) for entry in entries) or "Stopped"


def _footer(found: SimulationDocument, *, shows_steps: bool) -> Line:
    steps = found["steps"]
    if steps and not shows_steps:
        text = f"{count_noun(len(steps), 'step')}; for details, add -o wide."
    else:
        text = _count(steps)
    recheck = found["recheck_at"]
    later = (
        f" The next rule or failure timeout is due at {_format_utc(recheck)}."
        if recheck
        else ""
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
