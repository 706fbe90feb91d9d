"""Parsing ISO 8601 dates and durations."""

from datetime import UTC, datetime

import pytest

from clusterd.policy.unpack.iso8601 import parse_date, parse_duration, plus_duration

_DAY = datetime(2024, 2, 29, tzinfo=UTC)


@pytest.mark.parametrize(
    ("text", "written"),
    [
        pytest.param("2024-02-29", "2024-02-29T00:00:00", id="calendar"),
        pytest.param("20240229", "2024-02-29T00:00:00", id="calendar, short"),
        pytest.param("2024-060", "2024-02-29T00:00:00", id="day of the year"),
        pytest.param("2024-W09-4", "2024-02-29T00:00:00", id="ISO week"),
        pytest.param("2024-02-29 13:30", "2024-02-29T13:30:00", id="blank"),
        pytest.param("2024-02-29T133059Z", "2024-02-29T13:30:59", id="Z"),
        pytest.param("2024-02-29T13:30:00 +02:00", "2024-02-29T11:30:00", id="zone"),
        pytest.param("2024-02-29T24:00:00", "2024-03-01T00:00:00", id="midnight"),
        pytest.param("T08:00", "2024-02-29T08:00:00", id="only a time: today"),
        pytest.param("epoch", "1970-01-01T00:00:00", id="epoch"),
    ],
)
def test_dates_are_read_as_utc(text: str, written: str) -> None:
    """INP-104."""
    assert parse_date(text, _DAY) == datetime.fromisoformat(f"{written}+00:00")


@pytest.mark.parametrize("text", ["", "tomorrow", "2024-02-30", "2024-02-29T25:00"])
def test_invalid_date_gives_none(text: str) -> None:
    """INP-104."""
    assert parse_date(text, _DAY) is None


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        ("P1DT1S", 86_401),
        ("P1MT1M", 2_592_060),
        ("P10S", 10),
        ("P", None),
        ("P1DS", None),
    ],
)
def test_durations_parse_to_seconds(text: str, seconds: int | None) -> None:
    """INP-13."""
    assert parse_duration(text) == seconds


def test_adding_month_clips_day_to_month_end() -> None:
    """INP-102."""
    start = datetime(2024, 1, 31, tzinfo=UTC)

    end = plus_duration(start, {"months": "1", "days": "1"})

    assert end == datetime(2024, 3, 1, tzinfo=UTC)
