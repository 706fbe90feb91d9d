"""What all machines of a run share, and who looks at what they do."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Protocol

from clusterd.model.names import NodeName, ResourceName
from clusterd.model.random_source import RandomSource
from clusterd.model.resource import Release
from clusterd.node.codec import Codec
from clusterd.node.effects import Effect, Respond
from clusterd.node.machine import NodeMachine
from clusterd.node.settings import NodeSettings
from clusterd.raft.machine import Restored
from clusterd.sim.agents import Agents, Kind
from clusterd.sim.disk import Disk
from clusterd.sim.event_loop import EventLoop
from clusterd.sim.ground_truth import GroundTruth
from clusterd.sim.guard import GuardBuild
from clusterd.sim.network import Network
from clusterd.sim.power_switch import PowerSwitch
from clusterd.sim.trace import Trace
from clusterd.state.replicated import Replicated


class NodeView(Protocol):
    """A machine as the judges see it: its name and what is on its disk."""

    @property
    def name(self) -> NodeName:
        """Which node it is."""
        ...

    @property
    def disk(self) -> Disk:
        """What it has saved."""
        ...


class NodeFactory(Protocol):
    """Makes a node machine: the product's class, or one with a deliberate bug."""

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
    """Looks at everything a machine does, before it is done."""

    def stepped(
        self, place: NodeView, machine: NodeMachine, effects: list[Effect]
    ) -> None:
        """Look at one step. Raises LawBroken."""
        ...

    def planner_failed(self, place: NodeView, error: Exception) -> None:
        """Hear that a plan could not be made. Raises LawBroken."""
        ...

    def begin_exemption(self, node: NodeName, release: Release) -> None:
        """Let what `node` has of this class be late: it stands still."""
        ...

    def end_exemption(self, node: NodeName, release: Release) -> None:
        """End an excuse. Raises LawBroken."""
        ...

    def stop_failed(self, node: NodeName, name: ResourceName) -> None:
        """Record that the teardown on a node without a watchdog left a resource."""
        ...

    def renewed(self, node: NodeName, state: Replicated) -> None:
        """Record that the guard of `node` served a lease derived from `state`."""
        ...

    def ending(self, node: NodeName, name: ResourceName) -> None:
        """Check a resource that is about to end with the lease. Raises LawBroken."""
        ...


@dataclass(frozen=True, slots=True, kw_only=True)
class Environment:
    """What all machines of a run share."""

    seed: int
    pace: float
    """As in `scenario`."""
    loop: EventLoop
    network: Network
    truth: GroundTruth
    agents: Agents
    power: PowerSwitch
    trace: Trace
    codec: Codec
    build: NodeFactory
    guard: GuardBuild
    kinds: Mapping[ResourceName, Kind]
    watchdog: int
    """As in `scenario`."""
    observer: Observer
    on_answer: Callable[[Respond], None]
