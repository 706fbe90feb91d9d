"""Resource usage (processes, CPU, memory) in `resource show` and in metrics."""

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

from clusterd.host.resources.process_tracking import ProcessOwners, TimerSlacks
from clusterd.runner.usage import measure
from clusterd.state.documents import UsageDocument
from tests.loopback import reserve_port
from tests.process.local_daemon import LocalDaemon, machines

pytestmark = pytest.mark.process

JOB = f"job{os.getpid()}"
CONFIGURATION = f"""\
cluster: {{name: demo}}
resources:
  {JOB}:
    agent: clusterd:Process
    params: {{command: sleep 1000}}
"""


def test_process_is_attributed_by_reported_pid_or_environment(tmp_path: Path) -> None:
    """A running agent is not counted as part of its resource."""
    parent = "sleep 60 & echo $!; wait"
    owners = ProcessOwners(None, TimerSlacks(tmp_path / "slacks"))
    with (
        _shell("exec sleep 60", CLUSTERD_RESOURCE="measured:1") as marked,
        _shell("exec sleep 60", CLUSTERD_RESOURCE="measured:1") as agent,
        _shell(parent) as reported,
    ):
        assert reported.stdout is not None
        child = int(reported.stdout.readline())

        found = {
            each.instance: each.pids
            for each in measure(
                {"reported": (reported.pid,)}, {agent.pid}, None, owners
            )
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


@pytest.mark.variation
def test_any_node_reports_usage_from_all_nodes() -> None:
    """Both nodes share a machine, but only the one that started the job counts it."""
    with machines("n1", "n2") as (first, second):
        first.bootstrap()
        assert second.join(first.token()).returncode == 0
        # A later probe on n2 would find n1's process, and the job would be restarted.
        first.must("wait", "n2", "--for=online")
        _run_job(first)

        (holder,) = first.resource(JOB)["nodes"]
        usages = [_usage(each) for each in (first, second)]

        for usage in usages:
            assert [(e["instance"], e["node"]) for e in usage] == [(JOB, holder)]
            (pid,) = usage[0]["pids"]
            assert Path(f"/proc/{pid}/cmdline").read_bytes() == b"sleep\x001000\x00"
            assert usage[0]["memory"] > 2**16
        _end_job(first)


@pytest.mark.long
def test_metrics_include_usage_after_daemon_restart() -> None:
    with machines("n1") as (machine,):
        machine.bootstrap()
        _run_job(machine)
        address = f"127.0.0.1:{reserve_port()}"
        machine.stop()
        machine.start("--metrics", address)

        def scrape() -> str:
            with urlopen(f"http://{address}/metrics") as page:
                return str(page.read().decode())

        wanted = f'clusterd_resource_processes{{resource="{JOB}"}} 1.0\n'
        machine.wait("the usage metrics", lambda: wanted in scrape())
        assert f'clusterd_resource_cpu_seconds_total{{resource="{JOB}"}}' in scrape()
        _end_job(machine)


def _run_job(machine: LocalDaemon) -> None:
    machine.apply(CONFIGURATION)
    machine.wait("it runs", lambda: machine.resource(JOB)["state"] == "started")


def _end_job(machine: LocalDaemon) -> None:
    machine.must("resource", "stop", JOB)
    machine.wait("it stops", lambda: not machine.resource(JOB)["nodes"])


def _usage(machine: LocalDaemon) -> list[UsageDocument]:
    result = machine.must("resource", "show", JOB, "-o", "json")
    return cast("list[UsageDocument]", json.loads(result.stdout)["items"][0]["usage"])
