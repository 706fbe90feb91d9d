"""Parsing and formatting of scalar values."""

import pytest

from clusterd.config.values import (
    InvalidValueError,
    duration_text,
    read_duration,
    read_flag,
    read_name,
    read_score,
    score_text,
)
from clusterd.model.score import INFINITY


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        ("10s", 10.0),
        ("200ms", 0.2),
        ("5m", 300.0),
        ("1h", 3600.0),
        ("1d", 86400.0),
        ("1m30s", 90.0),
        ("1.5s", 1.5),
        ("0", 0.0),
    ],
)
def test_duration_is_parsed(text: str, seconds: float) -> None:
    assert read_duration(text) == seconds


@pytest.mark.parametrize("text", ["10", "ten", "-5s", "5 x", "1y", "", "s", "9999d"])
def test_invalid_duration_is_rejected(text: str) -> None:
    with pytest.raises(InvalidValueError):
        read_duration(text)


@pytest.mark.parametrize(
    ("seconds", "text"),
    [(0.2, "200ms"), (90.0, "90s"), (300.0, "5m"), (7200.0, "2h"), (0.0, "0s")],
)
def test_duration_uses_largest_exact_unit(seconds: float, text: str) -> None:
    assert duration_text(seconds) == text


@pytest.mark.parametrize(
    ("text", "score"),
    [
        ("100", 100),
        ("-30", -30),
        ("inf", INFINITY),
        ("-inf", -INFINITY),
        ("-.inf", -INFINITY),
        ("INFINITY", INFINITY),
        ("mandatory", INFINITY),
        ("strongly", 1000),
        ("1000000", INFINITY),
    ],
)
def test_score_is_parsed_and_round_trips(text: str, score: int) -> None:
    assert read_score(text) == score
    assert read_score(score_text(score)) == score


@pytest.mark.parametrize("text", ["1000001", "much", "1.5", ""])
def test_invalid_score_is_rejected(text: str) -> None:
    with pytest.raises(InvalidValueError):
        read_score(text)


def test_yaml_boolean_spellings_are_accepted() -> None:
    assert all(read_flag(text) for text in ("true", "Yes", "on"))
    assert not any(read_flag(text) for text in ("false", "no", "OFF"))


@pytest.mark.parametrize("name", ["a:1", "-a", ".a", "a b", "a/b", "", "x" * 200, "é"])
def test_invalid_name_is_rejected(name: str) -> None:
    with pytest.raises(InvalidValueError):
        read_name(name)
