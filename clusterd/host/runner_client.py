"""The daemon's end of the runner: effects become lines, lines become inputs.

The runner outlives the daemon, so it is looked for before it is started. When the
connection ends, the executor hears `RunnerLost`; when it is back, `RunnerAttached`
says what the runner still knows, and the executor asks again for what it misses.
So an order that meets no connection is simply dropped here.
"""

import asyncio
import contextlib
import os
import signal
import sys
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from errno import ENOENT
from pathlib import Path
from typing import TypeAlias, assert_never

from clusterd.executor.effects import CollectedAgent, KillAgent, RunAgent, Unwatch
from clusterd.executor.inputs import (
    AgentExited,
    Input,
    Noticed,
    RunnerAttached,
    RunnerLost,
)
from clusterd.host import runner_protocol as lines
from clusterd.host.agent_files import (
    DEFAULT_AGENT_DIRECTORIES,
    agent_argv,
    not_found_message,
)
from clusterd.host.clock import wall_time
from clusterd.model.agent import AgentName
from clusterd.model.names import InstanceName
from clusterd.model.note import Level, Note
from clusterd.model.resource import Release

Effect: TypeAlias = RunAgent | KillAgent | CollectedAgent | Unwatch

UNSENT_MAX = 16 << 20
"""Bytes waiting for a runner that does not read; then the connection is given up."""

_BACK_OFF_MIN, _BACK_OFF_MAX = 0.02, 0.2
_MEASURE_TIMEOUT = 0.4
_SPAWN_INTERVAL = 1.0
"""Seconds between two attempts to start a runner: one needs 0.1 s to listen."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RunnerSettings:
    """How to find the runner and how to start it; see `python -m clusterd.runner`.

    `folders`: the OCF path list. `stderr`: where a runner we start complains;
    None is our own stderr (the journal). `lone`: it ends with us, however we end.
    """

    socket: Path = Path("/run/clusterd/runner.sock")
    agent_directories: Sequence[Path] = DEFAULT_AGENT_DIRECTORIES
    guard: Path | None = None
    cgroup: Path | None = None
    scratch: Path | None = None
    warm: str | None = None
    tools: Path | None = None
    secrets: Path | None = None
    stderr: Path | None = None
    standalone: bool = False

    def command(self) -> list[str]:
        """Return the command line of a runner with these settings."""
        given = {
            "--socket": self.socket,
            "--guard": self.guard,
            "--cgroup": self.cgroup,
            "--scratch": self.scratch,
            "--warm": self.warm,
            "--tools": self.tools,
            "--secrets": self.secrets,
        }
        argv = [sys.executable, "-m", "clusterd.runner"]
        for name, value in given.items():
            if value is not None:
                argv += [name, str(value)]
        return [*argv, "--lone"] if self.standalone else argv


class RunnerClient:
    """Keeps one connection to the runner; call `start` inside the running loop."""

    def __init__(
        self,
        settings: RunnerSettings,
        on_input: Callable[[Input], None],
        on_note: Callable[[Note], None],
    ) -> None:
        self._settings = settings
        self._on_input = on_input
        self._on_note = on_note
        self._writer: asyncio.StreamWriter | None = None
        self._task: asyncio.Task[None] | None = None
        self._pid: int | None = None
        self._spawn_not_before = 0.0
        self._is_shutting_down = False
        self.is_outdated = False
        """The runner is of a version that neither inspects nor records resources."""
        self._used: list[lines.Used] = []
        self._measured: asyncio.Future[tuple[lines.Used, ...]] | None = None

    @property
    def is_attached(self) -> bool:
        """Tell whether the runner hears us."""
        return self._writer is not None

    def start(self) -> None:
        """Connect, and start the runner if nobody answers; returns at once."""
        self._task = asyncio.create_task(self._stay_connected(), name="runner")

    async def close(self) -> None:
        """Hang up; the runner and what it runs go on."""
        if self._task is not None:
            self._task.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await self._task

    def shut_down_runner(self) -> None:
        """Let the runner leave once nothing is under way (this node is stopping)."""
        self._is_shutting_down = True
        self._send(lines.End())

    async def measure(self) -> tuple[lines.Used, ...]:
        """Return what each resource uses now; nothing if the runner does not say."""
        if self._measured is None:
            self._measured = asyncio.get_running_loop().create_future()
            self._used = []
            self._send(lines.Measure())
        try:
            async with asyncio.timeout(_MEASURE_TIMEOUT):
                return await asyncio.shield(self._measured)
        except TimeoutError:
            self._measured = None
            return ()

    def perform(self, effect: Effect) -> None:
        """Carry out one effect of the executor; never waits."""
        match effect:
            case RunAgent():
                self._run(effect)
            case KillAgent(run=run):
                self._send(lines.Kill(run=run))
            case CollectedAgent(run=run):
                self._send(lines.Collected(run=run))
            case Unwatch(instance=instance):
                self._send(lines.Unwatch(instance=instance))
            case _:
                assert_never(effect)

    def _run(self, effect: RunAgent) -> None:
        directories = self._settings.agent_directories
        try:
            name = AgentName.parse(effect.agent)
        except ValueError as error:
            self._fail(effect.run, str(error))
            return
        argv = agent_argv(name, directories, effect.action)
        if argv is None:
            self._fail(
                effect.run, f"agent `{name}` {not_found_message(name, directories)}"
            )
            return
        request = lines.Run(
            run=effect.run,
            argv=argv,
            instance=effect.instance,
            environment=dict(effect.environment),
            timeout=effect.timeout,
            watch=effect.watch,
            leased=effect.leased,
            not_after=effect.not_after,
            forced=effect.forced,
            stdin=effect.stdin,
            inspect=effect.inspect,
        )
        self._send(request)

    def _fail(self, run: str, reason: str) -> None:
        exited = AgentExited(run=run, errno=ENOENT, error=reason, wall=wall_time())
        # Not from inside `perform`: the caller is in the middle of its effects.
        asyncio.get_running_loop().call_soon(self._on_input, exited)

    def _send(self, request: lines.Request) -> None:
        if self._writer is None:
            return
        self._writer.write(lines.encode(request))
        if self._writer.transport.get_write_buffer_size() > UNSENT_MAX:
            self._log("runner-deaf", Level.ERROR, "the runner does not read")
            self._writer.transport.abort()

    async def _stay_connected(self) -> None:
        back_off = _BACK_OFF_MIN
        while True:
            try:
                reader, writer = await asyncio.open_unix_connection(
                    self._settings.socket, limit=lines.LINE_MAX
                )
            except OSError:
                self._spawn()
                await asyncio.sleep(back_off)
                back_off = min(2 * back_off, _BACK_OFF_MAX)
                continue
            back_off = _BACK_OFF_MIN
            self._writer = writer
            try:
                await self._read_messages(reader)
            finally:
                self._writer = None
                writer.close()
            self._on_input(RunnerLost())

    async def _read_messages(self, reader: asyncio.StreamReader) -> None:
        while True:
            try:
                line = await reader.readline()
            except (OSError, ValueError):  # Reset, or a line beyond all bounds.
                return
            if not line.endswith(b"\n"):
                return
            try:
                self._handle_message(lines.decode(line))
            except lines.RunnerProtocolError as error:
                self._log("runner-garbled", Level.ERROR, str(error))
                return

    def _handle_message(self, message: lines.Message) -> None:
        match message:
            case lines.Hello():
                self.is_outdated = message.version < lines.VERSION
                self._on_input(
                    RunnerAttached(
                        boot=message.boot,
                        running=message.running,
                        finished=message.finished,
                    )
                )
            case lines.Exited():
                self._on_input(_exited(message))
            case lines.Noticed(instance=instance, what=what):
                self._on_input(Noticed(instance=InstanceName(instance), what=what))
            case lines.Used():
                self._used.append(message)
            case lines.Measured():
                if self._measured is not None:
                    self._measured.set_result(tuple(self._used))
                    self._measured = None
            case lines.Trouble(text=text):
                self._log("runner-trouble", Level.WARNING, text)
            case _:
                raise lines.RunnerProtocolError(f"an order from the runner: {message}")

    def _spawn(self) -> None:
        if self._is_shutting_down:
            return
        self._reap()
        now = asyncio.get_running_loop().time()
        if self._pid is not None or now < self._spawn_not_before:
            return
        self._spawn_not_before = now + _SPAWN_INTERVAL
        try:
            self._pid = _start_runner(self._settings)
        except OSError as error:
            text = f"cannot start the runner: {error}"
            self._log("runner-unstarted", Level.ERROR, text)
            return
        self._log("runner-started", Level.INFO, f"pid {self._pid}")

    def _reap(self) -> None:
        """Take note of the end of the runner that we started, if it has ended."""
        if self._pid is None:
            return
        try:
            pid, status = os.waitpid(self._pid, os.WNOHANG)
        except ChildProcessError:  # Somebody who reaps everything was faster.
            self._pid = None
            return
        if pid:
            self._pid = None
            ended = os.waitstatus_to_exitcode(status)
            self._log("runner-died", Level.ERROR, f"the runner ended with {ended}")

    def _log(self, name: str, level: Level, text: str) -> None:
        self._on_note(Note(name=name, level=level, text=text))


def _exited(message: lines.Exited) -> AgentExited:
    lost = f"[{message.lost_bytes} bytes left out]\n" if message.lost_bytes else ""
    return AgentExited(
        run=message.run,
        status=message.status,
        signal=message.signal,
        timed_out=message.timed_out,
        too_late=message.too_late,
        error=message.error,
        errno=message.errno,
        stdout=message.stdout,
        stderr=lost + message.stderr,
        duration=message.duration,
        wall=message.wall,
        evidence=Release(message.evidence) if message.evidence else None,
        evidence_detail=message.evidence_detail,
    )


def _start_runner(settings: RunnerSettings) -> int:
    """Start a runner in a session of its own: it stays when the daemon goes.

    posix_spawn, because the daemon never forks (D4).
    """
    argv = settings.command()
    actions: list[tuple[int, int, str, int, int] | tuple[int, int, int]] = [
        (os.POSIX_SPAWN_OPEN, 0, os.devnull, os.O_RDWR, 0),
        (os.POSIX_SPAWN_DUP2, 0, 1),
    ]
    if settings.stderr is not None:
        flags = os.O_WRONLY | os.O_CREAT | os.O_APPEND
        actions.append((os.POSIX_SPAWN_OPEN, 2, str(settings.stderr), flags, 0o640))
    return os.posix_spawn(
        argv[0],
        argv,
        os.environ,
        file_actions=actions,
        setsid=True,
        setsigmask=(),
        setsigdef=(signal.SIGPIPE, signal.SIGXFSZ),
    )
