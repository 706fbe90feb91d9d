"""Conformance tests for any OCF agent, run with the `clusterd.ocf.testing` plugin.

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


def test_metadata_needs_no_parameters(subject: Subject) -> None:
    """Tools request the metadata before a resource exists."""
    root = subject.metadata()

    assert root.tag == "resource-agent"
    assert root.get("name") == subject.agent.name


@pytest.mark.parametrize("action", ["start", "stop", "monitor", "meta-data"])
def test_metadata_lists_required_action_with_timeout(
    subject: Subject, action: str
) -> None:
    """Clusters take their default timeouts from the metadata."""
    found = subject.metadata().findall(f".//action[@name='{action}']")

    assert found
    assert all(each.get("timeout") for each in found)


def test_unknown_action_is_unimplemented(subject: Subject) -> None:
    """Clusters try optional actions; exit code 3 means unsupported."""
    expect(subject.run("no-such-action"), 3)


def test_validate_all_accepts_the_given_parameters(subject: Subject) -> None:
    """Exit code 3 is allowed because the action is optional."""
    expect(subject.run("validate-all"), 0, 3)


def test_start_and_stop_are_idempotent(subject: Subject) -> None:
    """Repeating a start or a stop succeeds, and monitor reports each state."""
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


def test_promote_and_demote_are_idempotent(subject: Subject) -> None:
    """A promotable resource starts unpromoted and sets a promotion score."""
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


def test_stop_succeeds_without_a_start(subject: Subject) -> None:
    """Recovery begins with a stop; if that fails, the node may be fenced."""
    expect(subject.run("stop"), 0)


def test_service_does_not_inherit_the_agents_pipes(subject: Subject) -> None:
    """A daemon that writes to them later is killed by SIGPIPE."""
    started = subject.run("start")

    expect(started, 0)
    assert started.let_go, "something still holds the agent's stdout or stderr"


def test_killed_service_is_detected_and_recovered(subject: Subject) -> None:
    """Monitor detects a crash, and a stop and a start recover from it."""
    expect(subject.run("start"), 0)
    victims = subject.kill()
    if not victims:
        pytest.skip("the resource has no process")

    expect(subject.run("monitor", interval=RECURRING), *NOT_SERVING)
    expect(subject.run("stop"), 0)
    expect(subject.run("monitor"), 7)
    expect(subject.run("start"), 0)
    expect(subject.run("monitor"), *ACTIVE)


def test_stop_cleans_up_after_an_interrupted_start(subject: Subject) -> None:
    """At the timeout the agent is killed without warning, at any point."""
    subject.run("start", timeout=SHORT)

    expect(subject.run("stop"), 0)
    expect(subject.run("monitor"), 7)
    assert not subject.processes(), "the stop left processes"


def test_stop_leaves_no_process(subject: Subject) -> None:
    """A leftover process, also of a second start, would block the next one."""
    expect(subject.run("start"), 0)
    expect(subject.run("start"), 0)
    expect(subject.run("stop"), 0)

    assert not subject.processes()


def test_start_rejects_a_missing_required_parameter(subject: Subject) -> None:
    """The agent must not guess a value."""
    required = [
        each.get("name", "")
        for each in subject.metadata().findall(".//parameter[@required='1']")
    ]
    if not required:
        pytest.skip("the agent has no required parameter")
    for name in required:
        expect(subject.run("start", changed={name: None}), *REFUSALS)


def test_malformed_integer_is_rejected(subject: Subject) -> None:
    """A typo in a number must not become another number."""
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
def test_stop_tolerates_unusual_parameter_values(subject: Subject, value: str) -> None:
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
