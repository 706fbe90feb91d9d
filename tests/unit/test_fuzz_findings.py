"""Inputs on which fuzzing once made a parser raise an undocumented error."""

import pytest

from clusterd.config.cib.convert_values import interval_of
from clusterd.model.score import INFINITY
from clusterd.policy.unpack.values import parse_score
from tests.bench.fuzz_values import GALERA, PARSERS

LONG = "9" * 5000
"""More digits than `int` converts."""


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("date", "0001-000"),
        ("date", "9999-12-31 24:00Z"),
        ("grastate", GALERA.replace(": 7", ": \xb2")),
        ("grastate", GALERA.replace(": 7", ": N")),
        ("date-spec", "N"),
        ("date-spec", "N-"),
    ],
)
def test_invalid_value_gives_no_result(name, text):
    parse, _, _ = PARSERS[name]

    assert not parse(text.replace("N", LONG))


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("members", "n1=a:N"),
        ("members", "n1=a:\xb2"),
        ("address", "n1:N"),
        ("result", "db_monitor_0@n1=N"),
        ("timestamp", "0001-01-01T00:00+01"),
        ("runner", "B"),
        ("erlang", "F123"),
    ],
)
def test_invalid_value_raises_the_documented_error(name, text):
    parse, error, _ = PARSERS[name]

    with pytest.raises(error):
        parse(text.replace("N", LONG).replace("B", "[" * 100_000))


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("expression", "integer 5 N"),
        ("expression", "version 1.2 1.N"),
        ("date-spec", "0-N"),
        ("interval", "Ns"),
        ("interval", "PTNM"),
        ("result", "db_monitor_N@n1=0"),
    ],
)
def test_very_long_number_counts_as_large(name, text):
    parse, _, _ = PARSERS[name]

    assert parse(text.replace("N", LONG))


def test_very_long_score_keeps_its_sign_and_ignores_leading_zeros():
    scores = [parse_score(None, e) for e in (LONG, f"-{LONG}", "0" * 5000 + "7")]

    assert scores == [INFINITY, -INFINITY, 7]


def test_import_rejects_a_very_long_period():
    assert interval_of(f"P{LONG}D") is None
