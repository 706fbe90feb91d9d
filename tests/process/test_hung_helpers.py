"""Real daemons recover from a frozen planner or runner, and stop in time."""

import os
import signal
from collections.abc import Iterator
from math import inf

import pytest

from clusterd.host.process import process_start_time
from tests.process.local_daemon import LocalDaemon, machines

pytestmark = [pytest.mark.process, pytest.mark.variation]

AGENT = """\
case "$1" in
meta-data) cat <<'XML'
<resource-agent name="App"><version>1</version><parameters/><actions>
<action name="start" timeout="20s"/><action name="stop" timeout="20s"/>
<action name="monitor" timeout="20s"/></actions></resource-agent>
XML
;;
start) touch "$0.running";;
stop) rm -f "$0.running";;
monitor) [ -e "$0.running" ] || exit 7;;
esac"""
CONFIGURATION = "resources: {app: {agent: 'ocf:test:App'}}"


@pytest.fixture(scope="module")
def daemons() -> Iterator[list[LocalDaemon]]:
    with machines("n1", "n2") as (first, second):
        first.agent("App", AGENT)
        second.agent("App", AGENT)
        words = ("--cluster", "demo", "--name", "n1", "--address", first.address)
        first.must("cluster", "init", *words, "--timing", "default")
        first.wait("a coordinator", lambda: first.status()["coordinator"] is not None)
        second.join(first.token())
        first.wait("two votes", lambda: first.status()["quorum"]["votes"] == 2)
        first.wait("the change", lambda: not first.apply(CONFIGURATION).returncode)
        yield [first, second]


@pytest.fixture
def nodes(daemons: list[LocalDaemon]) -> tuple[LocalDaemon, LocalDaemon]:
    """Return the node that runs the resource, and the other one."""
    first, second = daemons
    first.wait("a stable cluster", lambda: all(map(_is_stable, daemons)))
    return (first, second) if _runs_app(first) else (second, first)


def _is_stable(node: LocalDaemon) -> bool:
    status = node.status()
    is_running = status["resources"][0]["running"] and not status["failures"]
    return bool(is_running) and status["activity"] == "stable"


def _runs_app(node: LocalDaemon) -> bool:
    return (node.agents / "test/App.running").exists()


def _freeze(node: LocalDaemon, module: str) -> int:
    """Freeze the oldest process that runs a module; the others are its forks."""
    pid = min(node.processes(f"{module}\0"), key=lambda e: process_start_time(e) or inf)
    os.kill(pid, signal.SIGSTOP)
    return pid


def _await_status_text(node: LocalDaemon, text: str) -> None:
    node.wait(text, lambda: text in node.ctl("status").stdout)


def test_frozen_planner_is_named_on_the_other_node_and_replaced(nodes) -> None:
    holder, other = nodes
    name = holder.status()["coordinator"]
    coordinator, follower = nodes if holder.name == name else reversed(nodes)
    planner = _freeze(coordinator, "clusterd.planner")

    follower.must("standby", holder.name, "--no-wait")

    _await_status_text(follower, f"scheduler process (planner) on {name}")
    other.wait("the move", lambda: _runs_app(other) and not _runs_app(holder))
    assert process_start_time(planner) is None
    follower.must("online", holder.name, "--no-wait")


def test_stop_behind_a_frozen_runner_is_repeated_and_does_not_fail(nodes) -> None:
    holder, other = nodes
    runner = _freeze(holder, "clusterd.runner")

    other.must("standby", holder.name, "--no-wait")

    _await_status_text(other, f"(runner) on {holder.name}")
    other.wait("the move", lambda: _runs_app(other) and not _runs_app(holder))
    other.wait("a stable cluster", lambda: _is_stable(other))
    assert process_start_time(runner) is None


def test_daemon_exits_although_a_thread_is_blocked(daemons) -> None:
    node = daemons[0]
    node.stop()
    os.mkfifo(node.data / "files.json")  # Reading it blocks.
    node.start()

    assert node.stop() == 0
    assert "stop-blocked" in node.log
