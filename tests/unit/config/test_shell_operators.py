"""A command with a shell operator is not silently cut short."""

import json

import pytest

from clusterd.config.loader import load


def configuration(command, agent="Check", name="command"):
    resource = {"agent": f"clusterd:{agent}", "params": {name: command}}
    return f"resources:\n  a: {json.dumps(resource)}\n"


@pytest.mark.parametrize(
    "rest",
    [
        *(" && b", " || b", " | b", " > f", " >> f", " >/dev/null", " 2>&1", " < f"),
        *(" &", "&", "; b", ";b -c", "|grep -q b", "&&b", "||b", ">/dev/null", " $(b)"),
    ],
)
@pytest.mark.parametrize(
    "place", [("Check", "command"), ("Script", "stop_command"), ("Process", "command")]
)
def test_unquoted_operator_gets_a_warning(rest, place):
    loaded = load(configuration(f"a{rest}", *place), file="f", metadata=None)

    (warning,) = loaded.diagnostics
    assert loaded.configuration is not None
    assert "sh -c" in warning.hint


@pytest.mark.parametrize(
    "command",
    [
        "sh -c 'a && b'",
        'a "|" b',
        r"test a \> b",
        "pgrep a|b",
        "curl h/?a&b",
        "a >=5",
        "a -H x=1;y=2",
        r"find -exec a {} \;",
    ],
)
def test_quoted_operator_and_part_of_an_argument_are_accepted(command):
    assert load(configuration(command), file="f", metadata=None).diagnostics == ()
