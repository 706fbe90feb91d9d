"""Property tests for loading, writing and comparing configurations."""

import pytest
import yaml
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from jsonschema import Draft202012Validator

from clusterd.config.diagnostic import Severity
from clusterd.config.diff import diff
from clusterd.config.json_schema import json_schema
from clusterd.config.loader import load
from clusterd.config.report import split_lines
from clusterd.config.values import duration_text, read_duration
from clusterd.config.writer import write
from clusterd.model.configuration import Configuration
from tests.properties.configurations import configurations, damaged
from tests.properties.load_balancers import balancer_texts

SLOW = settings(
    max_examples=20, deadline=None, suppress_health_check=[HealthCheck.too_slow]
)


@SLOW
@given(configurations())
def test_write_then_load_round_trips(configuration: Configuration) -> None:
    loaded = load(write(configuration), file="c.yaml", metadata=None)

    assert loaded.configuration == configuration, [
        e.render() for e in loaded.diagnostics
    ]


@SLOW
@given(configurations())
def test_canonical_yaml_is_stable(configuration: Configuration) -> None:
    text = write(configuration)

    again = load(text, file="c.yaml", metadata=None).configuration

    assert again is not None
    assert write(again) == text


@pytest.mark.variation
@SLOW
@given(configurations())
def test_canonical_yaml_matches_json_schema(configuration: Configuration) -> None:
    document = yaml.safe_load(write(configuration))

    faults = [each.message for each in VALIDATOR.iter_errors(document)]

    assert not faults


VALIDATOR = Draft202012Validator(json_schema())


@pytest.mark.variation
@SLOW
@given(configurations(), configurations())
def test_diff_is_empty_only_for_equal_configurations(
    left: Configuration, right: Configuration
) -> None:
    assert diff(left, left) == ()
    assert (diff(left, right) == ()) == (left == right)


@pytest.mark.variation
@SLOW
@given(balancer_texts(), balancer_texts())
def test_load_balancers_round_trip_and_differ_only_if_unequal(
    text: str, other_text: str
) -> None:
    def loaded(text: str) -> Configuration:
        found = load(text, file="c.yaml", metadata=None)
        assert found.configuration, [each.render() for each in found.diagnostics]
        return found.configuration

    configuration, other = loaded(text), loaded(other_text)
    written = write(configuration)

    assert loaded(written) == configuration
    assert write(loaded(written)) == written
    assert diff(configuration, loaded(written)) == ()
    assert (diff(configuration, other) == ()) == (configuration == other)
    VALIDATOR.validate(yaml.safe_load(written))


@given(st.floats(0, 31_000_000))
def test_duration_round_trips_exactly(seconds: float) -> None:
    assert read_duration(duration_text(seconds)) == seconds


@settings(max_examples=300, deadline=None)
@given(damaged())
def test_damaged_text_loads_or_has_located_errors(text: str) -> None:
    loaded = load(text, file="c.yaml", metadata={})

    lines = split_lines(text.removeprefix("\ufeff"))
    errors = [e for e in loaded.diagnostics if e.severity is Severity.ERROR]
    assert (loaded.configuration is None) == bool(errors)
    for each in loaded.diagnostics:
        assert 1 <= each.span.line <= len(lines)
        assert 1 <= each.span.column <= len(lines[each.span.line - 1]) + 1
        assert each.excerpt == lines[each.span.line - 1]
        assert "^" in each.render()


@settings(max_examples=100, deadline=None)
@given(st.binary(max_size=200))
def test_random_bytes_load_or_have_diagnostics(data: bytes) -> None:
    loaded = load(data, file="c.yaml", metadata=None)

    assert loaded.configuration is not None or loaded.diagnostics


@settings(max_examples=100, deadline=None)
@given(damaged())
def test_any_loadable_text_round_trips(text: str) -> None:
    first = load(text, file="c.yaml", metadata=None).configuration
    if first is None:
        return

    again = load(write(first), file="w.yaml", metadata=None)

    assert again.configuration == first
