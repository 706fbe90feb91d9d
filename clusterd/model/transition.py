"""`Transition`, the scheduler's output: actions, placements and a summary."""

from dataclasses import dataclass
from enum import Enum

from clusterd.model.names import InstanceName, NodeName, ResourceName
from clusterd.model.reason import Placement, Reason
from clusterd.model.result import FailCount
from clusterd.model.rollout import Rollout
from clusterd.model.status import Operation


class ActionKind(Enum):
    """The kind of an action in a transition."""

    PROBE = "probe"
    """A one-off monitor that finds out whether the resource is running."""
    START = "start"
    STOP = "stop"
    PROMOTE = "promote"
    DEMOTE = "demote"
    NOTIFY = "notify"
    """Notify a clone instance before or after a change to the clone."""
    MIGRATE_TO = "migrate_to"
    """The source side of a live migration."""
    MIGRATE_FROM = "migrate_from"
    """The target side of a live migration."""
    RELOAD = "reload"
    """Apply changed parameters without a restart."""
    MONITOR = "monitor"
    """Start a recurring operation."""
    CANCEL = "cancel"
    """Cancel a recurring operation."""
    FENCE = "fence"
    """Ensure that a lost node runs nothing: by lease, fence device or operator."""
    FORGET = "forget"
    """Clear an expired fail count."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Action:
    """One action of a transition.

    `after` lists the numbers of the actions that must succeed first. `operation` is
    None for FENCE and FORGET; the coordinator fills in its `operation_id` and
    `session`.
    """

    number: int
    kind: ActionKind
    node: NodeName
    instance: InstanceName | None = None
    operation: Operation | None = None
    after: tuple[int, ...] = ()
    reasons: tuple[Reason, ...] = ()
    is_owed: bool = False
    """It completes an earlier transition. What follows it is left to the next plan."""


class Verb(Enum):
    """The verb of a transition summary line."""

    START = "start"
    STOP = "stop"
    RESTART = "restart"
    RECOVER = "recover"
    MOVE = "move"
    MIGRATE = "migrate"
    """Live migration."""
    PROMOTE = "promote"
    DEMOTE = "demote"
    RELOAD = "reload"
    """Apply changed parameters without a restart."""
    FENCE = "fence"
    BLOCKED = "blocked"


@dataclass(frozen=True, slots=True, kw_only=True)
class Summary:
    """One line of the transition summary: a change and its reasons."""

    verb: Verb
    subject: str
    source: NodeName | None = None
    target: NodeName | None = None
    reasons: tuple[Reason, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class Transition:
    """The plan for a `ClusterState`. Equal input gives an equal transition.

    Actions are sorted by number. `recheck_wall` is when to plan again because a failure
    or hold expires; None if never.
    """

    index: int
    actions: tuple[Action, ...] = ()
    placements: tuple[Placement, ...] = ()
    summary: tuple[Summary, ...] = ()
    recheck_wall: float | None = None
    retries: tuple[FailCount, ...] = ()
    """The fail counts whose bans are to be lifted for another attempt."""
    probes: tuple[Operation, ...] = ()
    """Repeated probes and stops, and rejoin commands; no action waits for them."""
    rollouts: tuple[Rollout, ...] = ()
    """The rollouts that the actions are based on, to be committed before them."""
    waiting: tuple[NodeName, ...] = ()
    """With a `Scope`: the nodes with actions that wait for something outside it."""
    outdated: tuple[tuple[ResourceName, NodeName], ...] = ()
    """With a `Scope`: the remote members that a clone's rollout can update."""
    represented: int = 0
    """The number of omitted remote members that would change like those shown."""
    notifications: tuple[Operation, ...] = ()
    """The post-notifications that become owed when the changes are dispatched."""
