"""A simulated daemon: runs the node's state machine and fakes its I/O.

As in the real daemon, an input that arises while effects are performed is queued, so
the machine is never re-entered.
"""

from collections import deque
from collections.abc import Callable
from typing import Protocol

from clusterd.node.effects import Effect
from clusterd.node.inputs import Input, Tick
from clusterd.node.interface import Machine
from clusterd.sim.clocks import Clock
from clusterd.sim.event_loop import EventLoop

WAKE_MARGIN = 1e-6
"""Seconds added to timers, so that rounding never wakes a machine early."""
WAKES_MAX = 1000
"""More wake-ups than this in one second count as a busy loop."""
BACKLOG_MAX = 5000
"""Inputs that a frozen daemon's sockets can buffer; later ones are lost."""


class BusyLoopError(Exception):
    """A machine keeps requesting wake-ups without making progress."""


class StepObserver(Protocol):
    """Called after each step of a daemon."""

    def __call__(self, machine: Machine, effects: list[Effect]) -> None:
        """Observe `effects` before they are performed."""
        ...


class Daemon:
    """Runs one machine from its start to its crash."""

    def __init__(
        self,
        machine: Machine,
        loop: EventLoop,
        clock: Clock,
        perform: Callable[[Effect], None],
        watch: StepObserver,
    ) -> None:
        self.machine = machine
        self._loop = loop
        self._clock = clock
        self._perform = perform
        self._watch = watch
        self._queue: deque[Input] = deque()
        self._is_busy = False
        self._wake_at = float("inf")
        self._second = 0
        self._wakes = 0
        self.is_dead = False
        self._pauses = 0
        self.running_since = loop.now
        """When it was started or last resumed."""

    @property
    def is_paused(self) -> bool:
        """Whether the daemon is frozen."""
        return self._pauses > 0

    def start(self) -> None:
        """Start the machine and its timer."""
        self._is_busy = True
        self._do(self.machine.start(self._now(), self._wall()))
        self._is_busy = False
        self.feed(Tick())

    def end(self) -> None:
        """Terminate immediately (SIGKILL or power loss)."""
        self.is_dead = True
        self._queue.clear()

    def pause(self) -> None:
        """Freeze the daemon (SIGSTOP); calls nest."""
        self._pauses += 1

    def resume(self, *, timer_first: bool) -> None:
        """Undo one `pause`; `timer_first` handles the timer before queued inputs."""
        self._pauses = max(0, self._pauses - 1)
        if self._pauses or self.is_dead:
            return
        self.running_since = self._loop.now
        if timer_first:
            self._queue.appendleft(Tick())
        else:
            self._queue.append(Tick())
        self._drain()

    def feed(self, event: Input) -> None:
        """Queue an input, and process the queue unless busy or frozen."""
        if self.is_dead or len(self._queue) >= BACKLOG_MAX:
            return
        self._queue.append(event)
        if not self._is_busy and not self.is_paused:
            self._drain()

    def _drain(self) -> None:
        self._is_busy = True
        while self._queue and not self.is_dead:
            event = self._queue.popleft()
            self._do(self.machine.handle(event, self._now(), self._wall()))
        self._is_busy = False
        self._arm()

    def _do(self, effects: list[Effect]) -> None:
        self._watch(self.machine, effects)
        for effect in effects:
            if not self.is_dead:
                self._perform(effect)

    def _arm(self) -> None:
        if self.is_dead:
            return
        due = self._clock.real(self.machine.deadline()) + WAKE_MARGIN
        if due < self._wake_at or self._wake_at <= self._loop.now:
            self._wake_at = max(due, self._loop.now + WAKE_MARGIN)
            self._loop.at(self._wake_at, self._wake)

    def _wake(self) -> None:
        if self.is_dead or self._loop.now < self._wake_at:
            return  # An earlier wake-up took the place of this one.
        self._wake_at = float("inf")
        if self.is_paused:
            return  # `resume` brings a tick.
        if self._clock.real(self.machine.deadline()) > self._loop.now:
            self._arm()
        else:
            self._count_wake()
            self.feed(Tick())

    def _count_wake(self) -> None:
        second = int(self._loop.now)
        self._wakes = self._wakes + 1 if second == self._second else 1
        self._second = second
        if self._wakes > WAKES_MAX:
            raise BusyLoopError(
                f"{self.machine.settings.name} woke {self._wakes} times"
            )

    def _now(self) -> float:
        return self._clock.boot_time(self._loop.now)

    def _wall(self) -> float:
        return self._clock.wall(self._loop.now)
