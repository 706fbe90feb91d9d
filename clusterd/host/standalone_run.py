"""One operation on this machine, without a cluster.

The daemon's own parts do it: its executor decides what the agent is told and what
its answer means, and a runner of its own runs it. Only the log is missing, and a stop
that fails is called once: whoever asks wants to know what the agent said.
"""

import asyncio
import tempfile
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path

from clusterd.executor.effects import (
    CollectedAgent,
    Effect,
    KillAgent,
    LogNote,
    Report,
    RunAgent,
    Unwatch,
)
from clusterd.executor.inputs import AgentExited, Begin, Input, Recorded, Wake
from clusterd.executor.machine import ExecutorMachine
from clusterd.host.clock import boot_time
from clusterd.host.runner_client import RunnerClient, RunnerSettings
from clusterd.model.note import Note
from clusterd.model.result import OperationResult
from clusterd.model.status import Operation


@dataclass(frozen=True, slots=True, kw_only=True)
class StandaloneResult:
    """What came of it, with all that the agent printed (bounded by the runner).

    `status` is the agent's own exit status; None: it did not exit by itself.
    `environment` is what the executor told the agent, without the runner's share.
    """

    result: OperationResult
    status: int | None = None
    stdout: str = ""
    stderr: str = ""
    environment: Mapping[str, str] = field(default_factory=dict, repr=False)
    notes: tuple[Note, ...] = ()


def run_standalone(
    operation: Operation,
    settings: RunnerSettings,
    extra: Mapping[str, str] | None = None,
) -> StandaloneResult:
    """Carry out `operation` and wait for its end; a recurring one runs once.

    `settings.socket` is not used: this runner is nobody else's. `extra` wins over
    the environment of the executor.
    """
    with tempfile.TemporaryDirectory(prefix="clusterd-run-") as directory:
        # Not our stderr: the runner may stay a moment longer than we do.
        place = Path(directory)
        own = replace(
            settings,
            socket=place / "runner.sock",
            stderr=place / "stderr",
            standalone=True,
        )
        lone = _StandaloneRun(operation, own, extra or {})
        return asyncio.run(lone.run(is_last=True))


def run_with_runner(
    operation: Operation,
    settings: RunnerSettings,
    extra: Mapping[str, str] | None = None,
) -> StandaloneResult:
    """Do the same by the runner at `settings.socket`: it is started, and it stays.

    Not for a runner that serves a daemon: that one would be hung up on.
    """
    return asyncio.run(_StandaloneRun(operation, settings, extra or {}).run())


class _StandaloneRun:
    """The daemon reduced to one operation."""

    def __init__(
        self, operation: Operation, settings: RunnerSettings, extra: Mapping[str, str]
    ) -> None:
        self._operation = operation
        self._extra = extra
        self._machine = ExecutorMachine(operation.node, force_stops=False)
        self._client = RunnerClient(settings, self._handle_input, self._note)
        self._reported = asyncio.Event()
        self._result: OperationResult | None = None
        self._run_agent: RunAgent | None = None
        self._exited: AgentExited | None = None
        self._notes: list[Note] = []

    async def run(self, *, is_last: bool = False) -> StandaloneResult:
        """Run it, then let the runner go if this was its last; interrupted, kill it."""
        self._client.start()
        try:
            self._handle_input(Begin(operation=self._operation))
            while self._result is None:
                await self._wait()
        finally:
            if self._result is None and self._run_agent is not None:
                self._client.perform(KillAgent(run=self._run_agent.run))
            self._handle_input(Recorded(operation_id=self._operation.operation_id))
            if is_last:
                self._client.shut_down_runner()
            await self._client.close()
        return self._build_result(self._result)

    async def _wait(self) -> None:
        """Wait for the result, or for the instant at which the machine wants to act."""
        deadline = self._machine.deadline()
        delay = None if deadline is None else max(0.0, deadline - boot_time())
        try:
            async with asyncio.timeout(delay):
                await self._reported.wait()
        except TimeoutError:
            self._handle_input(Wake())

    def _build_result(self, result: OperationResult) -> StandaloneResult:
        return StandaloneResult(
            result=result,
            status=self._exited.status if self._exited else None,
            stdout=self._exited.stdout if self._exited else "",
            stderr=self._exited.stderr if self._exited else "",
            environment=self._run_agent.environment if self._run_agent else {},
            notes=tuple(self._notes),
        )

    def _handle_input(self, what: Input) -> None:
        if isinstance(what, AgentExited):
            self._exited = what
        for effect in self._machine.handle(what, boot_time()):
            self._perform(effect)

    def _perform(self, effect: Effect) -> None:
        match effect:
            case RunAgent():
                whole = {**effect.environment, **self._extra}
                self._run_agent = replace(effect, environment=whole)
                self._client.perform(self._run_agent)
            case KillAgent() | CollectedAgent() | Unwatch():
                self._client.perform(effect)
            case Report(result=result):
                self._result = self._result or result
                self._reported.set()
            case LogNote(note=note):
                self._note(note)

    def _note(self, note: Note) -> None:
        self._notes.append(note)
