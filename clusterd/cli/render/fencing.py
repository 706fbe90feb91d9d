"""Render the output of `clusterctl fencing`."""

from collections.abc import Iterator

from clusterd.cli.durations import span_text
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
from clusterd.state.fencing_documents import (
    FenceDeviceDocument,
    FenceStepDocument,
    FencingDocument,
    FencingEntryDocument,
    FencingTestDocument,
    TargetDocument,
)

_RECENT = 5
_INKS = {"succeeded": Ink.GOOD, "failed": Ink.BAD, "pending": Ink.WARN}


def fencing_picture(document: FencingDocument, width: int) -> Picture:
    """Render the fence devices, each node's timeouts and recent fencing actions."""
    lines: list[Line] = [_headline(document)]
    for text in (*document["faults"], *document["advice"]):
        first, *rest = folded(text, width - 4)
        lines += [line(" ", Span("⚠", Ink.WARN), " ", first)]
        lines += [line("   ", more) for more in rest]
    if document["devices"]:
        lines += [EMPTY, *devices_picture(document["devices"], width)]
    for each in _alike(document["targets"]):
        if document["devices"] or each["reset"]:
            lines += [EMPTY, *target_picture(each, width)]
    if document["fencings"]:
        recent = document["fencings"][-_RECENT:]
        lines += [EMPTY, *history_picture(recent, document["now_wall"], width)]
    return tuple(lines)


def _headline(document: FencingDocument) -> Line:
    problems = [each["node"] for each in document["targets"] if each["problem"]]
    if not document["enabled"]:
        return line(Span("fencing is disabled", Ink.WARN), " (property fencing)")
    if not document["devices"]:
        text = "no fence device: failover relies on lease expiry alone"
        return line(Span(text, Ink.WARN))
    if problems:
        return line(Span(f"cannot be fenced: {', '.join(problems)}", Ink.BAD))
    return line(Span("every node can be fenced", Ink.GOOD))


def _alike(targets: list[TargetDocument]) -> Iterator[TargetDocument]:
    """Yield one entry for each set of nodes with identical fencing."""
    while targets:
        first, *rest = targets
        same = [each for each in targets if {**each, "node": first["node"]} == first]
        yield {**first, "node": ", ".join(each["node"] for each in same)}
        targets = [each for each in rest if each not in same]


def devices_picture(devices: list[FenceDeviceDocument], width: int) -> Picture:
    """Render the fence devices as a table."""
    rows = [
        (
            each["name"],
            each["agent"],
            " ".join(each["hosts"]) or f"dynamic ({each['check']})",
            ", ".join(each["runs_on"]) or Span("not monitored", Ink.WARN),
        )
        for each in devices
    ]
    return table(("DEVICE", "AGENT", "NODES", "MONITORED BY"), rows, width)


def target_picture(target: TargetDocument, width: int) -> Picture:
    """Render one node's fencing steps with their timeouts, then the total."""
    lines = [line(Span(target["node"], Ink.BOLD), f": {target['action']}")]
    lines += [line("  ", text) for each in target["links"] for text in _link(each)]
    if target["links"]:
        total, limit = target["total"], target["limit"]
        lines.append(line(f"  at most {total:g} s; each level at most {limit:g} s"))
    if target["reset"]:
        text = f"  watchdog reset: {target['reset']:g} s after its lease expires"
        lines.append(line(text))
    if target["problem"]:
        parts = folded(target["problem"], width - 4)
        lines += [line("  ", Span(text, Ink.BAD)) for text in parts]
    return tuple(lines)


def _link(step: FenceStepDocument) -> Iterator[str]:
    level = f"level {step['level']} " if step["level"] else ""
    later = "" if step["counts"] else ", not waited for"
    seconds = f"{step['seconds']:g} s{later} [{step['source']}]"
    yield f"{level}{step['device'] or '-'}: {step['what']}: {seconds}"


def history_picture(
    entries: list[FencingEntryDocument], now_wall: float, width: int
) -> Picture:
    """Render fencing actions as a table, newest last."""
    rows = [_entry(each, now_wall) for each in entries]
    return table(("WHEN", "NODE", "ACTION", "RESULT", "BY", "REASON"), rows, width)


def _entry(entry: FencingEntryDocument, now_wall: float) -> tuple[Cell, ...]:
    age = now_wall - (entry["ended_wall"] or entry["began_wall"])
    why = "; ".join(filter(None, (entry["reason"], entry["detail"])))
    return (
        f"{span_text(max(0.0, age))} ago",
        entry["target"],
        entry["action"],
        Span(entry["state"], _INKS.get(entry["state"], Ink.PLAIN)),
        entry["delegate"],
        why,
    )


def test_picture(document: FencingTestDocument, width: int) -> Picture:
    """Render the fencing steps for a node, then the result of each device test."""
    lines = list(target_picture(document["target"], width))
    if document["trials"]:
        rows = [
            (
                Span("✔", Ink.GOOD) if each["passed"] else Span("✖", Ink.BAD),
                each["device"],
                each["node"],
                each["text"],
            )
            for each in document["trials"]
        ]
        lines += [EMPTY, *table(("", "DEVICE", "FROM", "RESULT"), rows, width)]
    return tuple(lines)
