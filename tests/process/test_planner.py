"""The planner as a real process: results, error handling and restarts."""

import asyncio
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Awaitable, Callable
from dataclasses import replace
from pathlib import Path
from typing import TypeVar, cast

import pytest

from clusterd.daemon.engine.planner_client import PlannerClient, PlannerError
from clusterd.host.storage.transition_store import TransitionStore, transition_digest
from clusterd.model.agent import AgentName
from clusterd.model.cluster import ClusterState
from clusterd.model.configuration import Configuration
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.resource import Primitive
from clusterd.model.status import Status
from clusterd.model.transition import ActionKind, Transition
from clusterd.planner.server import NICENESS
from clusterd.policy.plan import plan
from clusterd.safety.supervision import DEFAULT_LIMITS, HangLimits

pytestmark = [
    pytest.mark.process,
    pytest.mark.smoke,
    pytest.mark.usefixtures("helpers_from_checkout"),
]

T = TypeVar("T")
VIP = Primitive(name=ResourceName("vip"), agent=AgentName("ocf", "clusterd", "Dummy"))
STATE = ClusterState(
    index=7,
    configuration=Configuration(resources=(VIP,)),
    version=1,
    members=tuple(
        Member(
            name=NodeName(f"n{number}"),
            raft_id=number,
            address=f"n{number}:7447",
            session=1,
            state=MemberState.ONLINE,
        )
        for number in (1, 2, 3)
    ),
    status=Status(),
    has_quorum=True,
    now_wall=1_700_000_000.0,
)
INVALID_STATE = replace(STATE, configuration=cast("Configuration", None))
LARGE_STATE = replace(
    STATE,
    configuration=Configuration(
        resources=tuple(replace(VIP, name=ResourceName(f"r{n}")) for n in range(500))
    ),
)
LIMIT = 120.0


def _with_planner(
    work: Callable[[PlannerClient], Awaitable[T]],
    directory: Path | None = None,
    limits: HangLimits = DEFAULT_LIMITS,
) -> T:
    """Run `work` with a planner, and always stop the planner afterwards."""

    async def run() -> T:
        client = PlannerClient(directory, limits=limits)
        async with asyncio.timeout(LIMIT):
            await client.start()
            try:
                return await work(client)
            finally:
                await client.stop()

    return asyncio.run(run())


def _pid(client: PlannerClient) -> int:
    assert client.process.pid
    return client.process.pid


def test_planner_result_equals_an_in_process_plan() -> None:
    transition = _with_planner(lambda client: client.plan(STATE))

    assert transition == plan(STATE)
    assert {each.kind for each in transition.actions} >= {ActionKind.PROBE}


def test_planner_of_another_build_forks_no_worker(monkeypatch) -> None:
    monkeypatch.setattr("clusterd.daemon.engine.planner_client.LOADED_BUILD", "0.0.1")

    async def work(client: PlannerClient) -> Transition:
        with pytest.raises(PlannerError, match="systemctl reload clusterd"):
            await client.fork(0)
        return await client.plan(STATE)

    assert _with_planner(work) == plan(STATE)


def test_transition_input_is_saved_but_a_preview_is_not(tmp_path: Path) -> None:
    directory = tmp_path / "transitions"

    async def work(client: PlannerClient) -> Transition:
        made = await client.plan(STATE, "3-14")
        await client.plan(STATE)  # Returns after the first input is saved.
        return made

    made = _with_planner(work, directory)

    store = TransitionStore(directory)
    saved = store.load("3-14")
    assert store.names() == ("3-14",)
    assert saved.state == STATE
    assert transition_digest(plan(saved.state)) == saved.header.digest
    assert plan(saved.state) == made


def test_concurrent_requests_get_their_own_results() -> None:
    states = [replace(STATE, index=index) for index in range(20)]

    async def work(client: PlannerClient) -> list[int]:
        plans = await asyncio.gather(*(client.plan(each) for each in states))
        return [each.index for each in plans]

    assert _with_planner(work) == list(range(20))


def test_scheduler_exception_returns_a_traceback_and_the_process_survives() -> None:

    async def work(client: PlannerClient) -> tuple[int, str, int, int]:
        before = _pid(client)
        with pytest.raises(PlannerError) as caught:
            await client.plan(INVALID_STATE)
        transition = await client.plan(STATE)
        return before, str(caught.value), _pid(client), transition.index

    before, error, after, index = _with_planner(work)

    assert "Traceback" in error
    assert "AttributeError" in error
    assert after == before
    assert index == STATE.index


def test_killed_planner_fails_open_requests_and_is_restarted() -> None:

    async def work(client: PlannerClient) -> tuple[int, str, int, int]:
        before = _pid(client)
        os.kill(before, signal.SIGSTOP)  # So that the request is certainly open.
        waiting = asyncio.ensure_future(client.plan(STATE))
        await asyncio.sleep(0)
        os.kill(before, signal.SIGKILL)
        with pytest.raises(PlannerError) as caught:
            await waiting
        transition = await client.plan(STATE)
        return before, str(caught.value), _pid(client), transition.index

    before, error, after, index = _with_planner(work)

    assert error == "the scheduler process exited"
    assert after != before
    assert index == STATE.index


def test_frozen_planner_is_killed_and_replaced() -> None:

    async def work(client: PlannerClient) -> tuple[int, str, int, int]:
        before = _pid(client)
        os.kill(before, signal.SIGSTOP)
        with pytest.raises(PlannerError) as caught:
            await client.plan(STATE)
        transition = await client.plan(STATE)
        return before, str(caught.value), _pid(client), transition.index

    before, error, after, index = _with_planner(work, limits=HangLimits(idle=1.0))

    assert error.startswith("the scheduler process has not responded for ")
    assert not Path(f"/proc/{before}").exists()
    assert after != before
    assert index == STATE.index


def test_plan_that_exceeds_the_busy_limit_finishes_in_a_later_process() -> None:

    async def work(client: PlannerClient) -> list[str]:
        errors = []
        while True:
            try:
                await client.plan(LARGE_STATE)
            except PlannerError as error:
                errors.append(str(error))
            else:
                return errors

    errors = _with_planner(work, limits=HangLimits(idle=1.0, busy=0.25, growth=8))

    assert errors
    assert all("has been busy" in each for each in errors)


def test_hanging_write_of_an_input_does_not_stop_planning(tmp_path: Path) -> None:
    # The planner's first access to the directory blocks on a FIFO without a reader.
    hook = tmp_path / "sitecustomize.py"
    os.mkfifo(tmp_path / "disk")
    hook.write_text(
        "import os, sys\n"
        "def block(event, arguments):\n"
        "    if event == 'os.mkdir' and str(arguments[0]).endswith('transitions'):\n"
        f"        os.open({str(tmp_path / 'disk')!r}, os.O_WRONLY)\n"
        "sys.addaudithook(block)\n"
    )

    async def work(client: PlannerClient) -> set[int]:
        pids = set()
        for number in range(10):
            await client.plan(STATE, f"3-{number}")
            pids.add(_pid(client))
        return pids

    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PYTHONPATH", str(tmp_path), prepend=os.pathsep)
        pids = _with_planner(work, tmp_path / "transitions")

    assert len(pids) == 1
    assert not (tmp_path / "transitions").exists()


def test_requests_fail_while_the_planner_cannot_be_started(monkeypatch) -> None:
    monkeypatch.setattr("clusterd.host.interpreter.PYTHON", ("/nonexistent/python",))

    with pytest.raises(PlannerError, match="cannot start the scheduler process"):
        _with_planner(lambda client: client.plan(STATE))


def test_stop_kills_the_process_and_fails_open_requests() -> None:

    async def work(client: PlannerClient) -> int:
        pid = _pid(client)
        os.kill(pid, signal.SIGSTOP)
        waiting = asyncio.ensure_future(client.plan(STATE))
        await asyncio.sleep(0)
        await client.stop()
        with pytest.raises(PlannerError):
            await waiting
        return pid

    pid = _with_planner(work)

    with pytest.raises(ProcessLookupError):
        os.kill(pid, 0)


def test_planner_exits_when_its_socket_closes() -> None:
    ours, theirs = socket.socketpair()
    with ours, theirs:
        planner = subprocess.Popen(
            [sys.executable, "-m", "clusterd.planner", str(theirs.fileno())],
            pass_fds=(theirs.fileno(),),
        )
        theirs.close()
        ours.close()
        status = planner.wait(LIMIT)

    assert status == 0


def test_planner_runs_without_realtime_priority() -> None:

    async def work(client: PlannerClient) -> tuple[int, int]:
        pid = _pid(client)
        await client.plan(STATE)  # By now it has set itself up.
        return os.sched_getscheduler(pid), os.getpriority(os.PRIO_PROCESS, pid)

    scheduler, nice = _with_planner(work)

    assert scheduler == os.SCHED_OTHER
    assert nice >= NICENESS
