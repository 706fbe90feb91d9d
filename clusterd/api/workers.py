"""Run the costly part of API requests in worker processes that can be killed.

A worker runs one job at a time, on a copy of the state, and calls back for everything
that needs the daemon. It is killed when its request ends without it, and after a short
time without a job. `planner/worker.py` is the other end.
"""

import asyncio
import contextlib
import os
from collections import defaultdict
from collections.abc import Callable, Collection, Coroutine, Mapping
from dataclasses import dataclass, replace
from typing import Any, TypeAlias

from clusterd.api.backend import Backend, InstalledAgents, WorkerProcess
from clusterd.api.context import RequestContext
from clusterd.api.errors import RequestRefusedError, request_error
from clusterd.api.protocol import Exit, Request
from clusterd.api.worker_protocol import (
    Call,
    Finished,
    Job,
    Return,
    Snapshot,
    Work,
    changed_fields,
    receive,
    send,
)
from clusterd.model.agent import AgentName
from clusterd.model.names import NodeName
from clusterd.model.user import Role
from clusterd.state.command import Command
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted
from clusterd.wire.peer_calls import CALLS, Responses

KILL_GRACE = 0.25
"""Seconds past the deadline, so that a worker can report a more specific error."""

Meter: TypeAlias = Callable[[Coroutine[None, None, None]], Coroutine[None, None, None]]


@dataclass(frozen=True, slots=True, kw_only=True)
class WorkerLimits:
    """The limits on the workers of one API socket."""

    per_role: int = 4
    """Jobs at a time. Readers therefore cannot keep an operator waiting."""
    niceness: int = 0
    """Added to the planner's."""
    cpu_seconds: float = 60.0
    """For one job, whatever timeout the client has chosen."""
    idle_seconds: float = 10.0


LOCAL_WORKERS = WorkerLimits()


class WorkerError(Exception):
    """A job raised an unexpected exception; the traceback is in the notes."""


class _Worker:
    """The daemon's connection to one worker."""

    def __init__(
        self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, lifeline: int
    ) -> None:
        self.reader, self.writer = reader, writer
        self._lifeline = lifeline
        self._sent: Replicated | None = None

    def snapshot(self, backend: Backend) -> Snapshot:
        old, new = self._sent, backend.state()
        self._sent = new
        changed = changed_fields(old, new)
        changed.pop("status", None)
        return Snapshot(
            state=changed,
            status=changed_fields(old and old.status, new.status),
            live=backend.live(),
            resolved_hosts=dict(backend.resolved_hosts()),
            fence_traits=dict(backend.fence_traits()),
        )

    def kill(self) -> None:
        os.close(self._lifeline)
        self.writer.transport.abort()


class WorkerPool:
    """The workers of one API socket; `meter` wraps the tasks that serve their calls."""

    def __init__(self, limits: WorkerLimits, meter: Meter) -> None:
        self._limits = limits
        self._meter = meter
        self._slots: dict[Role, asyncio.Semaphore] = defaultdict(
            lambda: asyncio.Semaphore(limits.per_role)
        )
        self._idle: dict[_Worker, asyncio.TimerHandle] = {}

    def close(self) -> None:
        """Kill the idle workers; a busy one is killed when its request is cancelled."""
        for worker in tuple(self._idle):
            self._retire(worker)

    async def run(
        self, context: RequestContext, work: Work | None, *args: object
    ) -> Any:
        """Return the result of `work`. Raises RequestRefusedError.

        Without `work`, run the request's handler and return the encoded response as a
        list of parts.
        """
        calls, stage = DaemonCalls(context), "did not get a worker process"
        try:
            async with (
                asyncio.timeout_at(context.deadline + KILL_GRACE),
                self._slots[context.caller.role],
            ):
                worker = await self._take(context.backend)
                stage = "did not finish"
                try:
                    finished = await self._run_job(worker, context, calls, work, args)
                except BaseException:
                    worker.kill()
                    raise
                finally:
                    await calls.unlock_edits()
        except TimeoutError:
            cause = f"{stage} within {context.request.timeout:g} s"
            hint = "allow more time with --timeout"
            raise calls.failure("E-TIMEOUT", cause, hint, Exit.TIMEOUT) from None
        loop, idle = asyncio.get_running_loop(), self._limits.idle_seconds
        self._idle[worker] = loop.call_later(idle, self._retire, worker)
        if finished.traceback:
            error = WorkerError(finished.traceback.splitlines()[-1])
            error.add_note(finished.traceback)
            raise error
        if finished.fault is not None:
            raise RequestRefusedError(finished.fault)
        return finished.value

    async def _take(self, backend: Backend) -> _Worker:
        while self._idle:
            worker, timer = self._idle.popitem()
            timer.cancel()
            if not worker.reader.at_eof():
                return worker
            worker.kill()
        process: WorkerProcess = await backend.start_worker(self._limits.niceness)
        try:
            streams = await asyncio.open_connection(sock=process.channel)
        except BaseException:
            process.close()
            raise
        return _Worker(*streams, process.lifeline)

    def _retire(self, worker: _Worker) -> None:
        self._idle.pop(worker).cancel()
        worker.kill()

    async def _run_job(
        self,
        worker: _Worker,
        context: RequestContext,
        calls: "DaemonCalls",
        work: Work | None,
        args: tuple[object, ...],
    ) -> Finished:
        job = Job(
            work=work,
            args=args,
            request=context.request,
            caller=context.caller,
            deadline=context.deadline,
            cpu_seconds=self._limits.cpu_seconds,
            snapshot=worker.snapshot(context.backend),
        )
        send(worker.writer, job)
        parts: list[bytes] = []
        tasks: list[asyncio.Task[None]] = []

        async def serve(call: Call) -> None:
            value, fault = None, None
            try:
                value = await getattr(calls, call.name)(*call.args)
            except RequestRefusedError as refusal:
                fault = refusal.fault
            except Exception as error:  # noqa: BLE001  # Raised below, by `receive`.
                worker.reader.set_exception(error)
                return
            snapshot = worker.snapshot(context.backend)
            send(
                worker.writer,
                Return(number=call.number, value=value, fault=fault, snapshot=snapshot),
            )

        try:
            while not isinstance(message := await receive(worker.reader), Finished):
                if isinstance(message, Call):
                    tasks.append(asyncio.create_task(self._meter(serve(message))))
                elif isinstance(message, bytes):
                    parts.append(message)
                else:
                    cause = (
                        "lost its worker process, which was killed or used more than"
                        f" {self._limits.cpu_seconds:g} s of CPU time"
                    )
                    hint = "make the request smaller, or check the node's free memory"
                    raise calls.failure("E-WORKER", cause, hint, Exit.REFUSED)
                await asyncio.sleep(0)  # Let heartbeats through.
        finally:
            for task in tasks:
                task.cancel()
            with contextlib.suppress(ValueError):  # There are none.
                await asyncio.wait(tasks)
        return replace(message, value=parts) if work is None else message


class DaemonCalls:
    """The operations that a worker may call during one job."""

    def __init__(self, context: RequestContext) -> None:
        self._context = context
        self._has_proposed = False
        self._has_lock = False

    def failure(
        self, code: str, cause: str, hint: str, status: Exit
    ) -> RequestRefusedError:
        """Return the error for a job that did not report its outcome."""
        is_unknown = self._has_proposed
        outcome = "its change may take effect" if is_unknown else "it was ended"
        text = f"the request `{self._context.request.verb}` {cause}; {outcome}"
        hint = "clusterctl history" if is_unknown else hint
        return request_error(code, text, hint, status, is_unknown=is_unknown)

    async def commit(self, request: Request, command: Command, left: int) -> Accepted:
        """Commit in the daemon, which knows whether it still has quorum."""
        self._has_proposed = True
        return await replace(self._context, request=request).commit(command, left)

    async def lock_edits(self) -> None:
        """Take the lock of `RequestContext.lock_edits`, at most until the job ends."""
        await self._context.lock_edits()
        self._has_lock = True

    async def unlock_edits(self) -> None:
        """Release that lock if this job has it."""
        if self._has_lock:
            self._has_lock = False
            await self._context.unlock_edits()

    async def describe_agents(self, names: Collection[AgentName]) -> InstalledAgents:
        """See `Backend`."""
        return await self._context.backend.describe_agents(names)

    async def gather(
        self, prefix: bytes, requests: Mapping[NodeName, object]
    ) -> Responses[object]:
        """See `Backend`; a `PeerCall` cannot be pickled, so its prefix names it."""
        return await self._context.backend.gather(CALLS[prefix], requests)
