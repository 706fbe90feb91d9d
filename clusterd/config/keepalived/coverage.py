"""Report every statement that no converter has used."""

from collections import defaultdict
from difflib import get_close_matches

from clusterd.config.import_report import ImportReport
from clusterd.config.keepalived.keywords import (
    ESSENTIAL,
    HARMLESS,
    KEYWORDS,
    PROCESS_SETTING,
)
from clusterd.config.keepalived.syntax import Statement


def report_unused(block: Statement, report: ImportReport) -> None:
    """Name the unused statements of a block; those with one reason share a note."""
    by_reason: dict[tuple[str, str], list[Statement]] = defaultdict(list)
    overriding = {each.keyword: each for each in block.children if each.is_used}
    for each in block.children:
        if each.is_used:
            report_unused(each, report)
        else:
            reason = _reason(block, each, overriding.get(each.keyword))
            by_reason[each.place.file, reason].append(each)
    for (_, reason), statements in by_reason.items():
        first = statements[0].place
        names = [
            _label(block, each)
            + ("" if each.place == first else f" (line {each.place.line})")
            for each in statements
        ]
        add = report.omitted if reason in HARMLESS else report.left_behind
        if reason in ESSENTIAL and any(e.values or e.children for e in statements):
            add = report.refused
        add(first, f"{', '.join(names)}: {reason}")


def _label(block: Statement, statement: Statement) -> str:
    """Show no values but the names of blocks, because they may be secret."""
    is_named = not block.kind and statement.kind != "list" and statement.name
    return f"`{statement.keyword[:60]}{f' {statement.name}' if is_named else ''}`"


def _reason(block: Statement, statement: Statement, used: Statement | None) -> str:
    known, keyword = KEYWORDS.get(block.kind, {}), statement.keyword
    if keyword in known:
        is_setting = used is not None and statement.kind == "list"
        return (
            f"overridden by line {used.place.line}"
            if used and is_setting
            else known[keyword]
        )
    if near := get_close_matches(keyword[:60], known, n=1, cutoff=0.85):
        return (
            f"unknown keyword, which keepalived ignores too; did you mean `{near[0]}`?"
        )
    if any(keyword in each for each in KEYWORDS.values()):
        return "in the wrong block, where keepalived ignores it too"
    return PROCESS_SETTING if block.kind == "global_defs" else "unknown keyword"
