"""The Process agent."""

import os
import shlex
import signal
import socket
import sys
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from secrets import token_hex

import pytest

from clusterd.ocf.process import MARK, NODE_MARK, identify, marked
from scripts.lab.waiting import wait_until
from tests.agents.runner import AGENTS, Resource

pytestmark = [pytest.mark.process, pytest.mark.variation_except_first]


@pytest.fixture
def daemon(tmp_path: Path) -> Iterator[Resource]:
    """Describe a program, and end it after the test."""
    resource = Resource(
        agent=AGENTS / "Process",
        directory=tmp_path / "run",
        parameters={"command": "sleep 60"},
    )
    yield resource
    resource.run("stop")


def test_start_and_monitor_require_the_checked_file(
    daemon: Resource, tmp_path: Path
) -> None:
    ready = tmp_path / "ready"
    script = f"sh -c 'sleep 0.3; touch {ready}; exec sleep 60'"
    checked = daemon.having(command=script, check=f"file:{ready}", failures="1")

    started = checked.run("start")
    was_ready = ready.exists()
    ready.unlink()
    monitored = checked.run("monitor", interval=10)

    assert (started.code, was_ready) == (0, True)
    assert (monitored.code, str(ready) in monitored.reason) == (1, True)


def test_stop_ends_the_process_of_its_node_after_the_state_was_deleted(
    daemon: Resource,
) -> None:
    own = replace(daemon, instance=f"r{token_hex(4)}", extra={NODE_MARK: "1-own"})
    other = replace(own, extra={NODE_MARK: "1-other"})
    assert own.run("start").code == 0
    for each in own.directory.iterdir():
        each.unlink()

    assert other.run("stop").code == 0
    spared = marked(f"{MARK}={own.instance}")
    assert own.run("stop").code == 0

    assert (len(spared), marked(f"{MARK}={own.instance}")) == (2, [])


KILLED_AT = """
import os, runpy, signal, sys
from clusterd.ocf import launch

def after(original):
    def killing(*arguments, **options):
        original(*arguments, **options)
        os.kill(os.getpid(), signal.SIGKILL)
    return killing

setattr(launch, "{step}", after(getattr(launch, "{step}")))
runpy.run_path("{agent}", run_name="__main__")
"""


@pytest.mark.parametrize("step", ["in_background", "remember"])
def test_start_that_is_killed_during_the_launch_leaves_nothing(
    daemon: Resource, tmp_path: Path, step: str
) -> None:
    mark = f"killed-{os.getpid()}"
    agent = tmp_path / "Killed"
    script = KILLED_AT.format(step=step, agent=daemon.agent)
    agent.write_text(f"#!{sys.executable}{script}")
    agent.chmod(0o755)
    ran = tmp_path / "ran"
    resource = replace(daemon, instance=mark).having(command=f"touch {ran}")

    assert replace(resource, agent=agent).run("start").code == -signal.SIGKILL

    time.sleep(0.5)  # The forked processes have no marker until their exec.
    wait_until("the end of the launch", lambda: not marked(f"{MARK}={mark}"))
    assert not ran.exists()
    assert resource.run("stop").code == 0


def test_port_and_socket_checks_need_a_listener(
    daemon: Resource, tmp_path: Path
) -> None:
    path = tmp_path / "sock"
    with socket.create_server(("127.0.0.1", 0)) as there:
        port = there.getsockname()[1]
        checked = daemon.having(check=f"tcp:{port}", failures="1")
        served = checked.run("start").code
    with socket.socket(socket.AF_UNIX) as unheard:
        unheard.bind(str(path))
    unserved = [
        daemon.having(check=check, failures="1").run("monitor", interval=10).code
        for check in (f"tcp:{port}", f"unix:{path}")
    ]

    assert (served, unserved) == (0, [1, 1])


def test_check_command_runs_in_the_deepest_recurring_monitor(daemon: Resource) -> None:
    checked = daemon.having(check_command="sh -c 'echo full; exit 3'", failures="1")
    checked.run("start")

    probe = checked.run("monitor")
    alone = checked.run("monitor", interval=2)
    deep = checked.run("monitor", interval=60, level=10)
    beside_deep = checked.run("monitor", interval=2)

    assert [each.code for each in (probe, alone, deep, beside_deep)] == [0, 1, 1, 0]
    assert "exited 3: full" in alone.reason


def test_check_command_runs_again_after_the_deep_monitor_is_removed(
    daemon: Resource,
) -> None:
    checked = daemon.having(check_command="false", failures="1")
    checked.run("start")
    last = {"OCF_RESKEY_CRM_meta_timeout": "100"}

    replace(checked, extra=last).run("monitor", interval=0.01, level=10)

    wait_until("a failed check", lambda: checked.run("monitor", interval=2).code == 1)


@pytest.mark.parametrize("action", ["reload", "reload-agent"])
def test_requested_reload_sends_the_signal_without_a_restart(
    daemon: Resource, tmp_path: Path, action: str
) -> None:
    heard = tmp_path / "heard"
    script = f"sh -c 'trap \"touch {heard}\" USR1; while :; do sleep 0.05; done'"
    named = daemon.having(command=script, reload_signal="USR1")
    named.run("start")
    pid = named.pid()

    code = named.having(CRM_meta_reload_requested="true").run(action).code
    wait_until("the reload signal", heard.exists)

    assert (code, named.pid()) == (0, pid)
    assert named.run("monitor", interval=10).code == 0


def test_parameter_change_sends_no_reload_signal(daemon: Resource) -> None:
    fatal = daemon.having(reload_signal="KILL")
    fatal.run("start")

    assert fatal.run("reload-agent").code == 0
    assert fatal.run("monitor", interval=10).code == 0


@pytest.mark.skipif(os.getuid() != 0, reason="only root becomes somebody else")
def test_user_umask_and_limits_are_applied(daemon: Resource, tmp_path: Path) -> None:
    log = tmp_path / "log"
    script = "echo $(id -un) $(id -gn) $(umask) $(ulimit -Sn) $(ulimit -Hn)"
    outcome = daemon.having(
        command=f"sh -c '{script}; exec sleep 60'",
        log_file=str(log),
        user="nobody",
        group="daemon",
        umask="027",
        limits="nofile=300:500",
    ).run("start")

    assert outcome.code == 0, outcome.reason
    assert log.read_text() == "nobody daemon 0027 300 500\n"


@pytest.mark.skipif(os.getuid() != 0, reason="only root becomes somebody else")
def test_missing_program_is_not_found_despite_a_private_directory_in_path(
    daemon: Resource, tmp_path: Path
) -> None:
    log, private = tmp_path / "log", tmp_path / "private"
    private.mkdir(mode=0o700)

    daemon.having(
        command="sh -c 'exec missing-program'",
        environment=f"PATH={private}/tools:/usr/bin:/bin",
        log_file=str(log),
        user="nobody",
    ).run("start")

    wait_until("the error", log.read_text)
    assert "not found" in log.read_text()


def test_process_is_recorded_before_it_is_executed(
    daemon: Resource, tmp_path: Path
) -> None:
    log = tmp_path / "log"
    command = f"sh -c 'cat {daemon.directory}/r1.pid; exec sleep 60'"

    daemon.having(command=command, log_file=str(log)).run("start")

    assert log.read_text() == f"{daemon.pid()}\n"


def test_start_waits_for_the_ready_signal(daemon: Resource, tmp_path: Path) -> None:
    ready = tmp_path / "ready"

    script = (
        "import os, socket, time; from pathlib import Path; time.sleep(0.3); "
        f"Path('{ready}').touch(); "
        "s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM); "
        "s.sendto(b'READY=1', '\\0' + os.environ['NOTIFY_SOCKET'][1:]); "
        "time.sleep(60)"
    )
    notifying = shlex.join([sys.executable, "-c", script])
    printing = f"sh -c 'sleep 0.3; touch {ready}; echo up at 8080; exec sleep 60'"

    codes = []
    for told in (
        daemon.having(command=notifying, ready="notify"),
        daemon.having(command=printing, ready="line:^up at [0-9]+$"),
    ):
        codes.append(told.run("start").code)
        assert ready.exists()
        ready.unlink()
        codes += [told.run("monitor", interval=10).code, told.run("stop").code]

    assert codes == [0, 0, 0] * 2


def test_daemonizing_program_is_tracked_by_its_pidfile(
    daemon: Resource, tmp_path: Path
) -> None:
    pidfile = tmp_path / "pid"
    pidfile.write_text(f"{os.getpid()}\n")
    service = tmp_path / "service"
    service.write_text(f"sleep 300 & sleep 0.3; echo $$ >{pidfile}; wait")
    told = daemon.having(
        command=f"sh -c 'setsid sh {service} & exit 0'", pidfile=str(pidfile)
    )

    started = told.run("start")
    assert started.code == 0, started.reason
    main = int(pidfile.read_text())
    children = Path(f"/proc/{main}/task/{main}/children").read_text().split()
    codes = [told.run(action).code for action in ("monitor", "stop", "monitor")]

    assert children
    assert not any(Path(f"/proc/{pid}/exe").exists() for pid in (main, *children))
    assert codes == [0, 0, 7]


def test_pidfile_for_a_foreground_program_fails_start(
    daemon: Resource, tmp_path: Path
) -> None:
    outcome = daemon.having(pidfile=str(tmp_path / "pid")).run("start", timeout=5)

    assert (outcome.code, "remove parameter `pidfile`" in outcome.reason) == (1, True)


def test_stop_command_runs_before_signals(daemon: Resource, tmp_path: Path) -> None:
    end, ended = tmp_path / "end", tmp_path / "ended"
    loop = f"while [ ! -e {end} ]; do sleep 0.05; done; touch {ended}"
    asked = daemon.having(command=f"sh -c '{loop}'", stop_command=f"touch {end}")
    asked.run("start")

    assert asked.run("stop").code == 0
    assert ended.exists()

    asked.having(command="sleep 60").run("start")
    forced = asked.having(stop_command="sh -c 'echo no; exit 3'").run("stop")
    assert (forced.code, "exited 3: no" in forced.stderr) == (0, True)
    assert asked.run("monitor").code == 7


def test_suspended_process_fails_monitor_unless_it_runs_in_between(
    daemon: Resource,
) -> None:
    idle = daemon.having(command="sleep 600")
    idle.run("start")
    status = Path(f"/proc/{idle.pid()}/status")

    def send(number: int, state: str) -> None:
        os.kill(idle.pid(), number)
        wait_until(f"state {state}", lambda: f"State:\t{state}" in status.read_text())

    throttled = []
    for _ in range(3):
        send(signal.SIGCONT, "S")
        send(signal.SIGSTOP, "T")
        throttled.append(idle.run("monitor", interval=10).code)
    frozen = [idle.run("monitor", interval=10) for _ in range(2)]

    assert throttled == [0, 0, 0]
    assert [each.code for each in frozen] == [190, 1]
    assert "suspended by a signal" in frozen[1].reason


def test_stopped_process_is_continued_to_shut_down(
    daemon: Resource, tmp_path: Path
) -> None:
    ended = tmp_path / "ended"
    script = f'trap ": >{ended}; exit" TERM; while :; do sleep 0.05; done'
    frozen = daemon.having(command=f"sh -c '{script}'")
    frozen.run("start")
    os.killpg(frozen.pid(), signal.SIGSTOP)

    assert frozen.run("stop").code == 0
    assert ended.exists()


@pytest.mark.long
def test_stop_timeout_bounds_the_stop(daemon: Resource, tmp_path: Path) -> None:
    survived = tmp_path / "survived"
    script = f'trap "" TERM; sleep 15; : >{survived}'
    hung = daemon.having(command=f"sh -c '{script}'", stop_timeout="100ms")
    hung.run("start")

    assert hung.run("stop", timeout=60).code == 0
    assert not survived.exists()


def _ended(told: Resource, go: Path) -> int:
    """Start the program, wait for it to exit, and return its pid."""
    assert told.run("start").code == 0
    pid = told.pid()
    go.touch()
    stat = Path(f"/proc/{pid}/stat")
    wait_until(
        "a zombie", lambda: stat.read_text().rpartition(")")[2].split()[0] == "Z"
    )
    return pid


@pytest.mark.parametrize(
    ("end", "says"),
    [("exit 3", "exited with status 3"), ("kill -KILL $$", "killed by SIGKILL")],
)
def test_monitor_reports_the_exit_status(
    end: str, says: str, daemon: Resource, tmp_path: Path
) -> None:
    go = tmp_path / "go"
    loop = f"while [ ! -e {go} ]; do sleep 0.05; done; {end}"
    told = daemon.having(command=f"sh -c '{loop}'")
    pid = _ended(told, go)

    reasons = [told.run("monitor", interval=10).reason for _ in range(2)]

    assert reasons == [f"process {pid} is gone: {says}"] * 2
    assert told.run("stop").code == 0


def test_probe_of_an_exited_process_leaves_no_parent(
    daemon: Resource, tmp_path: Path
) -> None:
    go = tmp_path / "go"
    told = daemon.having(command=f"sh -c 'while [ ! -e {go} ]; do sleep 0.05; done'")
    stat = Path(f"/proc/{_ended(told, go)}/stat")
    parent = identify(int(stat.read_text().rpartition(")")[2].split()[1]))
    assert parent.is_alive

    assert told.run("monitor", interval=0).code == 7

    assert not parent.is_alive


MEMORY = Path("/sys/fs/cgroup/memory")


@pytest.mark.skipif(
    os.getuid() != 0 or not (MEMORY / "memory.limit_in_bytes").exists(),
    reason="needs a cgroup that limits memory",
)
@pytest.mark.smoke
@pytest.mark.parallel  # The kernel log has the PIDs of the initial PID namespace.
def test_monitor_reports_an_oom_kill(daemon: Resource, tmp_path: Path) -> None:
    group = MEMORY / f"clusterd-{token_hex(4)}"
    group.mkdir()
    (group / "memory.limit_in_bytes").write_text("30000000")
    go = tmp_path / "go"
    hog = f'exec {sys.executable} -c "bytearray(300_000_000)"'
    script = f"echo $$ >{group}/cgroup.procs; while [ ! -e {go} ]; do sleep 0.1; done"
    told = daemon.having(command=f"sh -c '{script}; {hog}'")
    pid = _ended(told, go)

    reason = told.run("monitor", interval=10).reason

    told.run("stop")
    group.rmdir()
    assert reason == f"process {pid} is gone: killed by the OOM killer"


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("check", "udp:53"),
        ("check", "tcp:x"),
        ("check", "file:x"),
        ("settle", "soon"),
        ("ready", "tcp:1"),
        ("ready", "line:("),
        ("stop_command", "'"),
    ],
)
def test_invalid_parameters_are_named_in_the_reason(
    name: str, value: str, daemon: Resource
) -> None:
    outcome = daemon.having(**{name: value}).run("start")

    assert (outcome.code, f"`{name}`" in outcome.reason) == (6, True)
