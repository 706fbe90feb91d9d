"""The Dummy agent, and the behaviour that all agents share."""

from pathlib import Path

import pytest

from tests.agents.runner import AGENTS, Resource

pytestmark = [pytest.mark.process, pytest.mark.smoke]


def dummy(directory: Path, **parameters: str) -> Resource:
    """Describe a Dummy."""
    return Resource(agent=AGENTS / "Dummy", directory=directory, parameters=parameters)


def test_start_and_stop_are_idempotent(tmp_path: Path) -> None:
    resource = dummy(tmp_path)

    actions = ["monitor", "start", "start", "monitor", "stop", "stop", "monitor"]
    codes = [resource.run(action).code for action in actions]

    assert codes == [7, 0, 0, 0, 0, 0, 7]


def test_probe_of_a_stopped_resource_gives_no_exit_reason(tmp_path: Path) -> None:
    resource = dummy(tmp_path)

    probe, recurring = resource.run("monitor"), resource.run("monitor", interval=10)

    assert (probe.code, recurring.code) == (7, 7)
    assert probe.reason == ""
    assert recurring.reason == "the state file does not exist"


@pytest.mark.parametrize("action", ["start", "stop", "monitor"])
def test_actions_fail_with_the_configured_exit_code(
    action: str, tmp_path: Path
) -> None:
    resource = dummy(tmp_path)
    resource.run("start")

    told = dummy(tmp_path, **{f"fail_{action}": "5"})
    outcome = told.run(action)

    assert outcome.code == 5
    assert outcome.reason == f"{action} failed as configured by `fail_{action}`"


def test_slow_action_is_killed_at_the_timeout(tmp_path: Path) -> None:
    resource = dummy(tmp_path, delay_start="5s")

    outcome = resource.run("start", timeout=0.5)

    assert outcome.code is None
    assert resource.run("monitor").code == 7


def test_unknown_action_is_unimplemented(tmp_path: Path) -> None:
    outcome = dummy(tmp_path).run("dance")

    assert outcome.code == 3
    assert "dance" in outcome.reason
