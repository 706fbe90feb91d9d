"""The I/O requests (effects) that the node's state machine returns to its caller."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import TypeAlias

from clusterd.executor.effects import CollectedAgent, KillAgent, RunAgent, Unwatch
from clusterd.fencing import effects as fencing
from clusterd.membership.heartbeat import LinkMessage, Renew, RenewAck
from clusterd.membership.machine import Outgoing
from clusterd.model.agent import AgentName
from clusterd.model.cluster import ClusterState
from clusterd.model.guard_rule import ResetWaiver, StopStep
from clusterd.model.names import InstanceName, NodeName, ResourceName
from clusterd.model.note import Note
from clusterd.model.proxy import ProxySpec
from clusterd.model.status import Operation
from clusterd.node.remote.messages import ToRemote, ToVoter
from clusterd.raft.entry import Entry, HardState, Snapshot
from clusterd.raft.message import Message
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Reply


@dataclass(frozen=True, slots=True, kw_only=True)
class Persist:
    """Write this durably in one transaction, then report `Persisted`.

    The entries overwrite the log from the first one's index on.
    """

    correlation_id: int
    hard_state: HardState | None = None
    entries: tuple[Entry, ...] = ()
    snapshot: Snapshot | None = None
    compact_to: int | None = None
    """Entries up to this index are no longer needed."""
    discarded: Replicated | None = None
    """The result of the log that `snapshot` overrides; to be kept for the operator."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SendRaft:
    """Send a Raft message; it may be lost but not altered."""

    to: NodeName
    message: Message


@dataclass(frozen=True, slots=True, kw_only=True)
class SendLink:
    """Send a lease renewal or its acknowledgement on the heartbeat channel."""

    to: NodeName
    message: LinkMessage


@dataclass(frozen=True, slots=True, kw_only=True)
class SendRemote:
    """Send a message from this voter to a remote member, in order; it may be lost."""

    to: NodeName
    message: RenewAck | ToRemote


@dataclass(frozen=True, slots=True, kw_only=True)
class SendVoter:
    """Send a message from this remote member to a voter, in order; it may be lost."""

    to: NodeName
    message: Renew | ToVoter


@dataclass(frozen=True, slots=True, kw_only=True)
class StoreView:
    """Store a remote member's view and the secrets it names, or stop the daemon.

    The file must be replaced before the next effect is performed: a daemon that
    restarts from an older view could repeat a start. It need not survive a power cut.
    """

    state: Replicated
    secrets: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class Connect:
    """Set the peers to connect to, with addresses as in `Member`.

    On a full member the mapping lists all full members, including this node with the
    address to listen on. On a remote member it lists the voters.
    """

    peers: Mapping[NodeName, str]


@dataclass(frozen=True, slots=True, kw_only=True)
class HoldLease:
    """Tell the guard that the lease is valid until `until` (boot-time seconds).

    An `until` in the past releases at once. `session` owns the lease. `exclusive` maps
    the instances to release at expiry to their `GuardRule` values, and `stops` gives
    their stop order and timeouts.

    A nonzero `asked` makes this a release query: the node starts nothing more in this
    session and wants confirmation that everything is released. `GuardReleased` echoes
    the value. It is a boot-time timestamp, so it is unique across daemon restarts.

    With `freeze_until`, the end of the lease only freezes the resources, at most until
    then. `resumes` marks the valid lease that follows `GuardFrozen`.
    """

    until: float
    session: int
    exclusive: Mapping[InstanceName, str]
    asked: float = 0.0
    stops: Mapping[ResourceName, StopStep] = field(default_factory=dict)
    freeze_until: float = 0.0
    resumes: bool = False
    waiver: ResetWaiver = ResetWaiver.NONE


@dataclass(frozen=True, slots=True, kw_only=True)
class RequestPlan:
    """Run the scheduler on `state` in the planner process, then report `Planned`.

    `transition` is the ID of the plan in the history.
    """

    correlation_id: int
    state: ClusterState
    transition: str = ""


CallFenceAgent = fencing.CallAgent
KillFenceAgent = fencing.KillAgent


@dataclass(frozen=True, slots=True, kw_only=True)
class DescribeFenceAgents:
    """Read these agents' metadata, then report `FenceAgentsDescribed`."""

    agents: frozenset[AgentName]


@dataclass(frozen=True, slots=True, kw_only=True)
class SyncProxy:
    """Write a load balancer's spec, run `call` if given, then report `ProxySynced`."""

    spec: ProxySpec
    call: Operation | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class CallGate:
    """Run the proxy's `gate` or `ungate` action, then report `GateCalled`."""

    balancer: ResourceName
    call: Operation


@dataclass(frozen=True, slots=True, kw_only=True)
class CallTiebreaker:
    """Run an action of the tie-breaker's agent, then report `TiebreakerAnswered`."""

    correlation_id: int
    call: Operation


@dataclass(frozen=True, slots=True, kw_only=True)
class AnnounceAddresses:
    """Announce the addresses that these operations have started, if they are here."""

    starts: tuple[Operation, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class RemoveProxySpec:
    """Delete the files of a load balancer that was removed."""

    balancer: ResourceName


@dataclass(frozen=True, slots=True, kw_only=True)
class Respond:
    """Send the reply to the `ClientRequest` with this correlation ID."""

    correlation_id: int
    reply: Reply


@dataclass(frozen=True, slots=True, kw_only=True)
class SetTimeouts:
    """Adapt the timeouts of the links and of the guard to the timing, in seconds.

    While the profile changes, a peer may send only every `slowest_heartbeat`.
    """

    heartbeat: float
    slowest_heartbeat: float
    lease: float


@dataclass(frozen=True, slots=True, kw_only=True)
class LogNote:
    """Write a line to the daemon's log."""

    note: Note


@dataclass(frozen=True, slots=True, kw_only=True)
class Stop:
    """Exit the daemon because the node cannot continue."""

    reason: str
    restart: bool = True
    is_disk_full: bool = False
    """The process does not exit: it starts over once there is space."""


Effect: TypeAlias = (
    Persist
    | SendRaft
    | SendLink
    | SendRemote
    | SendVoter
    | StoreView
    | Connect
    | SetTimeouts
    | RunAgent
    | KillAgent
    | CollectedAgent
    | Unwatch
    | HoldLease
    | RequestPlan
    | CallFenceAgent
    | KillFenceAgent
    | DescribeFenceAgents
    | SyncProxy
    | CallGate
    | CallTiebreaker
    | AnnounceAddresses
    | RemoveProxySpec
    | Respond
    | LogNote
    | Stop
)


def link_effects(outgoing: list[Outgoing]) -> list[Effect]:
    """Convert outgoing membership messages to effects."""
    return [SendLink(to=each.to, message=each.message) for each in outgoing]
