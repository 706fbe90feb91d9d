"""Collecting diagnostics: order, limit and suggestions."""

import pytest

from clusterd.config.diagnostic import Code, Span
from clusterd.config.report import SHOWN_MAX, Report, suggestion


def test_diagnostics_are_sorted_by_position() -> None:
    report = Report("f", ("a", "b"))
    report.error(Code.BAD_VALUE, "second", Span(2, 1))
    report.warn(Code.NO_EFFECT, "first", Span(1, 1))

    assert [each.message for each in report.diagnostics()] == ["first", "second"]


def test_omitted_diagnostics_are_counted() -> None:
    report = Report("f", ("a",))
    for number in range(SHOWN_MAX + 7):
        report.error(Code.BAD_VALUE, str(number), Span(1, 1))

    found = report.diagnostics()

    assert len(found) == SHOWN_MAX + 1
    assert found[-1].code is Code.TOO_MANY
    assert found[-1].message == "7 more diagnostics are not shown"


def test_identical_diagnostic_is_recorded_once() -> None:
    report = Report("f", ("a",))
    report.error(Code.BAD_VALUE, "wrong", Span(1, 1))
    report.error(Code.BAD_VALUE, "wrong", Span(1, 1))

    assert len(report.diagnostics()) == 1


def test_warning_is_not_an_error() -> None:
    report = Report("f", ("a",))
    report.warn(Code.NO_EFFECT, "odd", Span(1, 1))

    assert not report.has_errors


def test_missing_path_uses_parent_span() -> None:
    report = Report("f", ("a",))
    report.record_span(("resources", "vip"), Span(3, 3))

    assert report.span_of("resources", "vip", "params", "ip") == Span(3, 3)
    assert report.span_of("nodes") == Span(1, 1)


@pytest.mark.parametrize(
    ("name", "hint"),
    [
        pytest.param("on_doubt", "did you mean `on-doubt`?", id="underscore"),
        pytest.param("ON-DOUBT", "did you mean `on-doubt`?", id="upper case"),
        pytest.param("zzz", "valid names: `on-doubt`, `release`", id="nothing near"),
    ],
)
def test_suggestion_is_closest_name_or_full_list(name: str, hint: str) -> None:
    assert suggestion(name, ["release", "on-doubt"]) == hint


def test_long_name_list_gives_no_hint() -> None:
    assert suggestion("zzz", [f"resource{n}" for n in range(50)]) is None
