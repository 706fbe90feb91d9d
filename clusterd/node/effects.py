"""The closed list of what a node can want."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import TypeAlias

from clusterd.executor.effects import CollectedAgent, KillAgent, RunAgent, Unwatch
from clusterd.fencing import effects as fencing
from clusterd.membership.heartbeat import LinkMessage
from clusterd.membership.machine import Outgoing
from clusterd.model.agent import AgentName
from clusterd.model.cluster import ClusterState
from clusterd.model.names import InstanceName, NodeName, ResourceName
from clusterd.model.note import Note
from clusterd.model.protection import StopStep
from clusterd.raft.entry import Entry, HardState, Snapshot
from clusterd.raft.message import Message
from clusterd.state.reply import Reply


@dataclass(frozen=True, slots=True, kw_only=True)
class Persist:
    """Write all of this durably, in one transaction; then `Persisted(ticket)`.

    Entries replace everything in the log from the first one's index on.
    """

    correlation_id: int
    hard_state: HardState | None = None
    entries: tuple[Entry, ...] = ()
    snapshot: Snapshot | None = None
    compact_to: int | None = None
    """Entries up to this index are no longer needed."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SendRaft:
    """Send this consensus message; it may be lost, never altered."""

    to: NodeName
    message: Message


@dataclass(frozen=True, slots=True, kw_only=True)
class SendLink:
    """Send this renewal or answer on the heartbeat channel."""

    to: NodeName
    message: LinkMessage


@dataclass(frozen=True, slots=True, kw_only=True)
class Connect:
    """These are the members now, with their addresses as in `Member`.

    This node is among them: there it listens.
    """

    peers: Mapping[NodeName, str]


@dataclass(frozen=True, slots=True, kw_only=True)
class HoldLease:
    """Tell the guard that the lease is valid until `until` (boot-time seconds).

    `session`: whose lease it is. `exclusive`: the resources to be released at
    its end, each with the value of its `GuardRule`. `stops`: their order and
    timeouts. An `until` in the past releases at once.
    `asked`: not 0 when this node begins nothing more in this session and wants to
    hear that all of it is gone; `GuardReleased` says it again. An instant of the
    boot-time clock, so that it is new in each life of a daemon.
    """

    until: float
    session: int
    exclusive: Mapping[InstanceName, str]
    asked: float = 0.0
    stops: Mapping[ResourceName, StopStep] = field(default_factory=dict)


@dataclass(frozen=True, slots=True, kw_only=True)
class RequestPlan:
    """Plan this state in the planner process; `Planned(ticket)` is the answer.

    `transition`: the id history will know the plan by.
    """

    correlation_id: int
    state: ClusterState
    transition: str = ""


CallFenceAgent = fencing.CallAgent
KillFenceAgent = fencing.KillAgent


@dataclass(frozen=True, slots=True, kw_only=True)
class DescribeFenceAgents:
    """Ask these agents what they can do; `FenceAgentsDescribed` is the answer."""

    agents: frozenset[AgentName]


@dataclass(frozen=True, slots=True, kw_only=True)
class Respond:
    """The reply to `Asked` with this ticket."""

    correlation_id: int
    reply: Reply


@dataclass(frozen=True, slots=True, kw_only=True)
class LogNote:
    """A fact for the journal (and for tests)."""

    note: Note


@dataclass(frozen=True, slots=True, kw_only=True)
class Stop:
    """This node cannot go on: end the process, for this reason."""

    reason: str
    restart: bool = True


Effect: TypeAlias = (
    Persist
    | SendRaft
    | SendLink
    | Connect
    | RunAgent
    | KillAgent
    | CollectedAgent
    | Unwatch
    | HoldLease
    | RequestPlan
    | CallFenceAgent
    | KillFenceAgent
    | DescribeFenceAgents
    | Respond
    | LogNote
    | Stop
)


def link_effects(outgoing: list[Outgoing]) -> list[Effect]:
    """Return the effects that send what the membership has to say."""
    return [SendLink(to=each.to, message=each.message) for each in outgoing]
