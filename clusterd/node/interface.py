"""The interface through which the daemon and the simulator run a node's logic."""

from typing import Protocol

from clusterd.model.attribute import AttributeChange
from clusterd.node.effects import Effect
from clusterd.node.facts import Facts
from clusterd.node.inputs import Input
from clusterd.node.settings import NodeSettings
from clusterd.state.replicated import Replicated


class Machine(Protocol):
    """A `NodeMachine` or a `RemoteMachine`. `now` is the boot-time clock in seconds."""

    settings: NodeSettings

    @property
    def state(self) -> Replicated:
        """The replicated state, as far as this node knows it."""
        ...

    @property
    def dampened(self) -> tuple[AttributeChange, ...]:
        """The attribute changes that this node is still delaying."""
        ...

    def facts(self, now: float) -> Facts:
        """Return the node-local status as of `now`."""
        ...

    def start(self, now: float, wall: float) -> list[Effect]:
        """Return the initial effects; call this before anything else."""
        ...

    def deadline(self) -> float:
        """Return when to call `handle(Tick())` at the latest."""
        ...

    def handle(self, event: Input, now: float, wall: float) -> list[Effect]:
        """Process one input and return the effects to perform, in order."""
        ...
