"""The closed list of what can happen to the fencer."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import TypeAlias

from clusterd.fencing.agent_result import Answer
from clusterd.fencing.device import Device
from clusterd.fencing.request import Request
from clusterd.fencing.settings import Settings
from clusterd.fencing.topology import Topology
from clusterd.model.fencing import Fencing
from clusterd.model.names import NodeName, ResourceName


@dataclass(frozen=True, slots=True, kw_only=True)
class Configure:
    """The configuration, whole. What is under way goes on as it was begun."""

    devices: tuple[Device, ...] = ()
    topology: Topology = field(default_factory=Topology)
    settings: Settings = field(default_factory=Settings)
    nodes: frozenset[NodeName] = frozenset()
    """Every node the cluster knows; others are unknown targets."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Peers:
    """Who can call agents now, and where a device's monitor last succeeded."""

    alive: frozenset[NodeName]
    here: NodeName | None = None
    """The coordinator itself: reached without a network."""
    verified: Mapping[ResourceName, frozenset[NodeName]] = field(default_factory=dict)


@dataclass(frozen=True, slots=True, kw_only=True)
class Submit:
    """Fence. Each request is answered once, by `Finished`."""

    request: Request


@dataclass(frozen=True, slots=True, kw_only=True)
class Withdraw:
    """The node came back: the cluster does not insist.

    Heeded only while no agent has been called for it; then it ends as withdrawn.
    What an operator asked for too goes on.
    """

    target: NodeName
    why: str


@dataclass(frozen=True, slots=True, kw_only=True)
class AgentFinished:
    """The call `run` has ended."""

    run: str
    answer: Answer


@dataclass(frozen=True, slots=True, kw_only=True)
class Confirm:
    """An operator vouches that the target is off."""

    target: NodeName
    by: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Adopt:
    """What the log tells of earlier fencings; `wall`: its clock, now."""

    past: tuple[Fencing, ...]
    wall: float


@dataclass(frozen=True, slots=True)
class Wake:
    """Time passed: `Fencer.deadline` said when to look again."""


Input: TypeAlias = (
    Configure | Peers | Submit | Withdraw | AgentFinished | Confirm | Adopt | Wake
)
