"""Inputs of the fencing state machine: configuration, requests, results, timers."""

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
    """Replace the configuration; running fencings keep the old one."""

    devices: tuple[Device, ...] = ()
    topology: Topology = field(default_factory=Topology)
    settings: Settings = field(default_factory=Settings)
    nodes: frozenset[NodeName] = frozenset()
    """Every node the cluster knows; others are unknown targets."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Peers:
    """The nodes that can run agents, and where each device's monitor succeeded."""

    alive: frozenset[NodeName]
    here: NodeName | None = None
    """The coordinator itself: reached without a network."""
    verified: Mapping[ResourceName, frozenset[NodeName]] = field(default_factory=dict)
    remotes: frozenset[NodeName] = frozenset()
    """The remote members. They run no agents, and are fenced after the others."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Submit:
    """Request a fencing. Each request is completed by exactly one `Finished`."""

    request: Request


@dataclass(frozen=True, slots=True, kw_only=True)
class Withdraw:
    """Cancel the cluster's fencing of a node, for example because it is back.

    This has no effect once an agent was called, or if an operator also requested the
    fencing.
    """

    target: NodeName
    why: str


@dataclass(frozen=True, slots=True, kw_only=True)
class AgentFinished:
    """The agent call `run` has ended."""

    run: str
    answer: Answer


@dataclass(frozen=True, slots=True, kw_only=True)
class Confirm:
    """An operator confirms that the target is off."""

    target: NodeName
    by: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Adopt:
    """Load earlier fencings from the log; `wall` is the current wall time."""

    past: tuple[Fencing, ...]
    wall: float


@dataclass(frozen=True, slots=True)
class Wake:
    """The timer set from `Fencer.deadline` has fired."""


Input: TypeAlias = (
    Configure | Peers | Submit | Withdraw | AgentFinished | Confirm | Adopt | Wake
)
