"""The simulator's command, with its worker processes."""

import contextlib
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from scripts.lab.waiting import wait_until

pytestmark = [pytest.mark.process, pytest.mark.parallel, pytest.mark.variation]

ROOT = Path(__file__).parents[2]
TIMEOUT = 60.0
each_signal = pytest.mark.parametrize(
    ("number", "status"),
    [(signal.SIGTERM, 128 + signal.SIGTERM), (signal.SIGINT, -signal.SIGINT)],
    ids=["SIGTERM", "SIGINT"],
)
SIGNAL_AT_THREAD_START = """
import runpy, signal, sys, threading

def trace(frame, _event, _argument):
    if frame.f_code is threading.Thread.start.__code__:
        signal.raise_signal({number})

sys.settrace(trace)
runpy.run_module("clusterd.sim", run_name="__main__")
"""


@contextlib.contextmanager
def simulator(*python_arguments):
    # Python does not handle SIGINT if the test run was started with it ignored.
    python = ["env", "--default-signal=INT", sys.executable, *python_arguments]
    with subprocess.Popen(
        [*python, "--mutants", "--jobs", "2"],
        cwd=ROOT,
        stdout=subprocess.DEVNULL,
        start_new_session=True,
    ) as run:
        try:
            yield run
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(run.pid, signal.SIGKILL)


@each_signal
def test_signal_ends_the_run_without_waiting_for_the_workers(number, status):
    with simulator("-m", "clusterd.sim") as run:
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

        run.send_signal(number)

        assert run.wait(TIMEOUT) == status
        assert not any(Path(f"/proc/{pid}").exists() for pid in workers)


@each_signal
def test_signal_while_the_pool_starts_ends_the_run(number, status):
    with simulator("-c", SIGNAL_AT_THREAD_START.format(number=int(number))) as run:
        assert run.wait(TIMEOUT) == status
        with pytest.raises(ProcessLookupError):
            os.killpg(run.pid, 0)
