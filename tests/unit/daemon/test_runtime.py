"""Input ordering, batching, timers and error handling in the runtime."""

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import cast

from clusterd.daemon.engine.runtime import Runtime
from clusterd.host.clock import steady_time
from clusterd.model.names import NodeName
from clusterd.model.note import Note
from clusterd.node.effects import Effect, LogNote
from clusterd.node.inputs import Batch, Input, Persisted, PersistFailed, Tick
from clusterd.node.machine import NodeMachine
from clusterd.node.settings import NodeSettings
from clusterd.safety.timing import DEFAULT
from clusterd.state.replicated import Replicated

ECHO = LogNote(note=Note(name="echo"))
SAVED = Persisted(correlation_id=1)
BROKEN = PersistFailed(reason="broken")


@dataclass
class FakeMachine:
    """Records its inputs; returns one effect for SAVED and raises on BROKEN."""

    seen: list[Input | str] = field(default_factory=list)
    depth: int = 0
    state: Replicated = field(default_factory=Replicated)
    due: float = field(default_factory=lambda: steady_time() + 60.0)
    settings = NodeSettings(name=NodeName("n1"), raft_id=1, instance="", timing=DEFAULT)

    def start(self, now: float, wall: float) -> list[Effect]:
        del now, wall
        self.seen.append("start")
        return [ECHO]

    def handle(self, what: Input, now: float, wall: float) -> list[Effect]:
        del now, wall
        assert not self.depth, "entered twice"
        self.depth += 1
        self.seen.append(what)
        assert what != BROKEN, "an invariant"
        self.state = Replicated(index=self.state.index + 1)
        self.depth -= 1
        return [ECHO] if what == SAVED else []

    def deadline(self) -> float:
        """Return when a tick is due."""
        return self.due


@dataclass
class Daemon:
    """The callbacks of a runtime, with what they received."""

    machine: FakeMachine = field(default_factory=FakeMachine)
    performed: list[Effect] = field(default_factory=list)
    bugs: list[str] = field(default_factory=list)
    on_effect: Callable[[], None] = lambda: None

    def runtime(self) -> Runtime:
        """Return the runtime of this machine."""
        return Runtime(
            cast("NodeMachine", self.machine),
            self._perform,
            lambda _: None,
            self.bugs.append,
        )

    def _perform(self, effect: Effect) -> None:
        self.performed.append(effect)
        self.on_effect()


def _run(work: Callable[[], None]) -> None:
    async def run() -> None:
        work()

    asyncio.run(run())


def test_inputs_before_start_are_queued() -> None:
    """Helper processes may report before the machine has started."""
    daemon = Daemon()

    def work() -> None:
        runtime = daemon.runtime()
        runtime.feed(SAVED)
        runtime.start()
        runtime.stop()

    _run(work)

    assert daemon.machine.seen == ["start", SAVED, Tick()]


def test_input_during_an_effect_does_not_reenter_the_machine() -> None:
    daemon = Daemon()

    def work() -> None:
        runtime = daemon.runtime()
        runtime.start()
        daemon.on_effect = lambda: _once(daemon, runtime)
        runtime.feed(SAVED)
        runtime.stop()

    _run(work)

    assert daemon.machine.seen[-2:] == [SAVED, Tick()]
    assert daemon.bugs == []


def test_inputs_of_one_loop_iteration_are_batched() -> None:
    daemon = Daemon()

    async def run() -> None:
        runtime = daemon.runtime()
        runtime.start()
        for what in (SAVED, Tick()):
            runtime.feed_batched(what)
        await asyncio.sleep(0)
        runtime.feed_batched(SAVED)
        await asyncio.sleep(0)
        runtime.stop()

    asyncio.run(run())

    assert daemon.machine.seen[-2:] == [Batch((SAVED, Tick())), SAVED]


def test_exception_reports_a_bug_and_stops_the_runtime() -> None:
    daemon = Daemon()

    def work() -> None:
        runtime = daemon.runtime()
        runtime.start()
        runtime.feed(BROKEN)
        runtime.feed(SAVED)

    _run(work)

    (bug,) = daemon.bugs
    assert "an invariant" in bug
    assert daemon.machine.seen[-1] == BROKEN


def test_changed_returns_once_the_index_advances() -> None:
    daemon = Daemon()

    async def run() -> int:
        runtime = daemon.runtime()
        runtime.start()
        since = daemon.machine.state.index
        await runtime.changed(since - 1)
        waiting = asyncio.ensure_future(runtime.changed(since))
        await asyncio.sleep(0)
        assert not waiting.done()
        runtime.feed(SAVED)
        async with asyncio.timeout(5.0):
            await waiting
        runtime.stop()
        return daemon.machine.state.index - since

    assert asyncio.run(run()) == 1


def test_machine_gets_a_tick_at_its_deadline() -> None:
    daemon = Daemon(machine=FakeMachine(due=steady_time()))

    async def run() -> None:
        runtime = daemon.runtime()
        runtime.start()
        async with asyncio.timeout(5.0):
            await runtime.changed(daemon.machine.state.index)
        runtime.stop()

    asyncio.run(run())

    assert daemon.machine.seen[-2:] == [Tick(), Tick()]


def _once(daemon: Daemon, runtime: Runtime) -> None:
    daemon.on_effect = lambda: None
    runtime.feed(Tick())
