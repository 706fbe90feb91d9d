"""Parsing and error messages of the parameter types."""

import pytest

from clusterd.ocf.parameter import Choice, Flag, Integer, Seconds, Text, parse_seconds


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        ("3", 3.0),
        ("3s", 3.0),
        ("3 sec", 3.0),
        ("250ms", 0.25),
        ("250 msec", 0.25),
        ("1.5min", 90.0),
        ("2m", 120.0),
        ("1h", 3600.0),
        ("0", 0.0),
    ],
)
def test_durations_accept_the_usual_units(text: str, seconds: float) -> None:
    assert parse_seconds(text) == pytest.approx(seconds)


@pytest.mark.parametrize("text", ["", "soon", "-1s", "inf", "nan", "3 parsecs", "ms"])
def test_invalid_duration_is_rejected(text: str) -> None:
    with pytest.raises(ValueError, match="must be a duration"):
        parse_seconds(text)


@pytest.mark.parametrize("text", ["yes", "TRUE", "on", "1", " y "])
def test_flag_accepts_all_spellings_of_true(text: str) -> None:
    assert Flag(help="x").parse(text) is True


@pytest.mark.parametrize("text", ["no", "False", "off", "0", ""])
def test_flag_accepts_all_spellings_of_false(text: str) -> None:
    assert Flag(help="x").parse(text) is False


def test_invalid_flag_is_rejected() -> None:
    with pytest.raises(ValueError, match="yes or no"):
        Flag(help="x").parse("perhaps")


def test_integer_bounds_are_inclusive() -> None:
    port = Integer(help="x", minimum=1, maximum=65535)

    assert [port.parse("1"), port.parse("65535"), port.parse("")] == [1, 65535, 0]
    with pytest.raises(ValueError, match="at least 1"):
        port.parse("0")
    with pytest.raises(ValueError, match="at most 65535"):
        port.parse("65536")
    with pytest.raises(ValueError, match="whole number"):
        port.parse("0x10")


def test_choice_ignores_case() -> None:
    choice = Choice("off", "warn", "fail", default="off", help="x")

    assert choice.parse(" Warn ") == "warn"
    with pytest.raises(ValueError, match="off, warn, fail"):
        choice.parse("never")


def test_text_is_stripped() -> None:
    assert Text(help="x").parse("  a b ") == "a b"


def test_unset_duration_is_zero() -> None:
    assert Seconds(help="x").parse("") == 0.0
