"""Parsing and formatting of durations and times of day."""

import time

import pytest

from clusterd.cli.durations import (
    format_clock,
    format_seconds,
    format_span,
    parse_duration,
    parse_future,
)

NOON = 1_700_049_600.0  # 2023-11-15 12:00:00 UTC


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        ("15", 15.0),
        ("200ms", 0.2),
        ("90s", 90.0),
        ("15min", 900.0),
        ("2h", 7200.0),
        ("1d12h", 129_600.0),
        ("1d 12h", 129_600.0),
        ("0.5h", 1800.0),
        (" 2H ", 7200.0),
    ],
)
def test_valid_duration_is_parsed(text: str, seconds: float) -> None:
    assert parse_duration(text) == pytest.approx(seconds)


@pytest.mark.parametrize(
    "text", ["", "soon", "2 fortnights", "h2", "-5s", "1h!", "5s3"]
)
def test_invalid_duration_raises_value_error(text: str) -> None:
    with pytest.raises(ValueError, match=r"invalid duration|unknown time unit"):
        parse_duration(text)


@pytest.mark.parametrize(
    ("text", "ahead"),
    [
        pytest.param("13:30", 5400.0, id="later today"),
        pytest.param("11:00", 82_800.0, id="tomorrow, because it has passed"),
        pytest.param("12:00", 86_400.0, id="now means tomorrow"),
        pytest.param("2h", 7200.0, id="a duration from now"),
    ],
)
def test_time_of_day_resolves_to_next_occurrence(text: str, ahead: float) -> None:
    assert parse_future(text, NOON, time.gmtime) == NOON + ahead


@pytest.mark.parametrize(
    ("seconds", "text"),
    [
        (-3, "0s"),
        (41, "41s"),
        (720, "12min"),
        (11_100, "3h 05min"),
        (273_600, "3d 04h"),
    ],
)
def test_span_has_at_most_two_units(seconds: float, text: str) -> None:
    assert format_span(seconds) == text


def test_short_durations_keep_tenths_of_a_second() -> None:
    assert [format_seconds(each) for each in (0.21, 9.94, 12.3, 600)] == [
        "0.2 s",
        "9.9 s",
        "12 s",
        "10min",
    ]


def test_clock_includes_date_only_when_far_from_now() -> None:
    assert format_clock(NOON, NOON + 60, time.gmtime) == "12:00"
    assert format_clock(NOON, NOON + 90_000, time.gmtime) == "2023-11-15 12:00"
