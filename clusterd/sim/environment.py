"""The environment that simulated nodes share: event loop, network and power switch.

It also holds the settings of the run. `Observer` is the interface through which the
nodes report each step to the invariant checkers.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Protocol

from clusterd.executor.effects import RunAgent
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.random_source import RandomSource
from clusterd.model.resource import Release
from clusterd.node.codec import Codec
from clusterd.node.effects import Effect, Respond
from clusterd.node.interface import Machine
from clusterd.node.machine import NodeMachine
from clusterd.node.remote.machine import RemoteMachine
from clusterd.node.settings import NodeSettings
from clusterd.raft.machine import Restored
from clusterd.safety.supervision import HangDetector
from clusterd.sim.agents import AgentCall, Agents, Kind
from clusterd.sim.disk import Disk
from clusterd.sim.event_loop import EventLoop
from clusterd.sim.ground_truth import GroundTruth
from clusterd.sim.guard import GuardBuild
from clusterd.sim.network import Network
from clusterd.sim.power_switch import PowerSwitch
from clusterd.sim.tiebreaker import TiebreakerStorage
from clusterd.sim.trace import Trace
from clusterd.state.command import Command
from clusterd.state.replicated import Replicated


class NodeView(Protocol):
    """A machine as the checkers see it: its name and its disk."""

    @property
    def name(self) -> NodeName:
        """The node's name."""
        ...

    @property
    def disk(self) -> Disk:
        """The node's disk."""
        ...


class NodeFactory(Protocol):
    """Creates a `NodeMachine`, either the real class or a mutant."""

    def __call__(
        self,
        settings: NodeSettings,
        codec: Codec,
        restored: Restored,
        rng: RandomSource,
        now: float,
    ) -> NodeMachine:
        """Take the arguments of NodeMachine."""
        ...


class Observer(Protocol):
    """Observes each step of a machine before its effects are performed."""

    def stepped(self, node: NodeView, machine: Machine, effects: list[Effect]) -> None:
        """Check one step. Raises InvariantError."""
        ...

    def acting(self, node: NodeName, request: RunAgent) -> None:
        """Check an agent that is about to act or look. Raises InvariantError."""
        ...

    def planner_failed(self, node: NodeView, error: Exception) -> None:
        """Report a planner exception. Raises InvariantError."""
        ...

    def begin_exemption(self, node: NodeName, release: Release) -> None:
        """Allow a frozen node to release this class late."""
        ...

    def end_exemption(self, node: NodeName, release: Release) -> None:
        """End an exemption. Raises InvariantError."""
        ...

    def stop_failed(self, node: NodeName, name: ResourceName) -> None:
        """Record that the teardown on a node that is not reset left a resource."""
        ...

    def renewed(self, node: NodeName, state: Replicated) -> None:
        """Record that the guard of `node` served a lease derived from `state`."""
        ...

    def resetting(
        self, node: NodeName, names: Iterable[str], started: Collection[str]
    ) -> None:
        """Check a reset by the guard. Raises InvariantError."""
        ...

    def ending(self, node: NodeName, name: ResourceName) -> None:
        """Check a resource before the lease's end stops it. Raises InvariantError."""
        ...


@dataclass(frozen=True, slots=True, kw_only=True)
class Environment:
    """The objects and settings shared by all machines of a run."""

    seed: int
    pace: float
    """As in `scenario`."""
    loop: EventLoop
    network: Network
    truth: GroundTruth
    agents: Agents
    power: PowerSwitch
    tiebreaker: TiebreakerStorage
    trace: Trace
    codec: Codec
    build: NodeFactory
    build_remote: type[RemoteMachine]
    guard: GuardBuild
    detector: type[HangDetector]
    kinds: Mapping[ResourceName, Kind]
    watchdog: int
    is_virtual: bool
    self_reset: bool
    """These three as in `scenario`."""
    observer: Observer
    on_answer: Callable[[Respond], None]
    submit: Callable[[Command], None]
    """Proposes a command until the log has it."""
    refuses: Callable[[NodeName, RunAgent], bool]
    steps: Callable[[NodeName, ResourceName, AgentCall], Iterator[float] | None]
