"""Render `clusterctl explain`: node scores, planned actions and failure what-ifs."""

from collections.abc import Iterator

from clusterd.cli.durations import Calendar, format_seconds, format_timestamp
from clusterd.cli.explanation import PlacementReport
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
from clusterd.model.reason import Reason, ScorePart
from clusterd.model.score import INFINITY, score_text
from clusterd.policy.events import NodeChange
from clusterd.policy.explain.findings import (
    ActionFinding,
    Check,
    InstanceFinding,
    NodeFinding,
    Subject,
)
from clusterd.policy.explain.what_if import WhatIf


def render_explanation(
    report: PlacementReport, node: str | None, calendar: Calendar, width: int
) -> Lines:
    """Render the whole report; with `node`, show only that node's scores."""
    lines: list[Line] = []
    instances = report.explanation.instances
    taken = {each.node for each in instances if each.node}
    surplus = [each.instance for each in instances if _is_surplus(each, taken)]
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
            (f"  {_event(each)}", _outcome(each, is_one=is_one))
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
        key = (each.agent, _placement_summary(each), text)
        alike.setdefault(key, []).append(each)
    for first, *others in alike.values():
        yield from (*_instance(first, only, width), BLANK_LINE)
        if others:
            names = ", ".join(each.instance for each in others)
            yield from (line(f"The same applies to {names}."), BLANK_LINE)


def _is_surplus(finding: InstanceFinding, taken: set[str]) -> bool:
    """Tell whether a stopped instance is banned from all nodes that are not `taken`."""
    if finding.now or finding.node is not None or not taken:
        return False
    return all(
        each.blocking is not None and each.blocking.subject is Subject.LOCATION
        for each in finding.nodes
        if each.node not in taken
    )


def _instance(finding: InstanceFinding, only: str | None, width: int) -> Iterator[Line]:
    agent = f" ({finding.agent})" if finding.agent else ""
    yield line(
        Span(finding.instance, Style.BOLD), f"{agent} {_placement_summary(finding)}"
    )
    for reason in finding.because:
        yield line(f"  {_reason(reason)}")
    yield BLANK_LINE
    yield from _score_table(finding, only, width)
    if finding.promotion:
        parts = " · ".join(_part(each) for each in finding.promotion)
        yield line(f"  promotion score: {parts}")
    if finding.actions:
        yield BLANK_LINE
        yield line("  next steps")
        yield from (_action(each) for each in finding.actions)


def _placement_summary(finding: InstanceFinding) -> str:
    places = " ".join(node for node, _ in finding.now)
    role = finding.now[0][1].lower() if finding.now else "stopped"
    here = f"is {role} on {places}" if places else "is stopped"
    if finding.starting and len(finding.starting) == len(finding.now):
        here = f"is starting on {places}"
    if finding.lost and len(finding.lost) == len(finding.now):
        here = f"was {role} on {places}, which is lost"
    if finding.node is None:
        return f"{here}, and will not run anywhere, because:"
    if [finding.node] == [node for node, _ in finding.now]:
        later = finding.role.lower()
        return f"{here}{f', and will be {later}' if later != role else ''}, because:"
    return f"{here}, and will be {finding.role.lower()} on {finding.node}, because:"


def _score_table(
    finding: InstanceFinding, only: str | None, width: int
) -> Iterator[Line]:
    """Yield the nodes by score, each followed by the causes of its ban."""
    shown = [each for each in finding.nodes if only in (None, each.node)]
    shown.sort(
        key=lambda each: (each.node != finding.node, -_sort_score(each), each.node)
    )
    rows = [_row(each, finding.node) for each in shown]
    lines = table(("", "node", "score", "reason"), rows)
    column = sum(len(span.text) for span in lines[0][:-1]) + 2  # Start of `reason`.
    indent = " " * column
    yield line("  ", *lines[0])
    for each, row in zip(shown, lines[1:], strict=True):
        yield from wrap_line(line("  ", *row), width, column)
        waits = each.blocking if each.node == finding.node else None
        if waits is not None:
            yield line(indent, "└ waiting: ", waits.text, _source(waits))
            continue
        behind = each.blocking.behind if each.blocking is not None else None
        while behind is not None:
            yield line(indent, "└ ", behind.text)
            behind = behind.behind


def _sort_score(finding: NodeFinding) -> int:
    return -INFINITY - 1 if finding.total is None else finding.total


def _row(finding: NodeFinding, chosen: str | None) -> tuple[Cell, ...]:
    is_chosen = finding.node == chosen
    name = Span(finding.node, Style.BOLD if is_chosen else Style.PLAIN)
    if is_chosen:
        return "▶", name, score_text(finding.total or 0), _parts(finding)
    return " ", name, _total(finding), _score_reason(finding)


def _total(finding: NodeFinding) -> Cell:
    blocking = finding.blocking
    is_banned = blocking is not None and blocking.subject is not Subject.SCORE
    if finding.total is None or finding.total <= -INFINITY or is_banned:
        return (
            "never"
            if blocking is None or blocking.subject in _PERMANENT_BANS
            else "not now"
        )
    return score_text(finding.total)


_PERMANENT_BANS = (
    Subject.LOCATION,
    Subject.COLOCATION,
    Subject.FAILURES,
    Subject.SCORE,
)


def _score_reason(finding: NodeFinding) -> str:
    """Return the reason for the node's ban, or else its score components."""
    blocking = finding.blocking
    if blocking is not None and blocking.subject is not Subject.SCORE:
        return f"{blocking.text}{_source(blocking)}"
    return _parts(finding)


def _parts(finding: NodeFinding) -> str:
    return " · ".join(_part(each) for each in finding.parts) or "no preference"


def _part(part: ScorePart) -> str:
    source = f" {part.source}" if part.source else ""
    return f"{part.what}{source} {score_text(part.score)}"


def _source(check: Check) -> str:
    """Return the check's source in parentheses, unless its text already names it."""
    is_redundant = not check.source or check.source in check.text
    return "" if is_redundant else f" ({check.source})"


def _reason(reason: Reason) -> str:
    source = f" ({reason.source})" if reason.source else ""
    rule = f"  [{reason.rule}]" if reason.rule else ""
    return f"{reason.text}{source}{rule}"


def _action(finding: ActionFinding) -> Line:
    every = f" every {finding.interval_ms / 1000:g} s" if finding.interval_ms else ""
    where = f" on {finding.node}" if finding.node else ""
    why = f": {finding.reasons[0].text}" if finding.reasons else ""
    is_probe = finding.task == "monitor" and not finding.interval_ms
    task = "probe" if is_probe else finding.task
    text = f"    {task} {finding.instance}{every}{where}{why}"
    waits = ", ".join(f"{each.action} ({each.origin})" for each in finding.waits_for)
    return line(text, Span(f"  after {waits}", Style.DIM) if waits else "")


def _event(finding: WhatIf) -> str:
    labels = {
        NodeChange.FAIL: "goes down",
        NodeChange.DOWN: "is switched off",
        NodeChange.UP: "comes back",
    }
    return f"{finding.node} {labels[finding.change]}"


def _outcome(finding: WhatIf, *, is_one: bool) -> str:
    if not finding.serves:
        why = "" if finding.has_quorum else ": there would be no quorum"
        return f"→ it would not run anywhere{why}"
    if not finding.moves and finding.promoted is None:
        return "→ no, it stays"
    ends = [
        f"{each.instance}: {' '.join(each.then) or 'stopped'}" for each in finding.moves
    ]
    if is_one and finding.moves:
        ends = [" ".join(finding.moves[0].then) or "stopped: no other node may run it"]
    if finding.promoted is not None:
        nodes = " ".join(finding.promoted)
        ends.append(f"promoted on {nodes}" if nodes else "no promoted instance")
    time = ""
    if finding.seconds:
        about = "about" if finding.is_known else "at least"
        time = f" in {about} {format_seconds(finding.seconds)}"
    condition = ", if a retry succeeds" if finding.needs_retry else ""
    return f"→ {', '.join(ends)}{time}{condition}"
