"""Decide when the teardown runs each agent after a lost lease; no I/O.

Resources stop level by level, dependents first. One whose deadline would otherwise be
at risk does not wait for lower levels. A stop that fails is repeated at once after the
resource was killed. If it has prerequisites, which end after it, it is repeated further
until its time limit: it may only lack the network.
"""

from collections import Counter
from collections.abc import Callable, Collection, Mapping
from functools import partial
from typing import NamedTuple, Protocol

from clusterd.model.guard_rule import STOP_RETRY_INTERVAL, StopStep


class AgentCall(NamedTuple):
    """One run of an agent. `is_forced`: the resource is killed first."""

    name: str
    action: str
    timeout: float
    is_forced: bool = False


class StopHost(Protocol):
    """The clock and the agents of the node. Times are boot-time seconds."""

    def now(self) -> float:
        """Return the time."""

    def after(self, delay: float, action: Callable[[], None]) -> None:
        """Call `action` later."""

    def call(self, call: AgentCall, then: Callable[[bool], None]) -> None:
        """Run an agent, and later tell `then` whether it has succeeded."""

    def finish(self, name: str, *, has_stopped: bool) -> None:
        """Record that there is no further attempt to stop this resource."""

    def end(self) -> None:
        """End the teardown; every resource is finished."""


class StopSequence:
    """One pass over the resources in `steps`. `start`: when their time limits begin."""

    def __init__(
        self,
        host: StopHost,
        steps: Mapping[str, StopStep],
        promoted: Collection[str],
        start: float,
    ) -> None:
        self._host = host
        self._steps = steps
        self._promoted = promoted
        self._start = start
        self._waiting = dict(steps)
        self._unfinished = Counter(each.level for each in steps.values())
        self.is_connected: Callable[[], bool] = lambda: False
        """Whether the majority responds again; a stop that then fails is given up."""

    def begin(self) -> None:
        """Begin the first stops, and set the timers of the others."""
        for name, step in self._steps.items():
            latest = self._start + step.within - step.stop_timeout - step.demote_timeout
            delay = max(0.0, latest - self._host.now())
            self._host.after(delay, partial(self._begin, name))
        self._begin_lowest_level()

    def _begin_lowest_level(self) -> None:
        if not self._unfinished:
            self._host.end()
            return
        lowest = min(self._unfinished)
        for name in [n for n, step in self._waiting.items() if step.level == lowest]:
            self._begin(name)

    def _begin(self, name: str) -> None:
        step = self._waiting.pop(name, None)
        if step is None:
            return
        if name in self._promoted and step.demote_timeout:
            demote = AgentCall(name, "demote", step.demote_timeout)
            self._host.call(demote, lambda _: self._stop(name))
        else:
            self._stop(name)

    def _stop(self, name: str, *, is_forced: bool = False) -> None:
        call = AgentCall(name, "stop", self._steps[name].stop_timeout, is_forced)
        self._host.call(call, partial(self._after_stop, call, self.is_connected()))

    def _after_stop(self, call: AgentCall, was_connected: bool, is_ok: bool) -> None:  # noqa: FBT001  # A callback.
        name, step = call.name, self._steps[call.name]
        again = partial(self._stop, name, is_forced=True)
        has_time = self._host.now() + STOP_RETRY_INTERVAL < self._start + step.within
        if not is_ok and not call.is_forced:
            again()
        elif not is_ok and step.has_prerequisites and has_time and not was_connected:
            self._host.after(STOP_RETRY_INTERVAL, again)
        else:
            self._host.finish(name, has_stopped=is_ok)
            self._unfinished[step.level] -= 1
            if not self._unfinished[step.level]:
                del self._unfinished[step.level]
                self._begin_lowest_level()
