"""What resources use: asked of any node, and told to a monitoring system."""

import json
import os
import signal
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import cast
from urllib.request import urlopen

import pytest

from clusterd.runner.usage import measure
from clusterd.state.documents import UsageDocument
from tests.loopback import reserve_port
from tests.process.local_daemon import LocalDaemon, machines

pytestmark = pytest.mark.process

CONFIGURATION = """\
cluster: {name: demo}
resources:
  job:
    agent: clusterd:Process
    params: {command: sleep 1000}
"""


def test_a_process_belongs_to_the_resource_it_came_from() -> None:
    """By its agent's word or by an inherited name; an agent at work is no resource."""
    parent = "sleep 60 & echo $!; wait"
    with (
        _shell("exec sleep 60", CLUSTERD_RESOURCE="measured:1") as marked,
        _shell("exec sleep 60", CLUSTERD_RESOURCE="measured:1") as agent,
        _shell(parent) as reported,
    ):
        assert reported.stdout is not None
        child = int(reported.stdout.readline())

        found = {
            each.instance: each.pids
            for each in measure({"reported": (reported.pid,)}, {agent.pid}, None, {})
        }

        assert found["measured:1"] == (marked.pid,)
        assert found["reported"] == tuple(sorted((reported.pid, child)))


@contextmanager
def _shell(text: str, **environment: str) -> Iterator[subprocess.Popen[bytes]]:
    with subprocess.Popen(
        ["sh", "-c", text],
        env={"PATH": os.environ["PATH"], **environment},
        stdout=subprocess.PIPE,
        start_new_session=True,
    ) as process:
        try:
            yield process
        finally:
            os.killpg(process.pid, signal.SIGKILL)


def test_any_node_tells_what_a_resource_uses() -> None:
    """Each asks the others; these two share a machine, so both see the process."""
    with machines("n1", "n2") as (first, second):
        first.found()
        assert second.join(first.token()).returncode == 0
        _run_job(first)

        told = [_usage(each) for each in (first, second)]

        for usage in told:
            assert {(each["instance"], each["node"]) for each in usage} == {
                ("job", "n1"),
                ("job", "n2"),
            }
            (pid,) = usage[0]["pids"]
            assert Path(f"/proc/{pid}/cmdline").read_bytes() == b"sleep\x001000\x00"
            assert usage[0]["memory"] > 2**16
        _end_job(first)


@pytest.mark.long
def test_metrics_have_what_resources_use() -> None:
    """Also of what an earlier daemon started."""
    with machines("n1") as (machine,):
        machine.found()
        _run_job(machine)
        door = f"127.0.0.1:{reserve_port()}"
        machine.stop()
        machine.start("--metrics", door)

        def told() -> str:
            with urlopen(f"http://{door}/metrics") as page:
                return str(page.read().decode())

        wanted = 'clusterd_resource_processes{resource="job"} 1.0\n'
        machine.wait("the runner tells", lambda: wanted in told())
        assert 'clusterd_resource_cpu_seconds_total{resource="job"}' in told()
        _end_job(machine)


def _run_job(machine: LocalDaemon) -> None:
    machine.apply(CONFIGURATION)
    machine.wait("it runs", lambda: machine.resource("job")["state"] == "started")


def _end_job(machine: LocalDaemon) -> None:
    machine.must("resource", "stop", "job")
    machine.wait("it stops", lambda: not machine.resource("job")["nodes"])


def _usage(machine: LocalDaemon) -> list[UsageDocument]:
    said = machine.must("resource", "show", "job", "-o", "json")
    return cast("list[UsageDocument]", json.loads(said.stdout)["items"][0]["usage"])
