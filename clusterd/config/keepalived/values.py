"""Read the value of a statement, and report one that is invalid."""

import re

from clusterd.config.import_report import ImportReport
from clusterd.config.keepalived.syntax import Statement, refuse_placeholder

SECONDS_MAX = 86400


def read_word(statement: Statement | None, report: ImportReport) -> str:
    """Return the only value; empty if there is none. Raises KeepalivedError."""
    if statement is None:
        return ""
    refuse_placeholder(statement.place, " ".join(statement.values))
    if not statement.values:
        report.left_behind(statement.place, f"`{statement.keyword}` has no value")
    report_surplus(statement, 1, report)
    return statement.name


def report_surplus(statement: Statement, count: int, report: ImportReport) -> None:
    """Report the values after the first `count`."""
    if surplus := " ".join(statement.values[count:]):
        report.left_behind(
            statement.place,
            f"`{surplus}` after `{statement.keyword}`, which keepalived ignores too",
        )


def parse_integer(text: str, low: int, high: int) -> int | None:
    """Return the integer if it is within the limits."""
    is_valid = re.fullmatch("[+-]?[0-9]{1,10}", text) and low <= int(text) <= high
    return int(text) if is_valid else None


def read_integer(
    statement: Statement | None, low: int, high: int, report: ImportReport
) -> int | None:
    """Return the value if it is an integer within the limits."""
    text = read_word(statement, report)
    number = parse_integer(text, low, high)
    if statement is not None and text and number is None:
        _report_invalid(statement, f"an integer from {low} to {high}", report)
    return number


def read_seconds(statement: Statement | None, report: ImportReport) -> float:
    """Return the value if it is a time, else 0."""
    text = read_word(statement, report)
    found = re.fullmatch(r"([0-9]{0,9}\.?[0-9]{1,9})s?", text)
    if found and float(found[1]) <= SECONDS_MAX:
        return float(found[1]) and max(float(found[1]), 0.1)
    if statement is not None and text:
        _report_invalid(statement, f"a number of seconds up to {SECONDS_MAX}", report)
    return 0.0


def duration(seconds: float) -> str:
    """Return a time as the configuration and the agents take it."""
    milliseconds = round(seconds * 1000)
    return f"{milliseconds}ms" if milliseconds % 1000 else f"{milliseconds // 1000}s"


def _report_invalid(statement: Statement, expected: str, report: ImportReport) -> None:
    report.left_behind(
        statement.place,
        f"`{statement.keyword} {statement.name}` is not {expected}; the default"
        " applies",
    )
