"""Date expressions in rules."""

from datetime import UTC, datetime

import pytest

from clusterd.model.cib import DateExpression
from clusterd.policy.unpack.rules import date_expression_passes, date_spec_passes
from tests.unit.policy.unpack.builders import NOW, unpacked

_MOMENT = datetime(2024, 2, 29, 12, 30, 5, tzinfo=UTC)


@pytest.mark.parametrize(
    ("start", "end", "passes"),
    [
        pytest.param("2024-02-29T12:00:00Z", None, True, id="the start belongs to it"),
        pytest.param(None, "2024-02-29T12:00:00Z", True, id="the end belongs to it"),
        pytest.param("2024-02-29T12:00:01Z", None, False, id="not yet"),
        pytest.param(None, "2024-02-29T11:59:59Z", False, id="no longer"),
        pytest.param(None, None, False, id="a range without ends"),
        pytest.param("someday", None, False, id="malformed"),
    ],
)
def test_a_range_includes_its_ends(
    start: str | None,
    end: str | None,
    passes: bool,  # noqa: FBT001  # The expectation itself.
) -> None:
    """INP-102."""
    expression = DateExpression(start=start, end=end)

    assert date_expression_passes(unpacked(), expression) is passes


def test_duration_replaces_end() -> None:
    """INP-102."""
    expression = DateExpression(
        start="2024-02-29T11:00:00Z", duration={"minutes": "59"}
    )

    assert not date_expression_passes(unpacked(), expression)


@pytest.mark.parametrize(("operation", "passes"), [("gt", False), ("lt", False)])
def test_gt_and_lt_are_strict(
    operation: str,
    passes: bool,  # noqa: FBT001  # The expectation itself.
) -> None:
    """INP-102."""
    now = "2024-02-29T12:00:00Z"
    expression = DateExpression(operation=operation, start=now, end=now)

    assert date_expression_passes(unpacked(), expression) is passes


def test_earliest_future_change_sets_recheck() -> None:
    """INP-106."""
    w = unpacked()

    date_expression_passes(w, DateExpression(start="2024-02-29T14:00:00Z"))
    date_expression_passes(w, DateExpression(end="2024-02-29T13:00:00Z"))

    assert w.recheck == NOW + 3601


@pytest.mark.parametrize(
    ("spec", "passes"),
    [
        pytest.param({}, True, id="nothing asked"),
        pytest.param({"hours": "9-16", "weekdays": "1-5"}, True, id="office hours"),
        pytest.param({"hours": "13-"}, False, id="open end"),
        pytest.param({"hours": "-12"}, True, id="open beginning"),
        pytest.param({"yeardays": "60", "weeks": "9"}, True, id="of the year"),
        pytest.param({"months": "3-x"}, False, id="malformed"),
        pytest.param({"years": "-"}, False, id="a range of nothing"),
    ],
)
def test_date_spec_needs_every_field_to_match(
    spec: dict[str, str],
    passes: bool,  # noqa: FBT001  # The expectation itself.
) -> None:
    """INP-103."""
    assert date_spec_passes(spec, _MOMENT) is passes
