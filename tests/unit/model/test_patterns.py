"""Patterns on which `re` backtracks for hours are matched in few steps."""

import re

import pytest

from clusterd.model.pattern_program import Program, parse
from clusterd.model.patterns import STEPS_MAX, compile_pattern
from clusterd.model.rule_matching import pattern_matcher

NAME = "openstack-cinder-volume-backend-ceph-primary"


@pytest.mark.parametrize("text", ["^([a-z]+-?)+$", "(a|aa)+$", "(a*)*b", "a*a*a*a*a*b"])
def test_steps_grow_linearly_with_the_name(text):
    pattern = compile_pattern(text)
    short, long = (pattern.steps("a" * length + "1") for length in (60, 120))

    assert pattern.search("a" * 120 + "1") is None
    assert 0 < long <= 2.2 * short


def test_nested_repeat_returns_its_submatches():
    match = pattern_matcher("^([[:alpha:]]+-?)+$")

    assert match(NAME) == (NAME, "primary")
    assert match(f"{NAME}-1") is None
    assert pattern_matcher("!^([a-z]+-?)+$")(f"{NAME}-1") == ()


def test_simple_pattern_is_left_to_re():
    pattern = compile_pattern("^openstack-(.*)")

    assert pattern.steps(NAME) == 0
    assert pattern.search(NAME) == (NAME, NAME.removeprefix("openstack-"))


@pytest.mark.parametrize(
    "text",
    ["(a|ab)++b", "(a)*+a", "(?i)(A)\\1", "(?a:\\w)+", "(?x) a b", "(a)(?(1)b|c)"],
)
@pytest.mark.parametrize("name", ["aab", "abb", "aA", "äa"])
def test_program_supports_flags_and_possessive_repeats(text, name):
    match = re.search(text, name)

    found, _ = Program(parse(text)).search(name, STEPS_MAX)

    assert found == (match and (match[0], *match.groups("")))


@pytest.mark.parametrize("text", [r"(a*)(a*)(a*)(a*)\1\2\3\4b", "(){4000000000}b"])
def test_search_beyond_the_step_limit_does_not_match(text):
    pattern = compile_pattern(text)

    assert pattern.search("a" * 100) is None
    assert pattern.steps("a" * 100) > STEPS_MAX


@pytest.mark.parametrize("text", ["(", "a{99999999999}", "(" * 5000 + ")" * 5000])
def test_invalid_pattern_raises_value_error(text):
    with pytest.raises(ValueError, match="is not a regular expression"):
        pattern_matcher(text)
