"""The commands stored in Raft log entries.

Class and field names are part of the stored format. Fields named `wall` hold the
proposer's Unix time; they are used for display and expiry, never for safety.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import TypeAlias

from clusterd.model.api_balancer import ApiBalancer
from clusterd.model.attribute import AttributeChange
from clusterd.model.balancer_state import ProxyReport
from clusterd.model.configuration import Configuration
from clusterd.model.fencing import FenceAction, FencingState
from clusterd.model.history import Decision
from clusterd.model.managed_file import FileVersion
from clusterd.model.membership import MemberKind, Proof, ResetAbility, WatchdogCaveat
from clusterd.model.names import InstanceName, NodeName, ResourceName
from clusterd.model.replication import ReplicationRecord
from clusterd.model.resource import Release as ReleaseClass
from clusterd.model.result import FailCount, OperationResult
from clusterd.model.rollout import Rollout
from clusterd.model.status import Hold, HoldKind, Move, Operation, OwedNotification
from clusterd.model.tiebreaker import TiebreakerRound
from clusterd.model.user import User, UserToken
from clusterd.safety.timing import Timing
from clusterd.state.replicated import Replicated


@dataclass(frozen=True, slots=True, kw_only=True)
class Found:
    """Bootstrap the cluster with its name and first member."""

    cluster: str
    node: NodeName
    address: str
    raft_id: int
    wall: float
    format: int = 0
    """See `Replicated`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Finalize:
    """Finalize an upgrade to `version`: the log may now use `format`."""

    format: int
    version: str
    author: str = ""
    wall: float = 0.0
    excludes_format_2: bool = False
    """See `Replicated`."""
    excludes_format_3: bool = False
    excludes_format_4: bool = False
    excludes_format_5: bool = False
    excludes_format_6: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Configure:
    """Replace the configuration, provided that its version is still `base`.

    `text` is the YAML as the author wrote it. `base` None skips the check.
    """

    text: str
    configuration: Configuration
    base: int | None = None
    author: str = ""
    message: str = ""
    wall: float = 0.0
    adopted: tuple[ResourceName, ...] = ()
    """The API's load balancers that the text takes over; it keeps others (format 2)."""
    set_holds: tuple[Hold, ...] = ()
    """With `ended_holds`: changes of the holds that keep a setting (format 6)."""
    ended_holds: tuple[Hold, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class SetHold:
    """Set a hold, replacing one with the same kind, node and resource."""

    hold: Hold


@dataclass(frozen=True, slots=True, kw_only=True)
class ClearHold:
    """Clear the holds that match the kind (None: any), node and resource."""

    kind: HoldKind | None = None
    node: NodeName | None = None
    resource: ResourceName | None = None
    author: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class SetConstraint:
    """Set the runtime constraint `name`, or delete it if `hold` is None (format 2).

    Refused if the constraint was changed after log index `base`.
    """

    name: str
    hold: Hold | None
    base: int
    author: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class StartMove:
    """Start a move; it ends when the resource has started or failed on the target."""

    move: Move


@dataclass(frozen=True, slots=True, kw_only=True)
class EndMove:
    """Abandon a move that can no longer complete."""

    resource: ResourceName
    cause: str
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Restart:
    """Restart a resource on `node`, or wherever it runs if `node` is None.

    `is_reload`: call the agent's reload action instead.
    """

    resource: ResourceName
    node: NodeName | None = None
    is_reload: bool = False
    author: str = ""
    message: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class CleanUp:
    """Clear failures, and probe stopped or failed resources again.

    None means all resources or all nodes.
    """

    resource: ResourceName | None = None
    node: NodeName | None = None
    author: str = ""
    wall: float = 0.0
    waives_stops: bool = False
    """The operator confirms that what failed to stop is gone (`FAILED_STOP_FORMAT`)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Intend:
    """Dispatch operations to nodes, which act only once this is committed.

    `planned_at` is the log index that the plan was based on. Operations that have since
    become unsafe are dropped when this is applied (`state.operations`). `decisions`
    describes the plan and is sent once per transition; before log format 3, `summary`
    has only their texts.
    """

    operations: tuple[Operation, ...] = ()
    cancels: tuple[Operation, ...] = ()
    planned_at: int = 0
    transition: str = ""
    summary: tuple[str, ...] = ()
    wall: float = 0.0
    decisions: tuple[Decision, ...] = ()
    notifications: tuple[OwedNotification, ...] = ()
    """What these operations, or the fencing of a node, will owe (log format 5)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Record:
    """Record operation results."""

    results: tuple[OperationResult, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class Forget:
    """Clear an expired fail count."""

    node: NodeName
    instance: InstanceName
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Backoff:
    """Advance the backoff of failed resources (log format 2).

    `expired`: end the pause, or the streak if there is no pause. `retried`: lift the
    ban. A fail count that has changed meanwhile is left alone.
    """

    expired: tuple[FailCount, ...] = ()
    retried: tuple[FailCount, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class SetRollouts:
    """Replace the rollouts by those of the latest plan (log format 2)."""

    rollouts: tuple[Rollout, ...] = ()
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class SetAttributes:
    """Change node or cluster attributes atomically.

    `dampen` (seconds) is handled by the receiving node: it replies at once, and
    proposes the change when the values have been stable for that long. None reuses the
    previous delay. `agent` is the resource whose agent made the request; empty for a
    user.
    """

    changes: tuple[AttributeChange, ...]
    dampen: float | None = None
    agent: str = ""
    author: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class IssueToken:
    """Register a join token by its SHA-256 and expiry time.

    From format 2 on: the token enrols `uses` members of this `kind` and gives them
    `labels` as permanent attributes; or it only `converts` that non-voter to a remote
    member.
    """

    digest: str
    expires_wall: float
    author: str = ""
    wall: float = 0.0
    kind: MemberKind = MemberKind.FULL
    uses: int = 1
    labels: tuple[tuple[str, str], ...] = ()
    converts: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class RevokeToken:
    """Delete the join token with this digest, or all if it is empty (format 2)."""

    digest: str = ""
    author: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class SetUser:
    """Add a remote user, or replace the user's role and certificate."""

    user: User


@dataclass(frozen=True, slots=True, kw_only=True)
class RemoveUser:
    """Remove a remote user."""

    name: str
    author: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class ExpireUsers:
    """Record that these certificates ended with the CA that issued them (format 3)."""

    fingerprints: tuple[str, ...]
    wall: float


@dataclass(frozen=True, slots=True, kw_only=True)
class AddUserToken:
    """Add a user token, if a user still has the certificate `fingerprint` (format 2).

    `fingerprint` is empty for a login from a node's local socket.
    """

    token: UserToken
    fingerprint: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class RedeemLoginCode:
    """Replace a login code by the session token with `digest` (format 2)."""

    code_digest: str
    digest: str
    wall: float
    expires_wall: float


@dataclass(frozen=True, slots=True, kw_only=True)
class RevokeUserToken:
    """Delete the user token with this digest (format 2)."""

    digest: str
    is_logout: bool = False
    author: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class AddMember:
    """Add a node that presents a join token, and assign its Raft id."""

    token_digest: str
    node: NodeName
    address: str
    version: str = ""
    is_witness: bool = False
    wall: float = 0.0
    key_digest: str = ""
    """The SHA-256 of the node's public key (format 2)."""
    raft_id: int = 0
    """If set, the node is already this member, and no member is added (format 2)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SetVote:
    """Make a member a voter or a non-voter."""

    node: NodeName
    has_vote: bool
    author: str = ""
    wall: float = 0.0
    is_temporary: bool = False
    """One of two nodes suspends its vote, or takes a suspended one back (format 4)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SetAddress:
    """Change a member's address; the format is that of `Member.address`."""

    node: NodeName
    address: str
    author: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class RemoveMember:
    """Remove a member permanently."""

    node: NodeName
    author: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Admit:
    """Open a new lease session, which allows the node to run resources.

    `resumes`: the node was lost and may still run resources that lease expiry does not
    stop. They stay where they are and are probed.
    """

    node: NodeName
    boot: str
    wall: float = 0.0
    resumes: bool = False
    version: str = ""
    has_filter: bool = False
    watchdog: float = 0.0
    watchdog_caveat: WatchdogCaveat | None = None
    """Log format 3."""
    forfeited: int = 0
    """The newest session that the node's guard refuses (log format 4). Without a
    reboot, it may be one of an earlier membership."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Evict:
    """Close a lease session. Voters refuse it as soon as they append this entry."""

    node: NodeName
    session: int
    reason: str
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Clear:
    """Record that an evicted session has released one release class.

    An address can then fail over as soon as the kernel has dropped it, whatever else
    the lost node may still run.
    """

    node: NodeName
    session: int
    release: ReleaseClass
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Release:
    """Record that an evicted session has released all exclusive resources."""

    node: NodeName
    session: int
    proof: Proof
    author: str = ""
    wall: float = 0.0
    overrides_quorum: bool = False
    """The node's partner continues even with an outdated log (`OVERRIDE_FORMAT`)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ChangeSessions:
    """Apply membership commands for several remote members in one entry (format 2)."""

    evicts: tuple[Evict, ...] = ()
    clears: tuple[Clear, ...] = ()
    releases: tuple[Release, ...] = ()
    admits: tuple[Admit, ...] = ()

    @property
    def parts(self) -> tuple[Evict | Clear | Release | Admit, ...]:
        """The commands in the order of application; each may be refused alone."""
        return (*self.evicts, *self.clears, *self.releases, *self.admits)


@dataclass(frozen=True, slots=True, kw_only=True)
class StartFencing:
    """Request fencing of a node, or unfencing if the action is `ON`.

    An online node is evicted first. A request for an action that is already pending on
    the node is merged with it; `by_operator` then applies to both.
    """

    target: NodeName
    action: FenceAction
    reason: str
    author: str = ""
    by_operator: bool = False
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class EndFencing:
    """Record the outcome of a fencing operation.

    The fields are as in `model.fencing.Fencing`. `session` is the session that a
    success ends; None for unfencing, and for the `on` after a reboot that has already
    ended (format 4).
    """

    number: int
    target: NodeName
    session: int | None
    state: FencingState
    delegate: str = ""
    detail: str = ""
    wall: float = 0.0

    @property
    def proves(self) -> bool:
        """Tell whether this proves that the target no longer runs its resources."""
        return self.state is FencingState.SUCCEEDED and self.session is not None


@dataclass(frozen=True, slots=True, kw_only=True)
class TakeOver:
    """Record the start of a new coordinator's term."""

    node: NodeName
    term: int
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Destroy:
    """Destroy the cluster, at the request of `author` on `node` (format 2)."""

    node: NodeName
    author: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Audit:
    """Record that `author` on `node` requested an operation (format 2).

    For operations whose data must stay out of the log, such as secrets and keys.
    `action` describes it, for example "secret set ipmi".
    """

    action: str
    node: NodeName
    author: str = ""
    wall: float = 0.0
    resource: str = ""
    """The resource in whose history the entry belongs, if any (format 3)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ReportThaw:
    """Record that the resources on `node` run again after a freeze (format 4)."""

    node: NodeName
    seconds: float
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class ReportQuorumLoss:
    """Record that `node` had no quorum for `seconds`, until `wall` (format 6)."""

    node: NodeName
    seconds: float
    wall: float


@dataclass(frozen=True, slots=True, kw_only=True)
class ReportRepair:
    """Record that `node` has put back an address or a route (format 5)."""

    node: NodeName
    instance: InstanceName
    cause: str
    wall: float


@dataclass(frozen=True, slots=True, kw_only=True)
class ReportReplication:
    """Store the next revision of a record, for the agent on `node` (format 5)."""

    node: NodeName
    record: ReplicationRecord
    wall: float


@dataclass(frozen=True, slots=True, kw_only=True)
class ReportResetAbility:
    """Record whether the guard of `node` can reset its host (format 5)."""

    node: NodeName
    ability: ResetAbility


@dataclass(frozen=True, slots=True, kw_only=True)
class ReportStops:
    """Make the majority wait for the stops of a session without a bound (format 5).

    Without `is_overdue`, end that wait: `node` has a lease in this later session.
    """

    node: NodeName
    session: int
    is_overdue: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class ConfirmDeferrals:
    """The guard of `node` has the deferrals of log index `as_of` (format 6)."""

    node: NodeName
    session: int
    as_of: int


@dataclass(frozen=True, slots=True, kw_only=True)
class ReportReset:
    """Record that `node` reset itself at `wall` because of `resources` (format 5)."""

    node: NodeName
    resources: tuple[str, ...]
    wall: float
    errors: Mapping[str, str] = field(default_factory=dict)
    """How the last stop of each resource ended (format 6)."""
    is_class_fence: bool = False
    """The watchdog has reset it because of their release class (format 6)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ReportIsolation:
    """Probe on `node` what it may have started or stopped without quorum (format 4).

    `seconds` is 0 from a new daemon, which cannot know what its predecessor did.
    `started` has the operations that started what it believes to be running.
    """

    node: NodeName
    seconds: float = 0.0
    started: tuple[Operation, ...] = ()
    wall: float = 0.0
    copied_at: int = 0
    """The log index from which it worked alone; 0 before `MISSED_RESTART_FORMAT`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SetTiebreaker:
    """Replace the tie-breaker's round if it has the token `replaces` (format 4)."""

    round: TiebreakerRound | None = None
    replaces: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class ReportProxy:
    """Record what the proxy of a load balancer on `node` serves (format 2)."""

    balancer: ResourceName
    node: NodeName
    report: ProxyReport
    wall: float = 0.0
    cookie_key: str = ""
    """Becomes `BalancerState.cookie_key` unless that is set (format 3)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SetDrain:
    """Set or clear an operator's drain in a load balancer (format 2).

    `target` is a server (`n1:8080`, `192.0.2.21:8080`) or a followed resource. Without
    `pool`, it applies to every pool that has the target.
    """

    balancer: ResourceName
    target: str
    pool: str = ""
    is_drained: bool = True
    author: str = ""
    message: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class SetApiBalancer:
    """Create, replace or delete a load balancer of the Octavia API (format 2).

    It is refused unless the stored record still has `record.revision` (0: there is
    none) and the configuration still has `version`. `expansion` holds the load balancer
    with its resources and constraints; it is empty for a deletion.
    """

    record: ApiBalancer
    expansion: Configuration
    version: int
    summary: str = ""
    author: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class SetTiming:
    """Begin a change of the timing profile (format 2).

    `initial` is the cluster's profile if the log does not record one yet.
    """

    profile: Timing
    initial: Timing
    author: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class ConfirmTiming:
    """Record that a member is ready for the profile set at `changed_at` (format 2)."""

    raft_id: int
    changed_at: int
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Restore:
    """Restore a backup, if the configuration version is still `base` (format 2).

    `saved` and `fingerprint` are those of `state.backup.Backup`.
    """

    saved: Replicated
    fingerprint: str
    base: int
    author: str = ""
    wall: float = 0.0
    secrets: Mapping[str, str] = field(default_factory=dict)
    """The stamps of the backup's staged secrets, by name (format 3)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ConfirmRestore:
    """Record that the cluster of a restored backup is permanently off (format 2)."""

    author: str = ""
    message: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class SetFile:
    """Install a version of a managed file (format 2)."""

    name: str
    version: FileVersion


@dataclass(frozen=True, slots=True, kw_only=True)
class RollBackFile:
    """Make the previous version of a managed file the current one (format 2)."""

    name: str
    author: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class RemoveFile:
    """Remove a managed file (format 2)."""

    name: str
    author: str = ""
    wall: float = 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class SetSecret:
    """Use the value staged as `stamp`; without one, delete the secret (format 3)."""

    name: str
    stamp: str
    node: NodeName
    author: str = ""
    wall: float = 0.0
    repeats: str | None = None
    """The stamp that has the same value; "" for a secret without a revision."""


Command: TypeAlias = (
    Found
    | Finalize
    | Configure
    | SetHold
    | ClearHold
    | StartMove
    | EndMove
    | Restart
    | CleanUp
    | Intend
    | Record
    | Forget
    | SetAttributes
    | IssueToken
    | SetUser
    | RemoveUser
    | AddMember
    | SetAddress
    | SetVote
    | RemoveMember
    | Admit
    | Evict
    | Clear
    | Release
    | StartFencing
    | EndFencing
    | TakeOver
    | Destroy
    | Audit
    | Backoff
    | ReportProxy
    | SetDrain
    | SetApiBalancer
    | SetConstraint
    | SetRollouts
    | RevokeToken
    | AddUserToken
    | RedeemLoginCode
    | RevokeUserToken
    | ChangeSessions
    | SetFile
    | RollBackFile
    | RemoveFile
    | SetTiming
    | ConfirmTiming
    | Restore
    | ConfirmRestore
    | SetSecret
    | ExpireUsers
    | ReportThaw
    | ReportQuorumLoss
    | ReportRepair
    | ReportReplication
    | ReportResetAbility
    | ReportStops
    | ConfirmDeferrals
    | ReportReset
    | ReportIsolation
    | SetTiebreaker
)


def single_commands(command: Command) -> tuple[Command, ...]:
    """Return the parts of a `ChangeSessions`, or else the command itself."""
    return command.parts if isinstance(command, ChangeSessions) else (command,)


@dataclass(frozen=True, slots=True, kw_only=True)
class Proposal:
    """The payload of a log entry: a command and its request id.

    `request` is never reused, which makes a repeated proposal harmless.
    """

    request: str
    command: Command
    since: int = 0
    """The sender's applied index when it sent this, with the request unanswered.

    0 means unknown (format 0).
    """
