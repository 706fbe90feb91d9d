"""`clusterctl node reload` with a real daemon, guard and runner."""

import json
import os
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest

from tests.process.local_daemon import machines

pytestmark = pytest.mark.process

CONFIGURATION = """\
resources:
  job: {agent: clusterd:Process, params: {command: sleep 1000, settle: 50ms}}
"""
SLOW = "  slow: {agent: test:Gated, operations: {start: {timeout: 600s}}}\n"
HANG = "import selectors, signal; selectors.DefaultSelector = signal.pause"
GATED = """\
case $1 in
meta-data)
    echo '<resource-agent name="Gated"><parameters/><actions>'
    printf '<action name="%s" timeout="600s"/>' start stop
    echo '<action name="monitor" timeout="30s" interval="10s"/>'
    echo '</actions></resource-agent>' ;;
start) echo start >>"$0.calls"; read -r _ <"$0.gate"; touch "$0.on" ;;
stop) rm -f "$0.on" ;;
monitor) test -e "$0.on" || exit 7 ;;
esac"""


@pytest.fixture
def node(tmp_path, monkeypatch):
    """Run a cluster of one whose new processes first execute `node.startup`."""
    paths = (str(tmp_path), *filter(None, [os.environ.get("PYTHONPATH")]))
    monkeypatch.setenv("PYTHONPATH", os.pathsep.join(paths))
    with machines("n1") as (daemon,):
        daemon.startup = tmp_path / "sitecustomize.py"
        words = ("--name=n1", f"--address={daemon.address}", "--timing=slow")
        daemon.must("cluster", "init", *words)
        yield daemon
        daemon.ctl("standby", "n1", "--override=last-home", "--wait")


def break_program(node, module, statement):
    node.startup.write_text(
        f"import sys\nif {module!r} in sys.orig_argv:\n    {statement}\n"
    )


def helper_pids(node):
    """Return the guard and the runner, once duplicates from a slow start are gone."""
    found = set()

    def is_unique():
        found.clear()
        for pid in node.processes("--socket"):
            with suppress(ProcessLookupError):
                if os.getsid(pid) == pid:  # Not a fork of the runner.
                    found.add(pid)
        return len(found) == 2

    node.wait("one guard and one runner", is_unique)
    return found


def job_pids(node):
    (shown,) = json.loads(node.must("resource", "show", "job", "-ojson").stdout)[
        "items"
    ]
    return [pid for usage in shown["usage"] for pid in usage["pids"]]


def test_reload_waits_for_a_running_operation_and_keeps_the_resources(node):
    agent = node.agent("Gated", GATED)
    os.mkfifo(f"{agent}.gate")
    calls = agent.with_suffix(".calls")
    applied = node.apply(CONFIGURATION + SLOW)
    assert applied.returncode == 0, applied.stderr
    node.wait("a start", lambda: calls.exists() and bool(job_pids(node)))
    old, job = helper_pids(node), job_pids(node)

    with ThreadPoolExecutor() as pool:
        reloading = pool.submit(node.must, "node", "reload")
        node.wait("a successor", lambda: bool(node.processes("--boot")))
        assert old <= {*node.processes()}
        agent.with_suffix(".gate").write_text("go\n")
        assert reloading.result().stdout.count("current") == 3

    node.wait("the old helpers exit", lambda: not old & {*node.processes()})
    node.must("wait")
    assert (job_pids(node), calls.read_text()) == (job, "start\n")
    assert node.resource("slow")["state"] == "started"
    assert "lost" not in node.log


@pytest.mark.parametrize(
    ("process", "statement", "reason"),
    [
        ("daemon", "sys.modules['grpc'] = None", "import of grpc halted"),
        ("daemon", "import asyncio as a; del a.start_unix_server", "start_unix_server"),
        ("guard", "sys.modules['ctypes'] = None", "ctypes"),
        ("guard", "import selectors; del selectors.DefaultSelector", "DefaultSelector"),
        ("guard", HANG, "ended while taking over"),
        ("runner", "sys.modules['heapq'] = None", "heapq"),
    ],
    ids=["daemon", "daemon-late", "guard", "guard-late", "guard-hangs", "runner"],
)
@pytest.mark.long
def test_failed_reload_gives_the_reason_and_the_old_process_continues(
    node, process, statement, reason
):
    node.apply(CONFIGURATION)
    node.must("wait")
    helpers, job = helper_pids(node), job_pids(node)
    module = "clusterd" if process == "daemon" else f"clusterd.{process}"
    break_program(node, module, statement)

    failed = node.ctl("node", "reload", "--process", process)

    assert (failed.returncode, reason in failed.stderr) == (1, True), failed.stderr
    assert reason in node.ctl("cluster", "upgrade").stdout
    node.must("wait")
    assert helpers <= {*node.processes()}
    node.startup.unlink()
    node.must("node", "reload")
    assert job_pids(node) == job != []
