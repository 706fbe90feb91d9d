"""A helper that was forked in advance is like one that was spawned."""

import json
import os
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from clusterd.daemon.engine.base import GUARD_START_WAIT
from clusterd.host import procfs
from clusterd.host.helpers.prefork import WAITING_NAME
from tests.process.local_daemon import ROOT, machines

pytestmark = pytest.mark.process

HELPER = """
import gc, json, os, resource, signal, sys
def read(name):
    with open(f"/proc/self/{name}") as file:
        return file.read()
facts = {
    "is_fork": "asyncio" in sys.modules,
    "files": [read(each) for each in ("cmdline", "comm", "oom_score_adj")],
    "python": [__name__, sys.argv, sys.orig_argv, sys.path, gc.isenabled()],
    "descriptors": sorted(os.listdir("/proc/self/fd")),
    "stdin": os.readlink("/proc/self/fd/0"),
    "passed": os.read(3, 10).decode(),
    "environment": dict(os.environ),
    "has_initial_environment": "PYTHONPATH=" in read("environ"),
    "limit": resource.getrlimit(resource.RLIMIT_NOFILE),
    "leads_session": os.getsid(0) == os.getpid(),
    "sigint": repr(signal.getsignal(signal.SIGINT)),
    "heap": len([bytes(1000) for _ in range(20_000)]),
}
print(json.dumps(facts))
sys.exit(7)
"""
DAEMON = """
import asyncio, gc, os, pathlib, resource, signal, sys
from clusterd.host.helpers import prefork
from clusterd.host.interpreter import module_command
from clusterd.host.helpers.supervisor import Supervisor

case, command = sys.argv[1], module_command("helper", "--long", "x y" * 2000)
gc.disable()
os.pipe()
if case == "upgraded":
    prefork.LOADED_BUILD = "0.0.1"
if case != "spawned":
    prefork.prefork("unused")
    prefork.prefork("helper")
if case == "killed":
    pid = prefork._waiting[command[:4]].pid
    os.kill(pid, signal.SIGKILL)
    os.waitid(os.P_PID, pid, os.WEXITED | os.WNOWAIT)
os.environ["LATER"] = "1"
resource.setrlimit(resource.RLIMIT_NOFILE, (500, 600))
pathlib.Path("/proc/self/oom_score_adj").write_text("900")

async def main():
    reader, writer = os.pipe()
    os.write(writer, b"hello")
    helper = Supervisor("helper", "the helper", print, print)
    helper.spawn(command, [(os.POSIX_SPAWN_DUP2, reader, 3)], is_detached=True)
    return os.waitstatus_to_exitcode(os.waitpid(helper.pid, 0)[1])

sys.exit(asyncio.run(main()))
"""


def facts_of_helper(directory, case):
    # The pipes reach their end only if the unused fork exits with its parent.
    (directory / "helper.py").write_text(HELPER)
    done = subprocess.run(
        [sys.executable, "-c", DAEMON, case],
        env={"PYTHONPATH": f"{directory}:{ROOT}"},
        input="",
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )
    assert (done.returncode, done.stderr) == (7, "")
    return json.loads(done.stdout)


@pytest.mark.parallel
@pytest.mark.parametrize(
    ("case", "is_fork"), [("forked", True), ("upgraded", False), ("killed", False)]
)
def test_helper_starts_as_if_it_was_spawned(tmp_path, case, is_fork):
    spawned = facts_of_helper(tmp_path, "spawned")

    assert facts_of_helper(tmp_path, case) == {**spawned, "is_fork": is_fork}


def children(daemon):
    pid = daemon._process.pid
    listed = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    return {int(e): procfs.read(int(e), "cmdline").decode() for e in listed}


def bootstrap_with_slow_guard(node, guard, runner):
    """Check that no heartbeat can precede the guard's report of its packet filter."""
    os.kill(guard, signal.SIGSTOP)
    with ThreadPoolExecutor() as pool:
        done = pool.submit(node.bootstrap)
        try:
            node.wait("the runner", lambda: runner in node.processes("clusterd.runner"))
            started = node.directory / "run/runner.d"
            node.wait("its directory", started.exists)
        finally:
            os.kill(guard, signal.SIGCONT)
        done.result()
    waited = (started / "lock").stat().st_mtime - (node.data / "tools").stat().st_mtime
    assert waited > 0.9 * GUARD_START_WAIT


@pytest.mark.variation
def test_daemon_uses_its_forks_and_a_witness_ends_them():
    with machines("n1", "w") as (node, witness):
        forks = children(node)
        assert [each.split("\0")[0] for each in forks.values()] == [WAITING_NAME] * 3
        guard, runner, _ = forks
        bootstrap_with_slow_guard(node, guard, runner)

        for pid, name in zip(forks, ("guard", "runner", "planner"), strict=True):
            node.wait(name, lambda p=pid, n=name: p in node.processes(f"clusterd.{n}"))
        assert os.sched_getscheduler(runner) == os.SCHED_OTHER
        assert os.sched_getparam(guard) == os.sched_getparam(node._process.pid)
        assert b"grpc" not in Path(f"/proc/{runner}/maps").read_bytes()

        words = ("--name", "w", "--address", witness.address, "--witness")
        witness.must("cluster", "join", node.token("--witness"), *words)
        witness.wait("no child", lambda: not children(witness))
