"""A simulated fence device, which may fail, hang, lie or report success early."""

from collections.abc import Callable, Mapping
from enum import Enum
from typing import Protocol

from clusterd.fencing.agent_result import Answer
from clusterd.model.agent import AgentName
from clusterd.model.fencing import FenceAction
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.resource import OperationSpec, Primitive
from clusterd.node.effects import (
    CallFenceAgent,
    DescribeFenceAgents,
    KillFenceAgent,
)
from clusterd.node.inputs import FenceAgentAnswered, FenceAgentsDescribed, Input
from clusterd.sim.event_loop import EventLoop
from clusterd.sim.rng import SeededRandom
from clusterd.sim.trace import Trace

SWITCH = ResourceName("power")
REBOOT_MIN, REBOOT_MAX = 0.5, 8.0
"""Seconds until a machine is up again."""
LATE_MIN, LATE_MAX = 0.5, 4.0
"""Seconds between an early success and the loss of power."""


class SwitchBehavior(Enum):
    """How a switch behaves in one call."""

    WORKING = "working"
    FAILING = "failing"
    HANGING = "hanging"
    """It switches but never responds."""
    LYING = "lying"
    """It reports success without switching; its status is still correct."""
    EARLY = "early"
    """It reports success some seconds before it switches; its status is correct."""


class Machine(Protocol):
    """A machine connected to an outlet."""

    @property
    def is_on(self) -> bool:
        """Return whether it has power."""
        ...

    @property
    def boots(self) -> int:
        """Return how often it has booted."""
        ...

    def power_off(self) -> None:
        """Cut its power."""
        ...

    def boot(self) -> None:
        """Power it on, if it is off."""
        ...


class PowerSwitch:
    """One switch with an outlet for each machine; agents on any node call it."""

    def __init__(
        self,
        loop: EventLoop,
        rng: SeededRandom,
        machines: Mapping[NodeName, Machine],
        trace: Trace,
    ) -> None:
        self._loop = loop
        self._rng = rng
        self._machines = machines
        self._trace = trace
        self._is_unreliable = rng.chance(0.5)
        self._switched_off_by: dict[NodeName, NodeName] = {}
        """The callers of the `off` requests that no `on` has followed."""

    def perform(
        self,
        effect: CallFenceAgent | KillFenceAgent | DescribeFenceAgents,
        feed: Callable[[Input], None],
    ) -> None:
        """Perform a fencing effect and pass the result to `feed`.

        A kill comes too late for the request, and the agent has default capabilities.
        """
        if isinstance(effect, CallFenceAgent):
            self._call(effect, feed)
        elif isinstance(effect, DescribeFenceAgents):
            feed(FenceAgentsDescribed(traits={}))

    def _call(self, call: CallFenceAgent, feed: Callable[[Input], None]) -> None:
        """Let the agent run on `call.node`."""
        caller = self._machines.get(call.node)
        boots = 0 if caller is None else caller.boots

        def answer(what: Answer) -> None:
            feed(FenceAgentAnswered(run=call.run, answer=what))

        def act() -> None:
            if caller is None or not caller.is_on or caller.boots != boots:
                answer(Answer(error=f"{call.node} does not answer"))
                return
            behavior = self._draw_behavior(call.instruction.action)
            result = self._switch(call, behavior)
            if behavior is SwitchBehavior.HANGING:
                late = Answer(timed_out=True, duration=call.timeout)
                self._loop.after(call.timeout, lambda: answer(late))
            else:
                answer(result)

        self._loop.after(self._rng.between(0.01, 1.0), act)

    def _draw_behavior(self, action: FenceAction) -> SwitchBehavior:
        # The cluster only reports a failed `on`, and no operator would follow it up.
        if not self._is_unreliable or action is FenceAction.ON:
            return SwitchBehavior.WORKING
        lies = 1 if action in (FenceAction.OFF, FenceAction.REBOOT) else 0
        behaviors = (
            (6, SwitchBehavior.WORKING),
            (2, SwitchBehavior.FAILING),
            (1, SwitchBehavior.HANGING),
            (lies, SwitchBehavior.LYING),
            (2 * lies, SwitchBehavior.EARLY),
        )
        return self._rng.weighted(behaviors)

    def _switch(self, call: CallFenceAgent, behavior: SwitchBehavior) -> Answer:
        action = call.instruction.action
        machine = self._machines.get(call.target) if call.target else None
        if behavior is SwitchBehavior.FAILING or machine is None:
            return Answer(status=1, stderr="refused")
        if action is FenceAction.STATUS:
            return Answer(status=0 if machine.is_on else 2)
        if behavior is SwitchBehavior.LYING:
            return Answer(status=0)
        if behavior is SwitchBehavior.EARLY:
            delay = self._rng.between(LATE_MIN, LATE_MAX)
            self._loop.after(delay, lambda: self._switch_late(call, machine))
            return Answer(status=0)
        text = f"{call.node} switches {call.target}: {action.value}"
        self._trace.add(self._loop.now, "power", text)
        if action in (FenceAction.OFF, FenceAction.REBOOT):
            machine.power_off()
        assert call.target is not None, "it has a machine"
        if action is FenceAction.OFF:
            self._switched_off_by[call.target] = call.node
        if action in (FenceAction.ON, FenceAction.REBOOT):
            self._switched_off_by.pop(call.target, None)
            delay = self._rng.between(REBOOT_MIN, REBOOT_MAX)
            self._loop.after(delay, machine.boot)
        return Answer(status=0)

    def _switch_late(self, call: CallFenceAgent, machine: Machine) -> None:
        """Cut the power and restore it, because the cluster's `on` may be past."""
        self._trace.add(self._loop.now, "power", f"{call.target} loses power late")
        machine.power_off()
        self._loop.after(self._rng.between(REBOOT_MIN, REBOOT_MAX), machine.boot)
        if self._switched_off_by.get(call.node) == call.target:
            self._loop.after(REBOOT_MAX, lambda: self._end_race(call.node))

    def _end_race(self, name: NodeName) -> None:
        """Do what the operator must when two nodes have switched each other off."""
        if not self._machines[name].is_on:
            self._trace.add(self._loop.now, "power", f"the operator switches {name} on")
            self._machines[name].boot()


def switch() -> Primitive:
    """Return the fence device resource for this switch."""
    monitor = OperationSpec(name="monitor", interval=10.0, timeout=3.0)
    return Primitive(
        name=SWITCH,
        agent=AgentName("fence", "", "fence_sim"),
        params={"pcmk_host_check": "none", "pcmk_off_timeout": "3s"},
        operations=(monitor,),
    )
