"""`RunnerClient` with a real runner: executor effects in, executor inputs out."""

import asyncio
import contextlib
import fcntl
import os
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Coroutine
from pathlib import Path
from typing import TypeVar

import pytest

from clusterd.executor.effects import CollectedAgent, KillAgent, RunAgent
from clusterd.executor.inputs import (
    AgentExited,
    Input,
    Noticed,
    RunnerAttached,
    RunnerLost,
)
from clusterd.host.helpers.runner_client import RunnerClient, RunnerSettings
from clusterd.host.process import process_start_time
from clusterd.model.names import InstanceName
from clusterd.model.note import Note
from clusterd.safety.supervision import DEFAULT_LIMITS, HangLimits
from tests.process.kernel_freezer import blocked_in_kernel

pytestmark = [
    pytest.mark.process,
    pytest.mark.light,
    pytest.mark.variation_except_first,
]

Wanted = TypeVar("Wanted")
QUICK = HangLimits(idle=1.0)


class InputRecorder:
    """Records the client's inputs and log notes, so that tests can await them."""

    def __init__(self) -> None:
        self._notes: asyncio.Queue[Note] = asyncio.Queue()
        self.inputs: list[Input] = []
        self._news = asyncio.Event()

    def on_input(self, what: Input) -> None:
        """Record an input."""
        self.inputs.append(what)
        self._news.set()

    def on_note(self, note: Note) -> None:
        """Record a note."""
        self._notes.put_nowait(note)

    async def expect_note(self, name: str) -> None:
        """Wait for a note of this name."""
        async with asyncio.timeout(60):
            while (await self._notes.get()).name != name:
                pass

    async def expect(self, kind: type[Wanted]) -> Wanted:
        """Return the next input of this type and forget it."""
        async with asyncio.timeout(60):
            while True:
                for each in self.inputs:
                    if isinstance(each, kind):
                        self.inputs.remove(each)
                        return each
                self._news.clear()
                await self._news.wait()


class Node:
    """One node's agents, runner and (several) daemons."""

    def __init__(self, directory: Path) -> None:
        self.settings = RunnerSettings(
            socket=directory / "runner.sock",
            agent_directories=(directory / "missing", directory / "agents"),
            scratch=directory / "scratch",
            stderr=directory / "runner.log",
        )
        self._agents = directory / "agents" / "test"
        self._agents.mkdir(parents=True)

    def agent(self, name: str, text: str) -> RunAgent:
        """Write an agent and return the effect that runs it."""
        (self._agents / name).write_text(f"#!/bin/sh\n{text}\n")
        (self._agents / name).chmod(0o755)
        return run_effect(name)

    @contextlib.asynccontextmanager
    async def daemon(
        self, limits: HangLimits = DEFAULT_LIMITS
    ) -> AsyncIterator[tuple[RunnerClient, InputRecorder]]:
        """Connect a new client for the duration of the block."""
        recorder = InputRecorder()
        client = RunnerClient(
            self.settings, recorder.on_input, recorder.on_note, limits
        )
        client.start()
        try:
            yield client, recorder
        finally:
            await client.close()

    def runner_pid(self) -> int:
        """Find the runner of this node."""
        mine = str(self.settings.socket).encode()
        for directory in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                words = (directory / "cmdline").read_bytes().split(b"\0")
                if mine in words:
                    return int(directory.name)
        raise AssertionError("no runner")


def run_effect(name: str, run: str = "1", **more: object) -> RunAgent:
    """Return the effect that starts the agent `ocf:test:NAME`."""
    facts: dict[str, object] = {"timeout": 10.0, "environment": {}} | more
    return RunAgent(
        run=run,
        agent=f"ocf:test:{name}",
        action="start",
        instance=InstanceName("vip"),
        **facts,  # type: ignore[arg-type]  # Named by the tests.
    )


def run(node: Node, scenario: Coroutine[None, None, None]) -> None:
    """Run an async test, then kill the runner that it started."""
    try:
        asyncio.run(scenario)
    finally:
        with contextlib.suppress(AssertionError):
            os.kill(node.runner_pid(), signal.SIGKILL)


def test_client_spawns_a_runner_that_a_second_client_reuses(tmp_path: Path) -> None:
    node = Node(tmp_path)
    order = node.agent("A", "echo hello; exit 7")

    async def scenario() -> None:
        async with node.daemon() as (client, recorder):
            first = await recorder.expect(RunnerAttached)
            client.perform(order)
            exited = await recorder.expect(AgentExited)
            client.perform(CollectedAgent(run="1"))
        async with node.daemon() as (client, recorder):
            second = await recorder.expect(RunnerAttached)

        assert (exited.status, exited.stdout) == (7, "hello\n")
        assert first.boot == second.boot
        assert second.finished == ()

    run(node, scenario())


def test_result_spanning_a_daemon_restart_is_delivered_once(tmp_path: Path) -> None:
    node = Node(tmp_path)
    order = node.agent("A", "sleep 0.3; exit 4")
    node.agent("Q", "exit 0")

    async def scenario() -> None:
        async with node.daemon() as (client, recorder):
            await recorder.expect(RunnerAttached)
            client.perform(order)
            client.perform(run_effect("Q", run="2"))
            await recorder.expect(AgentExited)  # So the slow one has begun.
        async with node.daemon() as (client, recorder):
            attached = await recorder.expect(RunnerAttached)
            again = await recorder.expect(AgentExited)
            client.perform(CollectedAgent(run="2"))
            client.perform(order)
            exited = await recorder.expect(AgentExited)
            client.perform(CollectedAgent(run="1"))
            client.perform(run_effect("Q", run="3"))
            last = await recorder.expect(AgentExited)

            assert attached.running == ("1",)
            assert (again.run, exited.status) == ("2", 4)
            assert last.run == "3"
            assert recorder.inputs == []

    run(node, scenario())


def test_missing_agent_is_reported_with_the_search_path(tmp_path: Path) -> None:
    node = Node(tmp_path)

    async def scenario() -> None:
        async with node.daemon() as (client, recorder):
            await recorder.expect(RunnerAttached)
            client.perform(run_effect("nothing"))
            missing = await recorder.expect(AgentExited)
            client.perform(run_effect("../../../bin/true"))
            outside = await recorder.expect(AgentExited)

        assert missing.errno == outside.errno == 2
        assert f"not found in {tmp_path}/missing" in missing.error

    run(node, scenario())


def test_killed_runner_is_replaced(tmp_path: Path) -> None:
    node = Node(tmp_path)
    order = node.agent("A", "sleep 300")

    async def scenario() -> None:
        async with node.daemon() as (client, recorder):
            first = await recorder.expect(RunnerAttached)
            client.perform(order)
            os.kill(node.runner_pid(), signal.SIGKILL)
            await recorder.expect(RunnerLost)
            second = await recorder.expect(RunnerAttached)

            assert not client.is_attached or second.boot != first.boot
            assert second.running == ()

    run(node, scenario())


@pytest.mark.parametrize("is_adopted", [False, True])
def test_frozen_runner_is_replaced_and_its_requests_never_run(
    tmp_path: Path, *, is_adopted: bool
) -> None:
    node = Node(tmp_path)
    order = node.agent("A", f"touch {tmp_path}/ran")

    async def scenario() -> None:
        async with contextlib.AsyncExitStack() as stack:
            client, recorder = await stack.enter_async_context(node.daemon(QUICK))
            first = await recorder.expect(RunnerAttached)
            frozen = node.runner_pid()
            os.kill(frozen, signal.SIGSTOP)
            client.perform(order)
            if is_adopted:
                await stack.aclose()
                client, recorder = await stack.enter_async_context(node.daemon(QUICK))
            second = await recorder.expect(RunnerAttached)

            assert second.boot != first.boot
            assert process_start_time(frozen) is None
            assert not (tmp_path / "ran").exists()

    run(node, scenario())


def test_silent_runner_that_resumes_is_attached_again(tmp_path: Path) -> None:
    node = Node(tmp_path)
    order = node.agent("A", "exit 3")

    async def scenario() -> None:
        async with node.daemon(HangLimits(idle=60.0)) as (client, recorder):
            first = await recorder.expect(RunnerAttached)
            os.kill(node.runner_pid(), signal.SIGSTOP)
            client.perform(order)
            lost = await recorder.expect(RunnerLost)
            os.kill(client.process.pid, signal.SIGCONT)
            second = await recorder.expect(RunnerAttached)
            exited = await recorder.expect(AgentExited)

        assert lost.is_connected
        assert (second.boot, exited.status) == (first.boot, 3)

    run(node, scenario())


def test_frozen_daemon_does_not_blame_its_runner(tmp_path: Path) -> None:
    node = Node(tmp_path)

    async def scenario() -> None:
        async with node.daemon(QUICK) as (client, recorder):
            await recorder.expect(RunnerAttached)
            pid = client.process.pid
            os.kill(pid, signal.SIGSTOP)
            listed = asyncio.ensure_future(client.running())
            await asyncio.sleep(0.3)
            time.sleep(2 * QUICK.idle)  # noqa: ASYNC251  # The whole machine stalls.
            await asyncio.sleep(0.01)  # The daemon resumes first.
            os.kill(pid, signal.SIGCONT)

            assert await listed == ()
            assert client.process.pid == pid

    run(node, scenario())


def test_process_that_holds_the_lock_and_never_listens_is_replaced(
    tmp_path: Path,
) -> None:
    node = Node(tmp_path)
    (tmp_path / "runner.d").mkdir()
    argv = ["flock", "--no-fork", f"{tmp_path}/runner.d/lock"]
    argv += ["sh", "-c", "echo; exec sleep 300"]

    async def scenario() -> None:
        async with node.daemon(QUICK) as (_, recorder):
            await recorder.expect(RunnerAttached)

    with subprocess.Popen(argv, stdout=subprocess.PIPE) as holder:
        holder.stdout.readline()
        try:
            run(node, scenario())
            assert process_start_time(holder.pid) is None
        finally:
            holder.kill()


def test_runner_that_cannot_be_killed_is_replaced(tmp_path: Path) -> None:
    node = Node(tmp_path)
    order = node.agent("A", f"touch {tmp_path}/ran")
    node.agent("B", "exit 3")

    async def scenario() -> None:
        async with node.daemon(QUICK) as (client, recorder):
            await recorder.expect(RunnerAttached)
            old = client.process.pid
            with blocked_in_kernel(old):
                client.perform(order)
                await recorder.expect(RunnerAttached)
                assert process_start_time(old) is not None
            client.perform(run_effect("B", run="2"))
            exited = await recorder.expect(AgentExited)

            assert (exited.run, exited.status) == ("2", 3)
            assert not (tmp_path / "ran").exists()

    run(node, scenario())


def test_agent_that_hangs_in_its_exec_is_killed_with_the_runner(tmp_path: Path) -> None:
    node = Node(tmp_path)
    order = node.agent("A", "")
    shell = shutil.copy("/bin/sh", tmp_path / "sh")
    (tmp_path / "agents/test/A").write_text(f"#!{shell}\nexit 0\n")

    async def scenario() -> None:
        async with node.daemon(QUICK) as (client, recorder):
            await recorder.expect(RunnerAttached)
            client.perform(order)
            await recorder.expect(RunnerLost)
            await recorder.expect(RunnerAttached)
            await recorder.expect_note("runner-trouble")  # "killed agent process"

    # Like a dead NFS server, a write lease blocks whoever opens the file.
    with Path(shell).open("rb") as file:
        fcntl.fcntl(file, fcntl.F_SETSIG, signal.SIGURG)  # Ignored by default.
        fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_WRLCK)
        run(node, scenario())


def test_kill_effect_and_noticed_input_pass_through(tmp_path: Path) -> None:
    node = Node(tmp_path)
    hanging = node.agent("H", "sleep 300")
    text = "sleep 300 </dev/null >/dev/null 2>&1 & echo $! | tee $CLUSTERD_WATCH"
    node.agent("W", text)

    async def scenario() -> None:
        async with node.daemon() as (client, recorder):
            await recorder.expect(RunnerAttached)
            client.perform(hanging)
            client.perform(KillAgent(run="1"))
            killed = await recorder.expect(AgentExited)
            client.perform(run_effect("W", run="2", watch=True))
            started = await recorder.expect(AgentExited)
            os.kill(int(started.stdout), signal.SIGKILL)
            noticed = await recorder.expect(Noticed)

        assert killed.signal == signal.SIGKILL
        assert noticed.instance == "vip"

    run(node, scenario())


def test_failed_runner_start_is_logged_and_retried(tmp_path: Path) -> None:
    node = Node(tmp_path)
    (tmp_path / "scratch").write_text("a file where a folder should be")

    async def scenario() -> None:
        async with node.daemon() as (client, recorder):
            await recorder.expect_note("runner-died")
            (tmp_path / "scratch").unlink()
            await recorder.expect(RunnerAttached)
            assert client.is_attached

    run(node, scenario())


def test_runner_has_its_own_session(tmp_path: Path) -> None:
    node = Node(tmp_path)

    async def scenario() -> None:
        async with node.daemon() as (_, recorder):
            await recorder.expect(RunnerAttached)
            pid = node.runner_pid()

            assert os.getsid(pid) == pid
            assert os.getpgid(pid) == pid

    run(node, scenario())


def test_runner_exits_on_shutdown_and_is_not_respawned(tmp_path: Path) -> None:
    node = Node(tmp_path)

    async def scenario() -> None:
        async with node.daemon() as (client, recorder):
            await recorder.expect(RunnerAttached)
            client.shut_down_runner()
            await recorder.expect(RunnerLost)
            await asyncio.sleep(0.3)

            assert not client.is_attached
            assert not node.settings.socket.exists()

    run(node, scenario())


def test_runner_imports_no_heavy_libraries(tmp_path: Path) -> None:
    code = (
        "import sys; import clusterd.runner.__main__; "
        "print([m for m in ('asyncio', 'grpc', 'google', 'yaml') if m in sys.modules])"
    )

    async def scenario() -> str:
        process = await asyncio.create_subprocess_exec(
            sys.executable, "-c", code, stdout=asyncio.subprocess.PIPE
        )
        out, _ = await process.communicate()
        return out.decode()

    assert asyncio.run(scenario()) == "[]\n"
