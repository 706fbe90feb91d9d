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
from tests.process.trial import FAILOVER, has_user_namespaces

pytestmark = [
    pytest.mark.process,
    pytest.mark.skipif(not has_user_namespaces(), reason="needs user namespaces"),
]

TRY = (sys.executable, "-m", "clusterd", "try")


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
