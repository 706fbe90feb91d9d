"""Pictures of what happened: incidents, their entries, and events one by one."""

import time
from collections.abc import Sequence

from clusterd.cli.durations import DAY, Calendar, short_text, stamp_text
from clusterd.cli.picture import (
    EMPTY,
    Cell,
    Ink,
    Line,
    Picture,
    Span,
    folded,
    line,
    table,
)
from clusterd.state.documents import HistoryDocument, IncidentDocument
from clusterd.state.views.incidents import entry_concerns

SHOWN = 4
"""Decisions of an incident in the list, and failures; `history show` has all."""

_BAD = ("failed", "node-lost")
_GOOD = ("started", "promoted", "reloaded", "node-online", "joined")


def incidents_picture(
    found: Sequence[IncidentDocument],
    names: frozenset[str],
    now: float,
    calendar: Calendar,
    width: int,
) -> Picture:
    """Return the time line: each cause, what was decided, what failed meanwhile.

    `names`: of what follows only what concerns these; empty: everything.
    """
    rows: list[tuple[Cell, ...]] = []
    for incident in found:
        took = short_text(incident["seconds"]) if incident["seconds"] else ""
        stamp = _stamp(incident["at_wall"], now, calendar)
        rows.append((str(incident["id"]), stamp, took, Span(_headline(incident))))
        rows += [("", "", "", each) for each in _consequences(incident, names)]
    return table(("ID", "WHEN", "TOOK", "WHAT"), rows, width)


def _stamp(wall: float, now: float, calendar: Calendar) -> str:
    if now - wall < DAY / 2:
        return time.strftime("%H:%M:%S", calendar(wall))
    return time.strftime("%Y-%m-%d %H:%M", calendar(wall))


def _headline(incident: IncidentDocument) -> str:
    why = f": {incident['why']}" if incident["why"] else ""
    by = f", by {incident['author']}" if incident["author"] else ""
    return f"{incident['what']}{why}{by}"


def _consequences(incident: IncidentDocument, names: frozenset[str]) -> list[Cell]:
    """Return what was decided, and what else went wrong, without the reasons."""
    told = [e for e in incident["entries"] if not names or entry_concerns(e, names)]
    decided = [e["text"].partition(": ")[0] for e in told if e["kind"] == "decided"]
    failed = [
        each["text"].partition(": ")[0]
        for each in told
        if each["kind"] in _BAD and each["text"] != incident["what"]
    ]
    lines: list[Cell] = [f"· {_listed(decided)}"] if decided else []
    return [*lines, Span(f"✖ {_listed(failed)}", Ink.BAD)] if failed else lines


def _listed(words: list[str]) -> str:
    distinct = list(dict.fromkeys(words))
    rest = len(distinct) - SHOWN
    if rest <= 1:
        return ", ".join(distinct)
    return f"{', '.join(distinct[:SHOWN])} and {rest} more"


def incident_picture(
    incident: IncidentDocument, calendar: Calendar, width: int
) -> Picture:
    """Return one incident in full, with the seconds since its cause."""
    rows = [
        (
            f"+{entry['at_wall'] - incident['at_wall']:.1f} s",
            _kind(entry),
            "".join(_story(entry)),
        )
        for entry in incident["entries"]
    ]
    head = line(Span(_headline(incident), Ink.BOLD))
    when = stamp_text(incident["at_wall"], calendar)
    hints = [
        line(Span(f"→ clusterctl simulate --transition {each}", Ink.DIM))
        for each in incident["transitions"]
    ]
    asked = (EMPTY, line("To see how it was decided, on the coordinator:"), *hints)
    return (
        head,
        line(when),
        EMPTY,
        *table(("", "", ""), rows, width)[1:],
        *(asked if hints else ()),
    )


def history_picture(
    entries: list[HistoryDocument], calendar: Calendar, width: int | None = None
) -> Picture:
    """Return the entries, oldest first; `width` None: each in one line."""
    return tuple(
        each for entry in entries for each in entry_picture(entry, calendar, width)
    )


def entry_picture(
    entry: HistoryDocument, calendar: Calendar, width: int | None
) -> Picture:
    """Return time, kind and what happened, with its cause."""
    stamp = stamp_text(entry["at_wall"], calendar)
    kind = _kind(entry)
    gap = " " * (15 - len(kind.text))
    story = "".join(_story(entry))
    indent = len(stamp) + 2 + len(kind.text) + len(gap)
    first, *rest = [story] if width is None else folded(story, width - indent)
    head = line(Span(stamp, Ink.DIM), "  ", kind, gap, first)
    return (head, *(line(" " * indent, more) for more in rest))


def _kind(entry: HistoryDocument) -> Span:
    kind = entry["kind"]
    ink = Ink.BAD if kind in _BAD else Ink.GOOD if kind in _GOOD else Ink.PLAIN
    return Span(kind, ink)


def _story(entry: HistoryDocument) -> tuple[str, ...]:
    words = [entry["text"]]
    if entry["cause"] and entry["cause"] not in entry["text"]:
        words.append(f": {entry['cause']}")
    if entry["author"]:
        words.append(f"  by {entry['author']}")
    if entry["duration"]:
        words.append(f"  ({short_text(entry['duration'])})")
    return tuple(words)


def progress_line(entry: HistoryDocument) -> Line | None:
    """Return what a person who waits wants to see of an event, or None."""
    kind = entry["kind"]
    if kind == "decided":
        return line(Span(" · ", Ink.DIM), entry["text"])
    if kind in ("started", "stopped", "promoted", "demoted", "reloaded", "node-online"):
        return line(Span(" ✔ ", Ink.GOOD), *_story(entry))
    if kind in (*_BAD, "move-ended"):
        return line(Span(" ✖ ", Ink.BAD), *_story(entry))
    return None
