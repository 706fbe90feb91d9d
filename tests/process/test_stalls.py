"""The runner's check of a server process that may have stopped running."""

import os
import signal
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from clusterd.ocf.process import cpu_time, is_runnable
from clusterd.runner.stalls import StallDetector, parse_worker
from scripts.lab.waiting import wait_until

pytestmark = [pytest.mark.process, pytest.mark.parallel]

LISTEN = """
import socket, sys, threading
server = socket.socket(socket.AF_UNIX)
server.bind(sys.argv[1])
server.listen(1)
def accept():
    while True:
        server.accept()[0].close()
def spin():
    while True:
        pass
thread = threading.Thread(target={"accept": accept, "spin": spin}.get(
    sys.argv[2], threading.Event().wait))
thread.start()
print(flush=True)
thread.join()
"""


@pytest.fixture
def detector(request):
    """Watch a server whose second thread accepts, spins or blocks."""
    with TemporaryDirectory() as directory:
        path = str(Path(directory, "socket"))
        command = [sys.executable, "-c", LISTEN, path, request.param]
        with subprocess.Popen(command, stdout=subprocess.PIPE) as server:
            try:
                server.stdout.readline()
                yield StallDetector(pid=server.pid, path=path)
            finally:
                server.kill()


def reports(detector, checks=8):
    """Return what the checks report, with the process at rest before each."""
    found = []
    for _ in range(checks):
        wait_until("an idle process", lambda: not is_runnable(detector.pid))
        found.append(detector.check())
    return list(filter(None, found))


@pytest.mark.parametrize("detector", ["accept"], indirect=True)
def test_idle_server_is_reported_once_each_time_it_is_suspended(detector):
    for _ in range(2):
        assert reports(detector) == []
        os.kill(detector.pid, signal.SIGSTOP)
        assert reports(detector) == [
            f"process {detector.pid} does not accept a connection"
        ]
        os.kill(detector.pid, signal.SIGCONT)


@pytest.mark.parametrize("detector", ["block"], indirect=True)
def test_deadlocked_server_is_reported(detector):
    assert len(reports(detector)) == 1


@pytest.mark.parametrize("detector", ["block"], indirect=True)
def test_server_that_cannot_be_sent_work_is_not_reported(detector):
    Path(detector.path).unlink()

    assert reports(detector) == []


@pytest.mark.parametrize("detector", ["spin"], indirect=True)
def test_busy_server_is_not_reported(detector):
    before = cpu_time(detector.pid)
    wait_until("the busy loop", lambda: cpu_time(detector.pid) > before + 0.05)

    assert not any(detector.check() for _ in range(100))


def test_replaced_worker_is_reported_once():
    with subprocess.Popen(["true"]) as worker:
        detector = StallDetector(pid=worker.pid, path="/nowhere")

    assert reports(detector) == [f"process {worker.pid} exited"]


@pytest.mark.parametrize("text", ["", "17", "17:relative", "1:/a", "x:/a", "-5:/a"])
def test_malformed_report_is_ignored(text):
    assert parse_worker(text) is None
