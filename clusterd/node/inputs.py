"""The closed list of what can happen to a node."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import TypeAlias

from clusterd.executor.inputs import AgentExited, Noticed, RunnerAttached, RunnerLost
from clusterd.fencing import inputs as fencing
from clusterd.fencing.traits import AgentTraits
from clusterd.membership.heartbeat import LinkMessage
from clusterd.model.agent import AgentName
from clusterd.model.names import NodeName
from clusterd.model.transition import Transition
from clusterd.raft.message import Message
from clusterd.state.command import Command


@dataclass(frozen=True, slots=True)
class Tick:
    """Time passed; `NodeMachine.deadline` said when to look again."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RaftReceived:
    """A consensus message from another voter (already authenticated)."""

    sender: NodeName
    message: Message


@dataclass(frozen=True, slots=True, kw_only=True)
class LinkReceived:
    """A renewal or its answer from another node (already authenticated)."""

    sender: NodeName
    message: LinkMessage


@dataclass(frozen=True, slots=True, kw_only=True)
class Persisted:
    """The `Persist` effect with this ticket, and all before it, is on disk (synced)."""

    correlation_id: int


@dataclass(frozen=True, slots=True, kw_only=True)
class PersistFailed:
    """The disk refused: full, broken or corrupted. The node must stop."""

    reason: str


@dataclass(frozen=True, slots=True, kw_only=True)
class GuardReleased:
    """The guard took away everything exclusive: the lease had ended.

    From now on it grants nothing to this session any more, also to a daemon
    started later: a node that said "released" must keep that word.
    `asked`: which question of `HoldLease` this answers, 0 for none: then something
    may have been begun that the guard had not heard of when it looked.
    """

    at: float
    session: int
    asked: float = 0.0


@dataclass(frozen=True, slots=True)
class GuardStalled:
    """The guard has not answered for a whole lease: what it held is gone, or alone."""


@dataclass(frozen=True, slots=True, kw_only=True)
class GuardAttached:
    """(Again) connected to the guard, which says how it enforces.

    `has_filter`: by nftables to the millisecond, not only by address lifetime.
    `forfeited`: the newest session that gets nothing any more; something of it may
    still be there. `watchdog`: the timeout of the one it feeds, in seconds; 0: none.
    """

    has_filter: bool
    forfeited: int
    watchdog: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Planned:
    """The planner's answer to `RequestPlan` with this ticket."""

    correlation_id: int
    transition: Transition


@dataclass(frozen=True, slots=True, kw_only=True)
class PlanFailed:
    """The planner could not answer `RequestPlan` with this ticket."""

    correlation_id: int
    error: str


FenceAgentAnswered = fencing.AgentFinished


@dataclass(frozen=True, slots=True, kw_only=True)
class FenceAgentsDescribed:
    """The answer to `DescribeFenceAgents`; who told nothing is missing."""

    traits: Mapping[AgentName, AgentTraits]


@dataclass(frozen=True, slots=True, kw_only=True)
class ClientRequest:
    """A user (through the API) wants these commands in the log.

    The answer is an `Answer` effect with the same ticket. `request`: its id, if the
    user may ask again and must then get the same answer.
    """

    correlation_id: int
    command: Command
    request: str = ""


@dataclass(frozen=True, slots=True)
class LeadershipRequested:
    """This node shall lead: whoever does is asked to hand over."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RecoveryRequested:
    """All other members are gone for good, says a person: go on without them.

    The answer is an `Answer` effect with the same ticket.
    """

    correlation_id: int
    author: str


@dataclass(frozen=True, slots=True)
class ReleaseRequested:
    """This node shall give up everything exclusive: it is about to stop."""


@dataclass(frozen=True, slots=True)
class Batch:
    """What came at once, in its order: what it leads to is saved and sent together."""

    inputs: "tuple[Input, ...]"


Input: TypeAlias = (
    Tick
    | Batch
    | RaftReceived
    | LinkReceived
    | Persisted
    | PersistFailed
    | AgentExited
    | Noticed
    | RunnerAttached
    | RunnerLost
    | GuardReleased
    | GuardStalled
    | GuardAttached
    | Planned
    | PlanFailed
    | FenceAgentAnswered
    | FenceAgentsDescribed
    | ClientRequest
    | RecoveryRequested
    | LeadershipRequested
    | ReleaseRequested
)
