"""The Script agent."""

import os
import pwd
import signal
import subprocess
from pathlib import Path

import pytest

from clusterd.ocf.process import identify
from scripts.lab.waiting import wait_until
from tests.agents.runner import AGENTS, Resource

pytestmark = [pytest.mark.process, pytest.mark.parallel]


def script(directory: Path, **parameters: str) -> Resource:
    """Return a resource whose commands append their action to the file `log`."""
    defaults = {
        "start_command": "sh -c 'echo start >>$LOG'",
        "stop_command": "sh -c 'echo stop >>$LOG'",
        "environment": f"LOG={directory}/log",
    }
    return Resource(
        agent=AGENTS / "Script", directory=directory, parameters=defaults | parameters
    )


def test_each_command_runs_once_and_stop_only_after_a_start(tmp_path: Path) -> None:
    resource = script(tmp_path, monitor_command="sh -c 'echo monitor >>$LOG'")
    actions = ("monitor", "stop", "start", "start", "monitor", "stop", "stop")

    assert [resource.run(each).code for each in actions] == [7, 0, 0, 0, 0, 0, 0]
    assert (tmp_path / "log").read_text().split() == ["start", "monitor", "stop"]


def test_failed_start_is_reported_and_undone_by_stop(tmp_path: Path) -> None:
    resource = script(tmp_path, start_command="sh -c 'echo full; exit 7'")

    outcomes = [resource.run(each) for each in ("start", "monitor", "stop")]

    assert [each.code for each in outcomes] == [1, 1, 0]
    assert outcomes[0].reason == "start_command: `sh` exited 7: full"
    assert (tmp_path / "log").read_text() == "stop\n"


def test_failed_stop_leaves_the_resource_started(tmp_path: Path) -> None:
    resource = script(tmp_path, stop_command="false")

    codes = [resource.run(each).code for each in ("start", "stop", "monitor")]

    assert codes == [0, 1, 0]


def test_ignored_errors_are_reported_but_fail_nothing(tmp_path: Path) -> None:
    resource = script(
        tmp_path,
        start_command="false",
        stop_command="sleep 600",
        timeout="300ms",
        ignore_errors="true",
    )

    outcomes = [resource.run(each) for each in ("start", "monitor", "stop", "monitor")]

    assert [(each.code, each.reason) for each in outcomes] == [
        (0, "ignored: start_command: `false` exited 1"),
        (190, "start_command: `false` exited 1"),
        (0, "ignored: stop_command: `sleep` was killed after 0.3 s"),
        (7, ""),
    ]


def test_slow_command_keeps_running_through_later_actions(tmp_path: Path) -> None:
    wait = "for _ in $(seq 600); do test -e $LOG.gate && break; sleep 0.1; done"
    resource = script(
        tmp_path,
        stop_command=f"sh -c '{wait}; echo output; echo stop >>$LOG'",
        timeout="300ms",
        ignore_errors="true",
        keep_running="true",
    )

    outcomes = [resource.run(each) for each in ("start", "stop", "start")]
    assert "stop" not in (tmp_path / "log").read_text()
    (tmp_path / "log.gate").touch()

    assert [(each.code, each.reason) for each in outcomes] == [(0, "")] * 3
    wait_until("its end", lambda: "stop" in (tmp_path / "log").read_text())


def test_command_gets_the_home_and_name_of_its_user(tmp_path: Path) -> None:
    user = pwd.getpwuid(os.getuid())
    command = "sh -c 'echo $HOME $USER $LOGNAME >$LOG'"

    script(tmp_path, start_command=command).run("start")

    words = (tmp_path / "log").read_text().split()
    assert words == [user.pw_dir, user.pw_name, user.pw_name]


def test_stop_kills_the_command_of_an_interrupted_start(tmp_path: Path) -> None:
    resource = script(tmp_path, start_command="sleep 600")
    record = tmp_path / "r1.command"
    argv = [resource.agent, "start"]
    with subprocess.Popen(argv, env=resource.environment(60)) as agent:
        wait_until("the command to start", record.exists)
        agent.kill()
    pid = int(record.read_text().split()[0])

    assert resource.run("stop").code == 0

    wait_until("the command to exit", lambda: identify(pid) is None)
    assert (tmp_path / "log").read_text() == "stop\n"


def test_daemon_may_write_output_after_its_command_has_exited(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "go")
    daemon = f"cat {tmp_path}/go; echo hello && touch {tmp_path}/wrote; exec sleep 600"
    command = f"sh -c '({daemon}) & echo $! >{tmp_path}/pid'"
    resource = script(tmp_path, start_command=command)

    started = resource.run("start")
    try:
        assert (started.code, started.let_go) == (0, True)
        assert resource.run("stop").code == 0
        (tmp_path / "go").write_text("")
        wait_until("the output", (tmp_path / "wrote").exists)
    finally:
        os.kill(int((tmp_path / "pid").read_text()), signal.SIGKILL)
