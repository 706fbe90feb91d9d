"""`clusterd try` with real daemons."""

import contextlib
import os
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from scripts.lab.waiting import wait_until
from tests.process.local_daemon import machines
from tests.process.trial import FAILOVER, has_user_namespaces

pytestmark = [
    pytest.mark.process,
    pytest.mark.skipif(not has_user_namespaces(), reason="needs user namespaces"),
]

TRY = (sys.executable, "-m", "clusterd", "try")
USE_A_FENCE_AGENT = """
agents=${CLUSTERD_SOCKET%/run/*}/agents
install -D fence_recorder $agents/fence/fence_recorder
echo 'resources: {pdu: {agent: "fence:fence_recorder"}}' >site.yaml
clusterctl config apply site.yaml --yes
clusterctl agent run fence:fence_recorder monitor --folder $agents
clusterctl agent install ./fence_recorder --yes
"""


@pytest.fixture
def scratch() -> Iterator[Path]:
    """Not tmp_path: a Unix socket path is limited to 107 bytes."""
    with tempfile.TemporaryDirectory(prefix="clusterd-") as name:
        yield Path(name)


def processes_of(scratch: Path) -> list[bytes]:
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            found.append((process / "cmdline").read_bytes())
    return [each for each in found if bytes(scratch) in each]


def run_trial(scratch: Path, *words: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [*TRY, *words],
        env={**os.environ, "TMPDIR": str(scratch)},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
        timeout=240,
    )


def test_trial_returns_the_status_of_its_command_and_leaves_nothing(
    scratch: Path,
) -> None:
    script = "clusterctl status; power n2 off; exit 42"

    done = run_trial(scratch, "--nodes=1", "--", "sh", "-c", script)

    assert done.returncode == 42, done.stderr
    assert "workers" in done.stdout
    assert "usage: power n1 on|off" in done.stderr
    assert (processes_of(scratch), list(scratch.iterdir())) == ([], [])


def test_trial_never_runs_a_fence_agent(scratch: Path, tmp_path: Path) -> None:
    (tmp_path / "fence_recorder").write_text(f"#!/bin/sh\ntouch {tmp_path}/called\n")
    script = f"cd {tmp_path}; {USE_A_FENCE_AGENT}"

    done = run_trial(scratch, "--nodes=1", "--", "sh", "-c", script)

    assert not (tmp_path / "called").exists()
    printed = " ".join((done.stdout + done.stderr).split())
    assert printed.count("`clusterd try` runs no fence agent") == 3, printed


@pytest.mark.long
def test_real_node_spares_the_resource_of_a_trial_with_the_same_name(scratch) -> None:
    with machines("n1") as (real,):
        real.bootstrap()
        real.apply(
            "resources: {web: {agent: clusterd:Process, params: {command: sleep 987}}}"
        )
        real.must("wait")
        script = f"""
        pgrep -fx 'sleep 987' | xargs
        CLUSTERD_SOCKET={real.directory}/run/api.sock \\
            clusterctl resource stop web --yes --wait >&2
        pgrep -fx 'sleep 987' | xargs
        """
        config = f"--config={real.directory}/cluster.yaml"

        done = run_trial(scratch, "--nodes=1", config, "--", "sh", "-ec", script)

    assert done.returncode == 0, done.stderr
    before, after = (set(each.split()) for each in done.stdout.splitlines())
    assert (len(before), len(after), after < before) == (2, 1, True)


@pytest.mark.long
def test_resource_fails_over_after_a_power_cut(scratch: Path) -> None:
    done = run_trial(scratch, "--", "sh", "-ec", FAILOVER)

    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.long
def test_invalid_configuration_is_reported_and_leaves_nothing(
    scratch: Path, tmp_path: Path
) -> None:
    (tmp_path / "bad.yaml").write_text("resorces: {}\n")

    done = run_trial(scratch, "--nodes=1", f"--config={tmp_path}/bad.yaml")

    assert done.returncode == 64
    assert "resorces" in done.stderr
    assert (processes_of(scratch), list(scratch.iterdir())) == ([], [])


@pytest.mark.long
@pytest.mark.parametrize("number", [signal.SIGHUP, signal.SIGKILL])
def test_nodes_do_not_outlive_a_killed_trial(scratch: Path, number: int) -> None:
    with subprocess.Popen(
        [*TRY, "--nodes=1", "--", "sh", "-c", "echo ready; exec cat"],
        env={**os.environ, "TMPDIR": str(scratch)},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
    ) as trial:
        assert trial.stdout is not None
        assert trial.stdout.readline() == b"ready\n"
        assert processes_of(scratch)

        trial.send_signal(number)

        wait_until("no process", lambda: not processes_of(scratch), timeout=60)
    assert number == signal.SIGKILL or list(scratch.iterdir()) == []
