"""Render the output of `clusterctl fencing`."""

from collections.abc import Iterator

from clusterd.cli.durations import format_span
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
    wrap_text,
)
from clusterd.state.fencing_documents import (
    FenceDeviceDocument,
    FenceStepDocument,
    FencingDocument,
    FencingEntryDocument,
    FencingTestDocument,
    TargetDocument,
)
from clusterd.state.name_lists import abbreviate

_RECENT = 5
_STYLES = {"succeeded": Style.GOOD, "failed": Style.BAD, "pending": Style.WARN}


def render_fencing_status(document: FencingDocument, width: int) -> Lines:
    """Render the fence devices, each node's timeouts and recent fencing actions."""
    lines: list[Line] = [*wrap_lines([_headline(document)], width)]
    for text in (*document["faults"], *document["advice"]):
        first, *rest = wrap_text(text, width - 4)
        lines += [line(" ", Span("⚠", Style.WARN), " ", first)]
        lines += [line("   ", more) for more in rest]
    if document["devices"]:
        lines += [BLANK_LINE, *render_devices(document["devices"], width)]
    for each in _merge_identical(document["targets"]):
        if document["devices"] or each["reset"]:
            lines += [BLANK_LINE, *_render_target(each, width)]
    if document["fencings"]:
        recent = document["fencings"][-_RECENT:]
        lines += [
            BLANK_LINE,
            *render_fencing_history(recent, document["now_wall"], width),
        ]
    return tuple(lines)


def _headline(document: FencingDocument) -> Line:
    problems = [each["node"] for each in document["targets"] if each["problem"]]
    if not document["enabled"]:
        return line(Span("fencing is disabled", Style.WARN), " (property fencing)")
    if not document["devices"] and document["faults"]:
        return line(Span("no fence device can be used", Style.BAD))
    if not document["devices"]:
        text = (
            "no fence device: failover relies on a lost node stopping its own resources"
        )
        return line(Span(text, Style.WARN))
    failures = _device_failures(document["devices"])
    if problems:
        text = f"cannot be fenced: {', '.join(problems)}"
        return line(Span(text, Style.BAD), f"; {failures}" if failures else "")
    ended = {e["target"]: e for e in document["fencings"] if e["state"] != "pending"}
    if failed := [name for name, each in ended.items() if each["state"] == "failed"]:
        text = f"the latest attempt to fence {', '.join(failed)} has failed"
        return line(Span(text, Style.BAD))
    if failures:
        return line(Span(failures, Style.WARN), "; other devices can fence every node")
    return line(Span("every node can be fenced", Style.GOOD))


def _device_failures(devices: list[FenceDeviceDocument]) -> str:
    """Name the devices that fail, with the reason of the first; empty if none does."""
    failing = {each["name"]: each["failure"] for each in devices if "failure" in each}
    if not failing:
        return ""
    first, *others = failing
    also = f"; also failing: {abbreviate(others)}" if others else ""
    return f"{first} fails: {failing[first]}{also}"


def _merge_identical(targets: list[TargetDocument]) -> Iterator[TargetDocument]:
    """Yield one entry for each set of nodes with identical fencing."""
    while targets:
        first, *rest = targets
        same = [each for each in targets if {**each, "node": first["node"]} == first]
        yield {**first, "node": ", ".join(each["node"] for each in same)}
        targets = [each for each in rest if each not in same]


def render_devices(devices: list[FenceDeviceDocument], width: int) -> Lines:
    """Render the fence devices as a table."""
    rows = [
        (
            each["name"],
            each["agent"],
            " ".join(each["hosts"]) or f"dynamic ({each['check']})",
            Span("fails", Style.BAD)
            if "failure" in each
            else ", ".join(each["runs_on"]) or Span("not monitored", Style.WARN),
        )
        for each in devices
    ]
    return table(("DEVICE", "AGENT", "NODES", "MONITORED BY"), rows, width)


def _render_target(target: TargetDocument, width: int) -> Lines:
    """Render one node's fencing steps with their timeouts, then the total."""
    lines = [line(Span(target["node"], Style.BOLD), f": {target['action']}")]
    lines += [line("  ", _format_step(each)) for each in target["links"]]
    if target["links"]:
        lines.append(line(f"  fencing takes at most {target['total']:g} s in total"))
    if target["reset"]:
        text = (
            f"  self-fencing: the watchdog resets the node {target['reset']:g} s after"
            " its lease (permission to run resources) expires"
        )
        lines.append(line(text))
    if target["problem"]:
        parts = wrap_text(target["problem"], width - 4)
        lines += [line("  ", Span(text, Style.BAD)) for text in parts]
    return tuple(lines)


def _format_step(step: FenceStepDocument) -> str:
    level = f"level {step['level']} " if step["level"] else ""
    later = "" if step["counts"] else ", not waited for"
    seconds = f"{step['seconds']:g} s{later} [{step['source']}]"
    return f"{level}{step['device'] or '-'}: {step['what']}: {seconds}"


def render_fencing_history(
    entries: list[FencingEntryDocument], now_wall: float, width: int
) -> Lines:
    """Render fencing actions as a table, newest last."""
    rows = [_entry(each, now_wall) for each in entries]
    return table(("WHEN", "NODE", "ACTION", "RESULT", "BY", "REASON"), rows, width)


def _entry(entry: FencingEntryDocument, now_wall: float) -> tuple[Cell, ...]:
    age = now_wall - (entry["ended_wall"] or entry["began_wall"])
    why = "; ".join(filter(None, (entry["reason"], entry["detail"])))
    return (
        f"{format_span(max(0.0, age))} ago",
        entry["target"],
        entry["action"],
        Span(entry["state"], _STYLES.get(entry["state"], Style.PLAIN)),
        entry["delegate"],
        why,
    )


def render_fencing_test(document: FencingTestDocument, width: int) -> Lines:
    """Render the fencing steps for a node, then the result of each device test."""
    lines = list(_render_target(document["target"], width))
    if document["trials"]:
        rows = [
            (
                Span("✔", Style.GOOD) if each["passed"] else Span("✖", Style.BAD),
                each["device"],
                each["node"],
                each["text"],
            )
            for each in document["trials"]
        ]
        lines += [BLANK_LINE, *table(("", "DEVICE", "FROM", "RESULT"), rows, width)]
    return tuple(lines)
