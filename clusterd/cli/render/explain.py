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
    flow_parts,
    line,
    table,
    wrap_line,
    wrap_lines,
)
from clusterd.model.score import score_text
from clusterd.policy.explain.findings import (
    ActionFinding,
    Check,
    InstanceFinding,
    NodeFinding,
    Subject,
    WhyNot,
)

_TEXT_COLUMN = 20
"""The column at which a check's description starts."""
_LABELS = {"previous home": "previous node", "copies": "instances"}
"""Display names for `Subject` values, which are fixed because JSON output has them."""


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


def render_why_not(results: tuple[WhyNot, ...], width: int, *, is_live: bool) -> Lines:
    """Render the checks of each instance; `is_live` adds suggested commands."""
    lines: list[Line] = []
    for each in results:
        lines += [*_render_instance(each, width, is_live=is_live), BLANK_LINE]
    return wrap_lines(lines[:-1], width, _TEXT_COLUMN)


def _render_instance(result: WhyNot, width: int, *, is_live: bool) -> Iterator[Line]:
    blocking = result.blocking
    yield line(
        Span(result.instance, Style.BOLD), f" {_summary(result)} Checks in order:"
    )
    for place, check in enumerate(result.checks):
        if check is blocking:
            yield _check(check, "✖", Style.BAD, "  ← blocking")
            yield from _underlying_causes(check)
            yield from _remaining_checks(result.checks[place + 1 :], width)
            break
        yield _check(check, "✔", Style.GOOD, "")
    if blocking is not None and is_live:
        yield from _advice(result, blocking)


def _summary(result: WhyNot) -> str:
    name, blocked = result.node, result.blocking is not None
    match (result.is_there, result.shall_be_there):
        case (True, True):
            return f"is on {name}" + (
                ", but a check fails." if blocked else ", and stays."
            )
        case (False, True):
            return f"cannot start on {name} now." if blocked else f"starts on {name}."
        case (True, False):
            return f"is active on {name}, but will not stay there."
        case _:
            return f"will not run on {name} now."


def _label(check: Check) -> str:
    return _LABELS.get(check.subject.value, check.subject.value)


def _check(check: Check, sign: str, style: Style, tail: str) -> Line:
    is_redundant = not check.source or check.source in check.text
    source = "" if is_redundant else f" ({check.source})"
    rule = Span(f"  [{check.rule}]", Style.DIM) if check.rule else ""
    name = f" {_label(check):<15} "
    return line("  ", Span(sign, style), name, f"{check.text}{source}", rule, tail)


def _underlying_causes(check: Check) -> Iterator[Line]:
    behind = check.behind
    while behind is not None:
        yield line(" " * _TEXT_COLUMN, "└ ", f"{_label(behind)}: {behind.text}")
        behind = behind.behind


def _remaining_checks(checks: tuple[Check, ...], width: int) -> Lines:
    """Summarize the checks after the blocking one."""
    labels = [
        f"{_label(check)} ({'ok' if check.passed else check.text})"
        for check in checks
        if check.subject is not Subject.SCORE
    ]
    if not labels:
        return ()
    first, *others = labels
    parts = (line(f"  · remaining checks: {first}"), *(line(f"· {e}") for e in others))
    return flow_parts(parts, width, indent=4, gap=1)


def _advice(result: WhyNot, blocking: Check) -> Iterator[Line]:
    """Yield what would unblock the resource, and the command to run."""
    resource = result.instance.partition(":")[0]
    match blocking.subject:
        case Subject.HOME:
            lost = blocking.source
            yield line(f"The resource will start when fencing of {lost} succeeds.")
            certain = f"If you are CERTAIN that {lost} is powered off:"
            yield line(f"{certain}  clusterctl node confirm-off {lost}")
        case Subject.FAILURES:
            command = f"clusterctl cleanup {resource} --node {result.node}"
            yield line(f"After fixing the cause:  {command}")
        case Subject.LOCATION if blocking.rule == "D11":  # An operator's ban.
            command = f"clusterctl resource unban {resource} {result.node}"
            yield line(f"To lift the ban:  {command}")
        case Subject.NODE:
            yield line(f"To inspect the node:  clusterctl node show {result.node}")
        case Subject.MANAGED if blocking.rule == "HIS-56":  # A failure blocks it.
            yield line(f"After fixing the cause:  clusterctl cleanup {resource}")
        case Subject.MANAGED:
            yield line(
                f"To see why the resource is unmanaged:  clusterctl status {resource}"
            )
        case Subject.QUORUM:
            yield line("The resource will start when quorum is restored.")
        case _:
            return
