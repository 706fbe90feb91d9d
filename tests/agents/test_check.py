"""The Check agent, with fake cluster commands."""

import os
from pathlib import Path

import pytest

from clusterd.ocf.process import identify
from clusterd.ocf.testing.cluster import Cluster
from scripts.lab.waiting import wait_until
from tests.agents.runner import AGENTS, Resource

pytestmark = [
    pytest.mark.process,
    pytest.mark.parallel,
    pytest.mark.variation_except_first,
]
NEEDS_ROOT = pytest.mark.skipif(os.getuid() != 0, reason="needs root")


def check(directory: Path, **parameters: str) -> tuple[Resource, Cluster]:
    cluster = Cluster(directory)
    resource = Resource(
        agent=AGENTS / "Check",
        directory=directory / "run",
        parameters=parameters,
        instance="proxy:1",
        extra=cluster.surroundings("n1"),
    )
    return resource, cluster


def test_result_changes_after_rise_or_fall_in_a_row(tmp_path: Path) -> None:
    resource, cluster = check(tmp_path, command="true", rise="3", fall="2")
    codes, values = [resource.run("start").code], cluster.told("proxy")["n1"]

    for passes in "0100111":
        command = "true" if passes == "1" else "sh -c 'echo no proxy; exit 3'"
        outcome = resource.having(command=command).run("monitor", interval=1)
        codes.append(outcome.code)
        values += cluster.told("proxy")["n1"]
        if outcome.code:
            assert outcome.reason == "check failed: `sh` exited 3: no proxy"

    assert values == "11110001"
    assert codes == [0, 0, 0, 0, 190, 190, 190, 0]


def test_former_password_is_not_repeated_after_a_change(tmp_path: Path) -> None:
    command = "sh -c 'echo refused $0; exit 1' -p{}"
    resource, _ = check(tmp_path, command=command.format("swordfish"))
    resource.run("start")

    changed = resource.having(command=command.format("marlin2"))

    reason = changed.run("monitor", interval=1).reason
    assert reason == "check failed: `sh` exited 1: refused -p***"


@pytest.mark.parametrize(
    ("parameters", "reason"),
    [
        ({"interfaces": "lo", "command": "true"}, ""),
        ({"command": "false", "invert": "yes"}, ""),
        ({"command": "false", "fall": "5"}, "`false` exited 1"),
        ({"command": "true", "invert": "yes"}, "it succeeds, and `invert` is set"),
        ({"interfaces": "lo absent0"}, "interface absent0 does not exist"),
        (
            {"command": "/absent", "invert": "yes"},
            "cannot execute `/absent`: No such file or directory",
        ),
        (
            {"command": "true", "user": "absent"},
            "user `absent` does not exist on this node",
        ),
        pytest.param(
            {"command": "sh -c 'id -un; false'", "user": "nobody"},
            "`sh` exited 1: nobody",
            marks=NEEDS_ROOT,
        ),
    ],
)
def test_start_succeeds_and_publishes_the_first_result(
    parameters: dict[str, str], reason: str, tmp_path: Path
) -> None:
    resource, cluster = check(tmp_path, name="ok", **parameters)

    assert resource.run("start").code == 0
    assert cluster.told("ok") == {"n1": "0" if reason else "1"}
    assert resource.run("monitor").reason.removeprefix("check failed: ") == reason


@pytest.mark.parametrize(
    ("statuses", "values", "degraded"),
    [
        ("0 22 23 22", "1000", "...."),
        ("22 0 0 22", "0010", "...."),
        ("22 7 7 22", "0000", "..D."),
        ("22 7 0 7 0 0", "000001", "......"),
        ("0 7 22 7 7 0 0", "1100001", "....DD."),
    ],
)
def test_other_role_counts_at_once_and_degrades_nothing(
    statuses: str, values: str, degraded: str, tmp_path: Path
) -> None:
    resource, cluster = check(tmp_path, other_role="22, 23", rise="2", fall="2")
    published, codes = "", ""

    for status in statuses.split():
        exiting = resource.having(command=f"sh -c 'exit {status}'")
        outcome = exiting.run("monitor", interval=1) if codes else exiting.run("start")
        codes += {0: ".", 190: "D"}[outcome.code]
        published += cluster.told("proxy")["n1"]

    assert (published, codes) == (values, degraded)


@pytest.mark.parametrize(
    ("parameters", "reason"),
    [
        ({"command": "sleep 600", "timeout": "0.2s"}, "`sleep` was killed after 0.2 s"),
        ({"command": "sh -c 'kill -9 $$'"}, "`sh` was killed by signal 9"),
        ({"command": "false", "interfaces": "absent0"}, "absent0 does not exist"),
    ],
)
def test_only_an_exit_status_is_another_role(
    parameters: dict[str, str], reason: str, tmp_path: Path
) -> None:
    resource, _ = check(tmp_path, other_role="1 9 137 247", **parameters)
    resource.run("start")

    outcome = resource.run("monitor")

    assert (outcome.code, outcome.reason[-len(reason) :]) == (190, reason)


@pytest.mark.parametrize(
    ("parameters", "reason"),
    [
        *(({"other_role": e}, "from 1 to 255") for e in ("0", "22 256", "-9", "1-3")),
        *(({"other_role": e}, "not be 126 or 127") for e in ("126", "22 127")),
        ({"invert": "yes"}, "cannot be used with `invert`"),
        ({"command": "", "interfaces": "lo"}, "requires `command`"),
    ],
)
def test_other_role_that_cannot_mean_a_role_is_refused(
    parameters: dict[str, str], reason: str, tmp_path: Path
) -> None:
    resource, _ = check(tmp_path, **{"command": "true", "other_role": "1"} | parameters)

    outcome = resource.run("validate-all")

    assert outcome.code == 6
    assert "`other_role`" in outcome.reason
    assert reason in outcome.reason


def test_timeout_fails_the_check_and_kills_the_process_group(tmp_path: Path) -> None:
    command = f"sh -c 'sleep 600 & echo $! >{tmp_path}/pid; wait'"
    resource, cluster = check(tmp_path, command=command, timeout="1s")

    assert resource.run("start").code == 0

    assert cluster.told("proxy") == {"n1": "0"}
    assert resource.run("monitor").reason == "check failed: `sh` was killed after 1 s"
    pid = int((tmp_path / "pid").read_text())
    wait_until("the child to exit", lambda: identify(pid) is None)


def test_probe_restores_the_attribute_without_running_the_command(
    tmp_path: Path,
) -> None:
    resource, cluster = check(tmp_path, command="true")
    resource.run("start")
    cluster.lose("n1")

    assert resource.having(command="false").run("monitor").code == 0
    assert cluster.told("proxy") == {"n1": "1"}


@pytest.mark.parametrize("tool", ["exit 106", "exec sleep 600"])
def test_update_without_quorum_is_repeated_by_the_next_monitor(
    tool: str, tmp_path: Path
) -> None:
    resource, cluster = check(tmp_path, command="true")
    (tmp_path / "tools/attrd_updater").write_text(f"#!/bin/sh\n{tool}\n")
    assert resource.run("start").code == 0
    assert cluster.told("proxy") == {}

    Cluster(tmp_path)  # Installs the working commands again.

    assert resource.run("monitor", interval=1).code == 0
    assert cluster.told("proxy") == {"n1": "1"}


@pytest.mark.parametrize(
    "parameters", [{}, {"command": "'open"}, {"interfaces": "lo", "user": "nobody"}]
)
def test_start_refuses_parameters_that_check_nothing(
    parameters: dict[str, str], tmp_path: Path
) -> None:
    resource, _ = check(tmp_path, **parameters)

    assert [resource.run(each).code for each in ("start", "stop")] == [6, 0]


def test_validation_on_a_node_names_an_interface_that_it_lacks(tmp_path: Path) -> None:
    resource, _ = check(tmp_path, interfaces="lo nosuch0")

    assert resource.run("validate-all").code == 0
    outcome = resource.run("validate-all", level=10)
    assert outcome.reason == "interface nosuch0 does not exist"
