"""Render `clusterctl explain`: node scores, planned actions and failure what-ifs."""

from collections.abc import Iterator

from clusterd.analysis.explanation import PlacementReport
from clusterd.analysis.explanation_text import (
    action_text,
    check_source,
    is_surplus,
    placement_summary,
    ranked_nodes,
    reason_text,
    score_parts,
    score_reason,
    total_text,
    what_if_event,
    what_if_outcome,
)
from clusterd.cli.durations import Calendar, format_timestamp
from clusterd.cli.layout import (
    BLANK_LINE,
    Cell,
    Line,
    Lines,
    Span,
    Style,
    line,
    table,
    wrap_line,
    wrap_lines,
)
from clusterd.model.score import score_text
from clusterd.policy.explain.findings import (
    ActionFinding,
    InstanceFinding,
    NodeFinding,
)


def render_explanation(
    report: PlacementReport, node: str | None, calendar: Calendar, width: int
) -> Lines:
    """Render the whole report; with `node`, show only that node's scores."""
    lines: list[Line] = []
    instances = report.explanation.instances
    taken = {each.node for each in instances if each.node}
    surplus = [each.instance for each in instances if is_surplus(each, taken)]
    if report.explanation.kind == "clone":
        needed = [each for each in instances if each.instance not in surplus]
        lines += _clone_instances(needed, node, width)
    else:
        for instance in instances:
            lines += [*_instance(instance, node, width), BLANK_LINE]
    if surplus and report.explanation.kind == "clone":
        why = "every node that the constraints allow already has an instance"
        lines += [line(f"Not needed: {', '.join(surplus)} ({why})"), BLANK_LINE]
    if not lines:
        lines += [line(f"{report.explanation.resource} has been removed."), BLANK_LINE]
    if report.recovery:
        lines += [*map(line, report.recovery), BLANK_LINE]
    if report.what_if:
        lines.append(line("Would it move if …"))
        is_one = len(report.explanation.instances) == 1
        rows = [
            (f"  {what_if_event(each)}", what_if_outcome(each, is_one=is_one))
            for each in report.what_if
        ]
        lines += [*table(("", ""), rows, width)[1:], BLANK_LINE]
    if report.changed is not None:
        entry = report.changed
        stamp = format_timestamp(entry.at_wall, calendar)
        because = f": {entry.cause}" if entry.cause else ""
        lines += [line(f"Last change: {stamp}, {entry.text}{because}"), BLANK_LINE]
    return wrap_lines(lines[:-1], width)


def _clone_instances(
    instances: list[InstanceFinding], only: str | None, width: int
) -> Iterator[Line]:
    """Render each instance, but an explanation that several share only once."""
    alike: dict[tuple[object, ...], list[InstanceFinding]] = {}
    for each in instances:
        text = tuple(_instance(each, only, width))[1:]
        key = (each.agent, placement_summary(each), text)
        alike.setdefault(key, []).append(each)
    for first, *others in alike.values():
        yield from (*_instance(first, only, width), BLANK_LINE)
        if others:
            names = ", ".join(each.instance for each in others)
            yield from (line(f"The same applies to {names}."), BLANK_LINE)


def _instance(finding: InstanceFinding, only: str | None, width: int) -> Iterator[Line]:
    agent = f" ({finding.agent})" if finding.agent else ""
    yield line(
        Span(finding.instance, Style.BOLD), f"{agent} {placement_summary(finding)}"
    )
    for reason in finding.because:
        yield line(f"  {reason_text(reason)}")
    yield BLANK_LINE
    yield from _score_table(finding, only, width)
    if finding.promotion:
        parts = " · ".join(map(str, finding.promotion))
        yield line(f"  promotion score: {parts}")
    if finding.actions:
        yield BLANK_LINE
        yield line("  next steps")
        yield from (_action(each) for each in finding.actions)


def _score_table(
    finding: InstanceFinding, only: str | None, width: int
) -> Iterator[Line]:
    """Yield the nodes by score, each followed by the causes of its ban."""
    shown = [each for each in ranked_nodes(finding) if only in (None, each.node)]
    rows = [_row(each, finding.node) for each in shown]
    lines = table(("", "node", "score", "reason"), rows)
    column = sum(len(span.text) for span in lines[0][:-1]) + 2  # Start of `reason`.
    indent = " " * column
    yield line("  ", *lines[0])
    for each, row in zip(shown, lines[1:], strict=True):
        yield from wrap_line(line("  ", *row), width, column)
        waits = each.blocking if each.node == finding.node else None
        if waits is not None:
            yield line(indent, "└ waiting: ", waits.text, check_source(waits))
            continue
        behind = each.blocking.behind if each.blocking is not None else None
        while behind is not None:
            yield line(indent, "└ ", behind.text)
            behind = behind.behind


def _row(finding: NodeFinding, chosen: str | None) -> tuple[Cell, ...]:
    is_chosen = finding.node == chosen
    name = Span(finding.node, Style.BOLD if is_chosen else Style.PLAIN)
    if is_chosen:
        return "▶", name, score_text(finding.total or 0), score_parts(finding)
    return " ", name, total_text(finding), score_reason(finding)


def _action(finding: ActionFinding) -> Line:
    text = f"    {action_text(finding)}"
    waits = ", ".join(f"{each.action} ({each.origin})" for each in finding.waits_for)
    return line(text, Span(f"  after {waits}", Style.DIM) if waits else "")
