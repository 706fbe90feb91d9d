"""Costly API requests run in worker processes, which are killed at their limits."""

import asyncio
import os
import signal
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

import pytest

from clusterd.api.authorization import Caller
from clusterd.api.client import ApiError, LocalClient
from clusterd.api.server import LocalServer
from clusterd.api.workers import WorkerLimits
from clusterd.daemon.engine.planner_client import PlannerClient
from clusterd.model.user import Role
from clusterd.planner.server import NICENESS
from clusterd.planner.worker import PROCESS_NAME
from scripts.lab.waiting import wait_until
from tests.fakes.backend import CONFIGURATION, FakeBackend
from tests.fakes.lbaas import SETTINGS
from tests.process.local_daemon import machines
from tests.unit.api.served import LONG_NAME, with_warnings

pytestmark = [
    pytest.mark.process,
    pytest.mark.variation,
    pytest.mark.usefixtures("helpers_from_checkout"),
]

LONG = 120.0
STAYING = WorkerLimits(idle_seconds=LONG)


def read(pid, name):
    try:
        return Path(f"/proc/{pid}/{name}").read_text().strip()
    except OSError:
        return ""


def is_worker(pid):
    return read(pid, "comm") == PROCESS_NAME


class Site(LocalServer):
    """A fake cluster behind a real API socket, with a real planner and its workers."""

    role = Role.ADMIN

    def __init__(self, directory, limits=STAYING, text=CONFIGURATION):
        self.backend = FakeBackend.with_nodes("n1", "n2", "n3", text=text)
        self.backend.planner = PlannerClient()
        self.path = str(directory / "s")
        super().__init__(self.backend, workers=limits)

    def _caller(self, writer):
        return Caller(role=self.role, origin="test")

    def run(self, scenario):
        async def serve():
            await self.backend.planner.start()
            await self.start(self.path)
            try:
                await scenario()
            finally:
                await self.close()
                await self.backend.planner.stop()

        asyncio.run(serve())

    async def ask(self, verb, seconds=LONG, /, **args):
        client = LocalClient(self.path, "alice", grace=LONG)
        return await asyncio.to_thread(client.request, verb, args, seconds)

    async def fault(self, verb, seconds=LONG, /, **args):
        with pytest.raises(ApiError) as refused:
            await self.ask(verb, seconds, **args)
        return refused.value.fault

    def workers(self):
        planner = self.backend.planner.process.pid
        children = (e.name for e in Path("/proc").glob("[0-9]*") if is_worker(e.name))
        return [int(e) for e in children if f"PPid:\t{planner}\n" in read(e, "status")]

    async def wait(self, what, condition):
        await asyncio.to_thread(wait_until, what, condition, timeout=LONG)

    async def frozen_worker(self):
        """Return the stopped worker that will get the next job."""
        await self.ask("plan")
        (pid,) = self.workers()
        os.kill(pid, signal.SIGSTOP)
        return pid


def test_worker_previews_commits_and_follows_the_state(tmp_path):
    site = Site(tmp_path, text=CONFIGURATION + SETTINGS)
    site.backend.is_planning = False  # So any plan comes from a worker.
    balancer = {"vip_subnet_id": None}

    async def scenario():
        moved = await site.ask("move", resource="vip", node="n3")
        assert moved["changed"]
        assert moved["plan"]
        await site.ask("wait")
        assert (await site.fault("move", resource="vip", node="n9")).exit == 5
        plan = await site.ask("plan")
        assert (plan["index"], plan["actions"]) == (site.backend.state().index, [])

        (subnet,) = (await site.ask("lbaas-list", kind="subnet"))["items"]
        balancer["vip_subnet_id"] = subnet["id"]
        create = (
            site.ask("lbaas-create", kind="loadbalancer", body=balancer) for _ in "abc"
        )
        created = await asyncio.gather(*create)
        assert len({each["object"]["vip_address"] for each in created}) == 3

        text = SETTINGS + with_warnings(150)
        applied = await site.ask("config-apply", text=text, request_id="a")
        assert (applied["changed"], len(applied["diagnostics"])) == (True, 101)
        assert not (await site.ask("config-apply", text=text, request_id="a"))[
            "changed"
        ]
        stale = await site.fault("config-apply", text=SETTINGS, if_version=1)
        assert stale.code == "E-CONFLICT"

    site.run(scenario)


def test_blocked_worker_is_killed_at_the_deadline_and_others_go_on(tmp_path):
    site = Site(tmp_path, replace(STAYING, per_role=1, niceness=2))

    async def scenario():
        pid = await site.frozen_worker()
        assert os.sched_getscheduler(pid) == os.SCHED_OTHER
        assert os.getpriority(os.PRIO_PROCESS, pid) == min(
            19, os.nice(0) + NICENESS + 2
        )
        fault = await site.fault("config-validate", 0.1, text=CONFIGURATION)
        assert (fault.code, fault.is_unknown) == ("E-TIMEOUT", False)
        await site.wait("the worker's end", lambda: not is_worker(pid))

        site.role = Role.READ
        pid = await site.frozen_worker()
        blocked = asyncio.create_task(site.fault("config-diff", text=CONFIGURATION))
        await site.wait("the job", lambda: not site._workers._idle)
        site.role = Role.OPERATE
        assert (await site.ask("move", resource="vip"))["changed"]
        assert not blocked.done()
        os.kill(pid, signal.SIGKILL)
        assert (await blocked).code == "E-WORKER"

        site.backend.is_committing = False
        unconfirmed = await site.fault("standby", 3.0, nodes=["n1"], preview=True)
        assert (unconfirmed.code, unconfirmed.is_unknown) == ("E-TIMEOUT", True)

    site.run(scenario)


def test_worker_ends_at_its_cpu_limit_and_when_idle(tmp_path):
    site = Site(tmp_path, WorkerLimits(cpu_seconds=0.2, idle_seconds=0.1))

    async def scenario():
        assert site.workers() == []
        fault = await site.fault("config-diff", text=with_warnings(10_000))
        assert fault.code == "E-WORKER"
        assert "0.2 s of CPU time" in fault.text
        assert (await site.ask("config-validate", text="resources: {}"))["ok"]
        await site.wait("the idle worker's end", lambda: not site.workers())

    site.run(scenario)


COSTLY = f"""\
nodes: {{n1: {{}}, n2: {{}}}}
resources:
  {LONG_NAME}: {{agent: clusterd:Dummy, meta: {{migration-threshold: 1}}}}
constraints:
  location: [{{pattern: "^([a-z]+-?)+$", prefers: n1}}]
"""


def test_failover_completes_while_a_request_is_blocked_in_a_worker():
    with machines("n1", "n2") as (first, second), ThreadPoolExecutor() as threads:
        first.bootstrap()
        assert second.join(first.token()).returncode == 0
        first.wait("two votes", lambda: first.status()["quorum"]["votes"] == 2)
        first.must("quorum", "vote", "n2", "off")  # So n1 stays the coordinator.
        client = LocalClient(str(first.directory / "run/api.sock"))
        assert client.request("config-apply", {"text": COSTLY}, LONG)["changed"]
        client.request("wait", {}, LONG)
        assert first.status()["coordinator"] == "n1"
        (before,) = holders(first)

        def has_frozen_workers():
            client.request("plan", {}, LONG)
            workers[:] = filter(is_worker, first.processes("planner"))
            for each in workers:
                os.kill(each, signal.SIGSTOP)
            return bool(workers)

        workers = []
        first.wait("a worker", has_frozen_workers)
        args = {"text": with_warnings(1500)}
        blocked = threads.submit(client.request, "config-diff", args, LONG)
        try:
            client.request("fail", {"resource": LONG_NAME, "node": before}, LONG)
            first.wait("the failover", lambda: holders(first) not in ([], [before]))
            assert not blocked.done()
        finally:
            for each in workers:
                os.kill(each, signal.SIGCONT)
        assert len(blocked.result()["diagnostics"]) == 101


def holders(daemon):
    resource = daemon.resource(LONG_NAME)
    return resource["nodes"] if resource["running"] else []
