"""Identification of processes by pid, start time and boot ID."""

import os
import shutil
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from clusterd.ocf.call import Call
from clusterd.ocf.process import (
    Process,
    boot_id,
    environment_of,
    forget,
    identify,
    recall,
    relatives,
    remember,
    started_at,
)

pytestmark = pytest.mark.process


@pytest.fixture
def call(tmp_path: Path) -> Call:
    """Make a call with its own state directory."""
    return Call("monitor", {"HA_RSCTMP": str(tmp_path), "OCF_RESOURCE_INSTANCE": "x"})


@pytest.fixture
def sleeper(tmp_path: Path) -> Iterator[subprocess.Popen[bytes]]:
    """Start a process whose name tries to break the parsing of /proc."""
    program = tmp_path / "a) Z 1 ("
    shutil.copy("/bin/sleep", program)
    child = subprocess.Popen(
        [program, "60"], start_new_session=True, env={"CLUSTERD_RESOURCE": "x"}
    )
    yield child
    child.kill()
    child.wait()


def test_recorded_process_is_recognised(
    call: Call, sleeper: subprocess.Popen[bytes], tmp_path: Path
) -> None:
    process = identify(sleeper.pid)
    assert process is not None

    remember(call, process)
    again = recall(call)

    assert again is not None
    assert again.is_alive
    assert (tmp_path / "x.pid").read_text() == f"{sleeper.pid}\n"


def test_zombie_is_not_alive(
    sleeper: subprocess.Popen[bytes],
) -> None:
    process = identify(sleeper.pid)
    assert process is not None

    sleeper.kill()
    os.waitid(os.P_PID, sleeper.pid, os.WEXITED | os.WNOWAIT)

    assert not process.is_alive


@pytest.mark.parametrize(("ticks", "boot"), [(1, ""), (0, "another")])
def test_same_pid_with_another_start_time_or_boot_is_another_process(
    ticks: int, boot: str
) -> None:
    mine = started_at(os.getpid())
    assert mine is not None

    stranger = Process(os.getpid(), mine + ticks, boot or boot_id())

    assert not stranger.is_alive


@pytest.mark.parametrize("text", ["", "12", "a b c", "1 2 3 4 5", "-1 2 x"])
def test_damaged_record_is_ignored(text: str, call: Call, tmp_path: Path) -> None:
    (tmp_path / "x.process").write_text(text)

    assert recall(call) is None


def test_forget_is_idempotent(call: Call) -> None:
    forget(call)
    forget(call)

    assert recall(call) is None


def test_leaderless_session_includes_only_marked_processes(
    call: Call, sleeper: subprocess.Popen[bytes], tmp_path: Path
) -> None:
    gone = Process(sleeper.pid, 1, boot_id())
    other = Call("stop", {"HA_RSCTMP": str(tmp_path), "OCF_RESOURCE_INSTANCE": "y"})

    assert [each.pid for each in relatives(call, gone)] == [sleeper.pid]
    assert relatives(other, gone) == []


def test_foreign_session_includes_only_marked_processes(call: Call) -> None:
    with subprocess.Popen(
        ["sh", "-c", "sleep 60 & CLUSTERD_RESOURCE=x sleep 60 & echo $!; sleep 60"],
        start_new_session=True,
        stdout=subprocess.PIPE,
    ) as supervisor:
        assert supervisor.stdout is not None
        process = identify(int(supervisor.stdout.readline()))
        assert process is not None
        found = [
            each.pid
            for call_of in (call, Call("stop", {"OCF_RESOURCE_INSTANCE": "y"}))
            for each in relatives(call_of, process)
        ]
        os.killpg(supervisor.pid, signal.SIGKILL)

    assert process.session == supervisor.pid
    assert found == [process.pid] * 2


def test_process_in_execve_is_found_by_its_marker(call):
    again = 'exec sh -c "$0" "$0"'
    environment = {"PADDING": "x" * 20_000, "CLUSTERD_RESOURCE": "x"}
    with subprocess.Popen(
        ["sh", "-c", again, again], start_new_session=True, env=environment
    ) as survivor:
        gone = Process(survivor.pid, 1, boot_id())
        try:
            missed = sum(not relatives(call, gone) for _ in range(200))
        finally:
            survivor.kill()

    assert missed == 0


def test_empty_environment_and_zombie_are_not_awaited(monkeypatch):
    monkeypatch.setattr("clusterd.ocf.process._EXEC_TIMEOUT", float("inf"))
    with subprocess.Popen(["/bin/sleep", "600"], env={}) as child:
        found = environment_of(child.pid)
        assert child.poll() is None
        child.kill()
        os.waitid(os.P_PID, child.pid, os.WEXITED | os.WNOWAIT)

        assert found == environment_of(child.pid) == [""]
