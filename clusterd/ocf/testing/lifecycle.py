"""Conformance tests for any OCF agent, run with the `clusterd.ocf.testing` plugin.

The test names are stable, because agent authors select tests by them.

Source: OCF resource agent API 1.1, and the ways in which clusters call agents.
"""

import pytest

from clusterd.ocf.testing.subject import Answer, Subject

ACTIVE = (0, 8, 190, 191)
NOT_SERVING = (1, 7, 9)
REFUSALS = (2, 5, 6)
RECURRING = 10.0
SHORT = 0.05
"""A timeout in seconds that is short enough to interrupt a start."""


def said(answer: Answer) -> str:
    """Describe the result of an action for an assertion message."""
    if answer.code is None:
        return f"{answer.action} was killed after {answer.seconds:.0f} s"
    return f"{answer.action}: {answer.code} {answer.reason or answer.stderr[-500:]}"


def expect(answer: Answer, *codes: int) -> None:
    """Fail the test unless the action ended with one of these codes."""
    assert answer.code in codes, said(answer)


def test_its_description_needs_no_parameters(subject: Subject) -> None:
    """`meta-data` works without parameters, before a resource exists."""
    root = subject.metadata()

    assert root.tag == "resource-agent"
    assert root.get("name") == subject.agent.name


@pytest.mark.parametrize("action", ["start", "stop", "monitor", "meta-data"])
def test_it_lists_what_every_agent_has(subject: Subject, action: str) -> None:
    """The metadata lists each required action, with a default timeout."""
    found = subject.metadata().findall(f".//action[@name='{action}']")

    assert found
    assert all(each.get("timeout") for each in found)


def test_an_action_nobody_knows_is_unimplemented(subject: Subject) -> None:
    """An unknown action exits with 3; clusters try optional actions."""
    expect(subject.run("no-such-action"), 3)


def test_its_parameters_are_valid(subject: Subject) -> None:
    """`validate-all` accepts the given parameters, or is unimplemented (3)."""
    expect(subject.run("validate-all"), 0, 3)


def test_a_life(subject: Subject) -> None:
    """Start and stop are idempotent, and monitor reports each state."""
    expect(subject.run("monitor"), 7)
    expect(subject.run("start"), 0)
    expect(subject.run("monitor"), *ACTIVE)
    expect(subject.run("start"), 0)
    expect(subject.run("monitor", interval=RECURRING), *ACTIVE)
    expect(subject.run("stop"), 0)
    expect(subject.run("monitor"), 7)
    expect(subject.run("stop"), 0)
    expect(subject.run("start"), 0)
    expect(subject.run("stop"), 0)


def test_a_life_in_two_roles(subject: Subject) -> None:
    """Start sets a promotion score; promote and demote are idempotent."""
    if subject.metadata().find(".//action[@name='promote']") is None:
        pytest.skip("the agent is not promotable")
    expect(subject.run("start"), 0)
    expect(subject.run("monitor", interval=RECURRING), 0, 190)
    assert subject.cluster.to_promote(), "the agent set no promotion score"
    for _ in range(2):
        expect(subject.run("promote"), 0)
    expect(subject.run("monitor", interval=RECURRING), 8, 191)
    for _ in range(2):
        expect(subject.run("demote"), 0)
    expect(subject.run("monitor", interval=RECURRING), 0, 190)


def test_what_never_ran_can_be_stopped(subject: Subject) -> None:
    """Stop succeeds without a start; a failed stop may get the node fenced."""
    expect(subject.run("stop"), 0)


def test_what_it_starts_keeps_none_of_its_pipes(subject: Subject) -> None:
    """The service does not inherit the agent's pipes, which risks SIGPIPE."""
    started = subject.run("start")

    expect(started, 0)
    assert started.let_go, "something still holds the agent's stdout or stderr"


def test_what_was_killed_is_found_dead_and_comes_back(subject: Subject) -> None:
    """Monitor detects a crash, and a stop and a start recover from it."""
    expect(subject.run("start"), 0)
    victims = subject.kill()
    if not victims:
        pytest.skip("the resource has no process to kill")

    expect(subject.run("monitor", interval=RECURRING), *NOT_SERVING)
    expect(subject.run("stop"), 0)
    expect(subject.run("monitor"), 7)
    expect(subject.run("start"), 0)
    expect(subject.run("monitor"), *ACTIVE)


def test_a_start_that_was_killed_can_be_stopped(subject: Subject) -> None:
    """Stop cleans up after a start that was killed at its timeout."""
    subject.run("start", timeout=SHORT)

    expect(subject.run("stop"), 0)
    expect(subject.run("monitor"), 7)
    assert not subject.processes(), "the stop left processes"


def test_a_stop_leaves_nothing(subject: Subject) -> None:
    """Stop leaves no process behind, even after a repeated start."""
    expect(subject.run("start"), 0)
    expect(subject.run("start"), 0)
    expect(subject.run("stop"), 0)

    assert not subject.processes()


def test_what_it_requires_it_misses(subject: Subject) -> None:
    """Start rejects a missing required parameter."""
    required = [
        each.get("name", "")
        for each in subject.metadata().findall(".//parameter[@required='1']")
    ]
    if not required:
        pytest.skip("the agent has no required parameter")
    for name in required:
        expect(subject.run("start", changed={name: None}), *REFUSALS)


def test_what_is_no_number_is_refused(subject: Subject) -> None:
    """`validate-all` rejects a malformed integer."""
    numbers = [
        parameter.get("name", "")
        for parameter in subject.metadata().findall(".//parameter")
        if parameter.find("content[@type='integer']") is not None
    ]
    if not numbers:
        pytest.skip("the agent has no integer parameter")
    for name in numbers:
        expect(subject.run("validate-all", changed={name: "12x"}), *REFUSALS, 3)


@pytest.mark.parametrize(
    "value", ["it's", 'a "b"', "a\nb", "größer", "$(id)", "x" * 65536]
)
def test_strange_values_break_nothing(subject: Subject, value: str) -> None:
    """Quotes, line breaks and very long values must not crash the agent."""
    text = [
        parameter.get("name", "")
        for parameter in subject.metadata().findall(".//parameter")
        if parameter.find("content[@type='string']") is not None
        and parameter.get("required") != "1"
    ]
    if not text:
        pytest.skip("the agent has no optional string parameter")
    for name in text:
        answer = subject.run("stop", changed={name: value})
        expect(answer, 0, *REFUSALS)
        assert "Traceback" not in answer.stderr
        assert "syntax error" not in answer.stderr.lower()
