"""The Stateful agent: roles and promotion scores."""

from pathlib import Path

import pytest

from tests.agents.runner import AGENTS, Resource

pytestmark = pytest.mark.process

TOOL = """#!/bin/sh
echo "$*" >>"$HA_RSCTMP/asked"
"""


def stateful(directory: Path, **parameters: str) -> Resource:
    """Return a Stateful resource whose cluster commands only record their calls."""
    tools = directory / "tools"
    tools.mkdir(exist_ok=True)
    tool = tools / "crm_attribute"
    tool.write_text(TOOL)
    tool.chmod(0o755)
    return Resource(
        agent=AGENTS / "Stateful",
        directory=directory,
        parameters=parameters,
        extra={"HA_SBIN_DIR": str(tools)},
    )


def asked(directory: Path) -> list[str]:
    """Return the recorded cluster commands, in order."""
    return (directory / "asked").read_text().splitlines()


def test_role_changes_are_idempotent(tmp_path: Path) -> None:
    resource = stateful(tmp_path)

    codes = [
        resource.run(action).code
        for role in (
            ("monitor", "start", "start", "monitor"),
            ("promote", "promote", "monitor"),
            ("demote", "demote", "monitor", "stop", "stop", "monitor"),
        )
        for action in role
    ]

    assert codes == [7, 0, 0, 0, 0, 0, 8, 0, 0, 0, 0, 0, 7]


def test_promotion_score_follows_the_role(tmp_path: Path) -> None:
    resource = stateful(tmp_path, score="3", promoted_score="30")

    for action in ("start", "promote", "demote", "stop"):
        resource.run(action)

    assert asked(tmp_path) == ["-p -v 3", "-p -v 30", "-p -v 3", "-p -D"]


def test_stopped_resource_cannot_be_promoted(tmp_path: Path) -> None:
    outcome = stateful(tmp_path).run("promote")

    assert (outcome.code, outcome.reason) == (1, "not running")


def test_start_without_cluster_commands_fails_but_stop_succeeds(tmp_path: Path) -> None:
    resource = stateful(tmp_path)
    (tmp_path / "tools/crm_attribute").unlink()

    outcome = resource.run("start")

    assert outcome.code == 1
    assert "`crm_attribute` not found" in outcome.reason
    assert resource.run("stop").code == 0
    assert resource.run("monitor").code == 7
