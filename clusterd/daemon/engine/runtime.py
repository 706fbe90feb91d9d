"""Run a node's I/O-free logic (`NodeMachine`) on the asyncio event loop.

`Runtime` feeds it inputs and timer ticks, and has the I/O that it requests performed.

An input that arises while effects are being performed is queued, so the machine is
never re-entered.
"""

import asyncio
import traceback
from collections import deque
from collections.abc import Callable

from clusterd.host.clock import steady_time, wall_time
from clusterd.model.note import Level, Note
from clusterd.node.effects import Effect
from clusterd.node.inputs import Batch, Input, Tick
from clusterd.node.interface import Machine

STALL = 0.5
"""Seconds by which the timer may be late before a warning is logged.

With a short loss timeout, half of that is enough.
"""


class Runtime:
    """Runs one node's logic. `perform` must not block."""

    def __init__(
        self,
        machine: Machine,
        perform: Callable[[Effect], None],
        log: Callable[[Note], None],
        on_bug: Callable[[str], None],
    ) -> None:
        """`on_bug` receives the traceback of any exception, and must stop the daemon.

        Continuing with a broken invariant could be unsafe; exiting lets the lease
        expire.
        """
        self._on_bug = on_bug
        self.machine = machine
        self._perform = perform
        self._log = log
        self._queue: deque[Input] = deque()
        self._batch: list[Input] = []
        self._busy = True  # Inputs are queued until `start`.
        self._stopped = False
        self._timer: asyncio.TimerHandle | None = None
        self._due = 0.0
        self._changed = asyncio.Event()

    def start(self) -> None:
        """Start the machine and its timer."""
        effects = self.machine.start(steady_time(), wall_time())
        self._perform_all(effects)
        self._busy = False
        self.feed(Tick())

    def stop(self) -> None:
        """Stop the timer and process no further inputs."""
        self._stopped = True
        if self._timer is not None:
            self._timer.cancel()

    def feed(self, event: Input) -> None:
        """Process one input and perform its effects."""
        self._queue.append(event)
        if self._busy or self._stopped:
            return
        self._busy = True
        try:
            while self._queue and not self._stopped:
                self._handle(self._queue.popleft())
            self._arm_timer()
        except Exception:  # noqa: BLE001  # Any exception here is a bug.
            self.stop()
            self._on_bug(traceback.format_exc())
        finally:
            self._busy = False

    def feed_batched(self, event: Input) -> None:
        """Feed an input together with all others from this event loop iteration.

        Concurrent proposals then share one disk write and one Raft message.
        """
        self._batch.append(event)
        if len(self._batch) == 1:
            asyncio.get_running_loop().call_soon(self._flush_batch)

    def _flush_batch(self) -> None:
        batch, self._batch = self._batch, []
        self.feed(batch[0] if len(batch) == 1 else Batch(tuple(batch)))

    async def changed(self, since: int) -> None:
        """Return as soon as the applied index is greater than `since`."""
        while self.machine.state.index <= since:
            await self._changed.wait()

    async def next_change(self) -> None:
        """Return at the next change of the applied index, also if it goes back."""
        await self._changed.wait()

    def _handle(self, event: Input) -> None:
        before = self.machine.state.index
        self._perform_all(self.machine.handle(event, steady_time(), wall_time()))
        if self.machine.state.index != before:
            self._changed.set()
            self._changed = asyncio.Event()

    def _perform_all(self, effects: list[Effect]) -> None:
        for effect in effects:
            self._perform(effect)

    def _arm_timer(self) -> None:
        if self._stopped:
            return
        due = self.machine.deadline()
        if self._timer is not None:
            if due == self._due:
                return
            self._timer.cancel()
        self._due = due
        now = steady_time()
        delay = max(0.0, due - now)
        loop = asyncio.get_running_loop()
        self._timer = loop.call_later(delay, self._wake, now + delay)

    def _wake(self, expected: float) -> None:
        late = steady_time() - expected
        self._timer = None
        if late > min(STALL, self.machine.settings.timing.loss / 2):
            text = f"the event loop was stalled for {late:.1f} s"
            self._log(Note(name="stalled", level=Level.WARNING, text=text))
        self.feed(Tick())
