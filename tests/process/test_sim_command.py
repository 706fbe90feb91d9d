"""The simulator's command, with its worker processes."""

import contextlib
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from scripts.lab.waiting import wait_until

pytestmark = [pytest.mark.process, pytest.mark.parallel]

ROOT = Path(__file__).parents[2]
TIMEOUT = 60.0


def test_sigterm_ends_the_run_without_waiting_for_the_workers():
    command = [sys.executable, "-m", "clusterd.sim", "--mutants", "--jobs", "2"]
    with subprocess.Popen(
        command, cwd=ROOT, stdout=subprocess.DEVNULL, start_new_session=True
    ) as run:
        try:
            children = Path(f"/proc/{run.pid}/task/{run.pid}/children")
            threads = children.parents[1]
            # The pool starts its thread after it has registered all workers.
            wait_until(
                "the workers", lambda: len([*threads.iterdir()]) > 1, timeout=TIMEOUT
            )
            workers = list(map(int, children.read_text().split()))
            assert len(workers) == 2
            for pid in workers:
                os.kill(pid, signal.SIGSTOP)

            run.terminate()

            assert run.wait(TIMEOUT) == 128 + signal.SIGTERM
            assert not any(Path(f"/proc/{pid}").exists() for pid in workers)
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(run.pid, signal.SIGKILL)
