"""Parsing CIB values."""

import pytest

from clusterd.model.inheritance import parse_timeout
from clusterd.model.score import INFINITY
from clusterd.policy.unpack.values import (
    is_true,
    parse_bool,
    parse_int,
    parse_interval,
    parse_role,
    parse_score,
    seconds,
)
from clusterd.policy.world.enums import Role
from tests.unit.policy.unpack.builders import unpacked


@pytest.mark.parametrize(
    ("text", "value"),
    [("Yes", True), ("ON", True), ("1", True), ("n", False), ("0", False)],
)
def test_booleans_ignore_case(text: str, value: bool) -> None:  # noqa: FBT001  # The value itself.
    """INP-10."""
    assert parse_bool(text) is value


@pytest.mark.parametrize("text", [None, "", "truth", " true"])
def test_an_invalid_boolean_is_not_true(text: str | None) -> None:
    """INP-10."""
    assert parse_bool(text) is None
    assert not is_true(text)


@pytest.mark.parametrize(
    ("text", "value"),
    [(" 12abc", 12), ("-3", -3), ("+4.9", 4), ("abc", None), ("", None)],
)
def test_integer_ignores_trailing_text(text: str, value: int | None) -> None:
    """INP-11."""
    assert parse_int(text) == value


@pytest.mark.parametrize(
    ("text", "score"),
    [
        pytest.param("INFINITY", INFINITY, id="always"),
        pytest.param("-INFINITY", -INFINITY, id="never"),
        pytest.param("2000000", INFINITY, id="clamped"),
        pytest.param("infinity", 7, id="the word is case-sensitive"),
        pytest.param(None, 7, id="missing"),
        pytest.param("red", 0, id="a colour without a strategy"),
    ],
)
def test_scores_are_clamped_or_the_default(text: str | None, score: int) -> None:
    """INP-12."""
    assert parse_score(None, text, 7) == score


def test_colours_follow_health_strategy() -> None:
    """INP-61."""
    w = unpacked(options={"node-health-strategy": "custom", "node-health-yellow": "-7"})

    assert [parse_score(w, colour) for colour in ("RED", "Yellow", "green")] == [
        -INFINITY,
        -7,
        0,
    ]


@pytest.mark.parametrize(
    ("text", "milliseconds"),
    [
        pytest.param("10", 10_000, id="seconds are the default"),
        pytest.param("10 sec", 10_000, id="prefix of the unit"),
        pytest.param("250ms", 250, id="ms before m"),
        pytest.param("1999us", 1, id="microseconds are cut"),
        pytest.param("2min", 120_000, id="minutes"),
        pytest.param("1.9h", 3_600_000, id="a fraction is skipped"),
        pytest.param("PT1M30S", 90_000, id="ISO 8601"),
        pytest.param("P1M", 2_592_000_000, id="a month has 30 days"),
        pytest.param("-5s", 0, id="negative"),
        pytest.param("5 parsecs", 0, id="unknown unit"),
        pytest.param(None, 0, id="missing"),
    ],
)
def test_intervals_become_milliseconds(text: str | None, milliseconds: int) -> None:
    """INP-13."""
    assert parse_interval(text) == milliseconds


@pytest.mark.parametrize(
    ("text", "milliseconds"),
    [
        ("30s", 30_000),
        ("0", 20_000),
        ("soon", 20_000),
        ("PT1M", 20_000),
        (None, 20_000),
    ],
)
def test_missing_invalid_or_zero_timeout_is_twenty_seconds(
    text: str | None, milliseconds: int
) -> None:
    """INP-14."""
    assert parse_timeout(text) == milliseconds


@pytest.mark.parametrize(
    ("milliseconds", "rounded"), [(0, 0), (1, 1), (999, 1), (1499, 1), (1500, 2)]
)
def test_seconds_round_half_up_with_minimum_one(
    milliseconds: int, rounded: int
) -> None:
    """INP-15."""
    assert seconds(milliseconds) == rounded


def test_legacy_role_names_are_accepted() -> None:
    """INP-16."""
    assert parse_role("Slave") is parse_role("unpromoted") is Role.UNPROMOTED
    assert parse_role("MASTER") is Role.PROMOTED
    assert parse_role(None) is Role.UNKNOWN


def test_invalid_role_raises() -> None:
    """INP-16."""
    with pytest.raises(ValueError, match="leader"):
        parse_role("leader")
