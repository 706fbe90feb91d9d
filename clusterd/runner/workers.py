"""A pool of reusable agent processes that execute one action after another.

Most of a fork's cost is copy-on-write: a monitor was measured at 9 ms of CPU in a new
fork and 1 ms in a worker, runner included. So the process of a stateless agent
(`is_reusable`) waits for another request. Requests arrive on a socket, with pipes for
the output, and the response is an exit code. A worker exits when it has been idle for
`IDLE_TIMEOUT`, or immediately if an action left a child process.
"""

import json
import os
import socket
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial

from clusterd.host.process import Child, reap
from clusterd.runner.loop import Loop, Timer
from clusterd.runner.warm import REQUEST_MAX, CompiledAgent

SPAWN_DELAY = 0.01
"""Seconds without progress before another worker is forked; about a fork's cost."""
IDLE_TIMEOUT = 1.0
"""Seconds that an idle worker waits for a request."""

_MAX_RESPONSE_BYTES = 8


@dataclass(slots=True, kw_only=True, eq=False)
class Worker:
    """A reusable agent process; `record` names its entry in `orphans`."""

    child: Child
    channel: socket.socket
    program: CompiledAgent
    record: str
    idle_timer: Timer | None = None
    """Stops the worker when it has been idle for too long."""

    @property
    def is_open(self) -> bool:
        """Whether its request channel is still open."""
        return self.channel.fileno() >= 0

    def send_request(
        self, argv: Sequence[str], environment: Mapping[str, str]
    ) -> Child:
        """Send a request; return the process with new pipes. Raises OSError."""
        words = json.dumps([argv, dict(environment)]).encode()
        if len(words) > REQUEST_MAX:
            raise OSError("the agent's arguments and environment are too large")
        stdout, their_stdout = os.pipe()
        stderr, their_stderr = os.pipe()
        try:
            socket.send_fds(self.channel, [words], [their_stdout, their_stderr])
        except OSError:
            os.close(stdout)
            os.close(stderr)
            raise
        finally:
            os.close(their_stdout)
            os.close(their_stderr)
        os.set_blocking(stdout, False)
        os.set_blocking(stderr, False)
        return replace(self.child, stdout=stdout, stderr=stderr, error_pipe=None)

    def read_status(self) -> int | None:
        """Return the exit code of the request; None if the worker is exiting."""
        try:
            response = self.channel.recv(_MAX_RESPONSE_BYTES)
        except OSError:
            return None
        return int(response) if response else None


Begin = Callable[[Worker | None], None]
"""Starts a run on the given worker; with None, it must fork a new one."""


@dataclass(slots=True)
class _ProgramQueue:
    """The workers of one agent, and the runs that are waiting for them."""

    idle: list[Worker] = field(default_factory=list)
    busy: set[Worker] = field(default_factory=set)
    waiting: deque[Begin] = field(default_factory=deque)
    has_progressed: bool = False
    """Whether a worker has finished a run since the last check."""


class WorkerPool:
    """Assigns runs to workers, and adds workers when the queue stalls."""

    def __init__(self, loop: Loop, on_end: Callable[[str], None]) -> None:
        """`on_end` receives the record of a worker that exited without a run."""
        self._loop = loop
        self._on_end = on_end
        self._queues: dict[CompiledAgent, _ProgramQueue] = {}

    def acquire(self, program: CompiledAgent, begin: Begin) -> None:
        """Call `begin` now, or as soon as a worker is available.

        In a burst, waiting briefly is cheaper than forking a process for each run.
        """
        queue = self._queues.setdefault(program, _ProgramQueue())
        if queue.idle:
            begin(self._take_idle(queue))
        elif not queue.busy:
            begin(None)
        else:
            queue.waiting.append(begin)
            if len(queue.waiting) == 1:
                self._loop.after(SPAWN_DELAY, partial(self._grow_if_stalled, queue))

    def add(self, worker: Worker) -> None:
        """Register a new worker that is busy with its first run."""
        self._queues[worker.program].busy.add(worker)

    def release(self, worker: Worker) -> None:
        """Return a worker to the pool after it has finished a run."""
        queue = self._queues[worker.program]
        queue.has_progressed = True
        if queue.waiting:
            queue.waiting.popleft()(worker)
            return
        queue.busy.remove(worker)
        queue.idle.append(worker)
        worker.idle_timer = self._loop.after(
            IDLE_TIMEOUT, partial(self._stop_idle, worker)
        )
        self._loop.on_readable(worker.child.pidfd, partial(self._on_exit, worker))

    def discard(self, worker: Worker) -> None:
        """Remove a busy worker that has exited or is about to."""
        worker.channel.close()
        queue = self._queues[worker.program]
        queue.busy.remove(worker)
        if queue.waiting and not queue.busy:
            queue.waiting.popleft()(None)

    def retire(self, worker: Worker) -> None:
        """Shut down a worker to which a request could not be sent."""
        self._loop.on_readable(worker.child.pidfd, partial(self._on_exit, worker))
        self.discard(worker)

    def _take_idle(self, queue: _ProgramQueue) -> Worker:
        worker = queue.idle.pop()  # LIFO, so that surplus workers time out.
        queue.busy.add(worker)
        if worker.idle_timer is not None:
            worker.idle_timer.cancel()
        self._loop.forget(worker.child.pidfd)
        return worker

    def _grow_if_stalled(self, queue: _ProgramQueue) -> None:
        if queue.waiting and not queue.has_progressed:
            queue.waiting.popleft()(None)
        queue.has_progressed = False
        if queue.waiting:
            self._loop.after(SPAWN_DELAY, partial(self._grow_if_stalled, queue))

    def _stop_idle(self, worker: Worker) -> None:
        self._queues[worker.program].idle.remove(worker)
        worker.channel.close()  # It exits at end of file.

    def _on_exit(self, worker: Worker) -> None:
        queue = self._queues[worker.program]
        if worker in queue.idle:
            self._stop_idle(worker)
        self._loop.forget(worker.child.pidfd)
        reap(worker.child)
        os.close(worker.child.pidfd)
        self._on_end(worker.record)
