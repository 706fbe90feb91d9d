"""Galera's provider options are read as Galera writes them."""

import pytest

from clusterd.builtin_agents.galera.settings import parse_period


@pytest.mark.parametrize(
    ("text", "seconds"),
    [("PT3S", 3), ("PT0.5S", 0.5), ("PT1M", 60), ("PT1H1M30S", 3690), ("2.5", 2.5)],
)
def test_period_is_converted_to_seconds(text, seconds):
    assert parse_period(text) == seconds


@pytest.mark.parametrize("text", ["", "PT", "3S", "PT3", "PT-3S", "nan"])
def test_invalid_period_has_no_value(text):
    assert parse_period(text) is None
