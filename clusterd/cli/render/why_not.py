"""Render `explain --why-not`: why a resource is not placed on a given node."""

from collections.abc import Iterator

from clusterd.cli.layout import (
    BLANK_LINE,
    Line,
    Lines,
    Span,
    Style,
    flow_parts,
    line,
    wrap_lines,
)
from clusterd.policy.explain.findings import Check, Subject, WhyNot

_TEXT_COLUMN = 20
"""The column at which a check's description starts."""
_LABELS = {"previous home": "previous node", "copies": "instances"}
"""Display names for `Subject` values, which are fixed because JSON output has them."""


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
        case Subject.MANAGED:
            yield line(
                f"To see why the resource is unmanaged:  clusterctl status {resource}"
            )
        case Subject.QUORUM:
            yield line("The resource will start when quorum is restored.")
        case _:
            return
