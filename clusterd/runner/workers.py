"""Processes that carry out one action after the other.

A fork costs most by the memory that it makes its own: measured, 9 ms of CPU for a
monitor that takes 1 ms here, runner included. So the process of an agent that keeps
nothing there (`is_reusable`) waits for the next question. The runner asks by a socket,
with pipes for the output; the answer is an exit code. A process that nobody asks ends
soon, and one that has left a child behind at once.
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
"""Seconds without an answer after which another process is made for what waits: about
what that costs."""
IDLE_TIMEOUT = 1.0
"""Seconds that a process waits for a question."""

_MAX_RESPONSE_BYTES = 8


@dataclass(slots=True, kw_only=True, eq=False)
class Worker:
    """One such process; `record` is the runner's note of it."""

    child: Child
    channel: socket.socket
    program: CompiledAgent
    record: str
    idle_timer: Timer | None = None
    """Its end, while it is idle."""

    @property
    def is_open(self) -> bool:
        """Tell whether it is still going to answer."""
        return self.channel.fileno() >= 0

    def send_request(
        self, argv: Sequence[str], environment: Mapping[str, str]
    ) -> Child:
        """Put a question; return the process with new pipes. Raises OSError."""
        words = json.dumps([argv, dict(environment)]).encode()
        if len(words) > REQUEST_MAX:
            raise OSError("more than it can be told")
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
        """Return the exit code that it tells; None: it ends instead."""
        try:
            response = self.channel.recv(_MAX_RESPONSE_BYTES)
        except OSError:
            return None
        return int(response) if response else None


Begin = Callable[[Worker | None], None]
"""Puts a question to a worker; None: to one that it makes for that."""


@dataclass(slots=True)
class _ProgramQueue:
    """Who works for one program, and what waits for them."""

    idle: list[Worker] = field(default_factory=list)
    busy: set[Worker] = field(default_factory=set)
    waiting: deque[Begin] = field(default_factory=deque)
    has_progressed: bool = False
    """Somebody has answered since the last look."""


class WorkerPool:
    """Finds a process for each question."""

    def __init__(self, loop: Loop, on_end: Callable[[str], None]) -> None:
        """`on_end` takes the record of one that ended while it was idle."""
        self._loop = loop
        self._on_end = on_end
        self._queues: dict[CompiledAgent, _ProgramQueue] = {}

    def acquire(self, program: CompiledAgent, begin: Begin) -> None:
        """Have a question put now, or soon.

        Many at once had better wait a moment than each pay for a process.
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
        """Take in one that was just made, and asked."""
        self._queues[worker.program].busy.add(worker)

    def release(self, worker: Worker) -> None:
        """Take back one that has answered."""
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
        """Forget one that has ended, or will, instead of answering."""
        worker.channel.close()
        queue = self._queues[worker.program]
        queue.busy.remove(worker)
        if queue.waiting and not queue.busy:
            queue.waiting.popleft()(None)

    def retire(self, worker: Worker) -> None:
        """Let one end that could not be asked."""
        self._loop.on_readable(worker.child.pidfd, partial(self._on_exit, worker))
        self.discard(worker)

    def _take_idle(self, queue: _ProgramQueue) -> Worker:
        worker = queue.idle.pop()  # The last one: so the others may end.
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
        worker.channel.close()  # Then it ends.

    def _on_exit(self, worker: Worker) -> None:
        queue = self._queues[worker.program]
        if worker in queue.idle:
            self._stop_idle(worker)
        self._loop.forget(worker.child.pidfd)
        reap(worker.child)
        os.close(worker.child.pidfd)
        self._on_end(worker.record)
