"""Define the cluster state that Raft replicates: configuration, members and status.

`Replicated` is its immutable root.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace

from clusterd.model.api_balancer import ApiBalancer
from clusterd.model.balancer_state import BalancerState
from clusterd.model.cluster import ClusterState
from clusterd.model.configuration import Configuration
from clusterd.model.fencing import Fencing
from clusterd.model.history import HistoryEntry
from clusterd.model.identity_cache import IdentityCache
from clusterd.model.lineage import Takeovers
from clusterd.model.managed_file import ManagedFile
from clusterd.model.membership import Member, MemberKind, MemberState
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.pair import is_pair
from clusterd.model.restore import RestoreRecord
from clusterd.model.secrets import SecretRevision
from clusterd.model.status import Status
from clusterd.model.tiebreaker import TiebreakerRound
from clusterd.model.user import User, UserToken
from clusterd.safety.timing_change import ClusterTiming
from clusterd.state.reply import Answered


@dataclass(frozen=True, slots=True, kw_only=True)
class ConfigVersion:
    """One version of the configuration, with its author."""

    version: int
    text: str
    author: str
    message: str
    wall: float


@dataclass(frozen=True, slots=True, kw_only=True)
class JoinToken:
    """The SHA-256 of a join token, its expiry time and its use so far.

    The fields after `used_by` need log format 2; see `IssueToken`.
    """

    digest: str
    expires_wall: float
    used_by: str = ""
    """The full member or witness that joined with it."""
    kind: MemberKind = MemberKind.FULL
    uses: int = 1
    joined: int = 0
    """The number of remote members that joined with it."""
    labels: tuple[tuple[str, str], ...] = ()
    converts: str = ""
    author: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Replicated:
    """The replicated state after applying the log up to and including `index`."""

    index: int = 0
    cluster: str = ""
    coordinator: NodeName | None = None
    term: int = 0
    configuration: Configuration = Configuration()  # noqa: RUF009  # Frozen.
    versions: tuple[ConfigVersion, ...] = ()
    """The newest last; at most VERSIONS_KEPT."""
    members: tuple[Member, ...] = ()
    next_raft_id: int = 1
    status: Status = Status()  # noqa: RUF009  # Frozen.
    tokens: tuple[JoinToken, ...] = ()
    users: tuple[User, ...] = ()
    """The TLS API users, sorted by name."""
    history: tuple[HistoryEntry, ...] = ()
    """The newest last; at most HISTORY_KEPT."""
    fencings: tuple[Fencing, ...] = ()
    """The newest last; at most FENCINGS_KEPT completed ones."""
    format: int = 0
    """The log format version; see `state.formats`."""
    done: tuple[Answered, ...] = ()
    """Replies to recent requests, so that a retry is not applied twice."""
    named: tuple[Answered, ...] = ()
    """The same for user-supplied request ids, which may be retried minutes later."""
    destroyed_by: str = ""
    """Who destroyed the cluster (format 2). Once set, every command is refused."""
    balancers: Mapping[ResourceName, BalancerState] = field(default_factory=dict)
    """The state of each declared load balancer (format 2)."""
    timing: ClusterTiming | None = None
    """None while the profile is that of the members' identity files (format 2)."""
    user_tokens: tuple[UserToken, ...] = ()
    """The oldest first; expired ones are dropped when one is added (format 2)."""
    restored: RestoreRecord | None = None
    """The latest restore from a backup (format 2)."""
    api_balancers: tuple[ApiBalancer, ...] = ()
    """The load balancers of the Octavia API, oldest first (format 2)."""
    files: tuple[ManagedFile, ...] = ()
    """The managed agents and configuration files, sorted by name (format 2)."""
    excludes_format_2: bool = False
    """Set from format 3 on. Version 0.2.0 does not check `format`, but stops at this
    field instead of applying the log by its own rules."""
    is_upgraded: bool = False
    """The cluster is older than log format 3, and keeps the defaults that it had."""
    secrets: Mapping[str, SecretRevision] = field(default_factory=dict)
    """The revisions of the secrets, deleted ones included (format 3)."""
    unloaded_secrets: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """By `history_key`, the secrets that changed after the resource was started or
    reloaded (format 3)."""
    excludes_format_3: bool = False
    """Set from format 4 on, to stop version 0.3.0 as `excludes_format_2` does 0.2.0."""
    takeovers: Takeovers = ()
    """The latest times that a node replaced the log without a quorum (format 4)."""
    tiebreaker: TiebreakerRound | None = None
    """Only `SetTiebreaker` changes it, which `no_quorum.pair` relies on (format 4)."""
    excludes_format_4: bool = False
    """Set from format 5 on, to stop version 0.4.0."""
    resets_by_default: bool = False
    """The default of the property `self-reset`: the cluster began with format 5."""
    unique_id: str = ""
    """The cluster ID; a rename keeps it, and a restore makes a new one (format 5)."""
    excludes_format_5: bool = False
    """Set from format 6 on, to stop version 0.5.0."""
    excludes_format_6: bool = False
    """Set from format 7 on, to stop version 0.6.0."""

    @property
    def awaits_confirmation(self) -> bool:
        """Whether a backup was restored whose old cluster may still be running."""
        return self.restored is not None and not self.restored.is_confirmed

    @property
    def version(self) -> int:
        """The active configuration version; 0 before the first."""
        return self.versions[-1].version if self.versions else 0

    @property
    def hosts(self) -> tuple[Member, ...]:
        """The members that may run resources: all but witnesses."""
        return _hosts(self.members)

    @property
    def full_members(self) -> tuple[Member, ...]:
        """The members that store the log: all but remote members."""
        return _full_members(self.members)

    @property
    def remotes(self) -> tuple[Member, ...]:
        """The remote members."""
        return _remotes(self.members)

    @property
    def member_positions(self) -> Mapping[NodeName, int]:
        """The index in `members` by name. `with_member` keeps this object."""
        return _positions(self.members)

    @property
    def can_lose_one(self) -> bool:
        """Tell whether the cluster can continue after losing one more online node.

        A pair can: the one that fences its peer continues alone.
        """
        if any(each.is_vote_suspended for each in self.full_members):
            return False
        voters = voting(self.full_members)
        online = sum(each.state is MemberState.ONLINE for each in voters)
        is_small = len(self.full_members) < 2 or is_pair(self.full_members)
        return is_small or 2 * (online - 1) > len(voters)

    def member(self, name: NodeName) -> Member | None:
        """Return the member of that name, or None."""
        position = _positions(self.members).get(name)
        return None if position is None else self.members[position]

    def is_remote(self, name: NodeName) -> bool:
        """Tell whether there is a remote member of that name."""
        member = self.member(name)
        return member is not None and member.is_remote

    def with_member(self, member: Member) -> "Replicated":
        """Return the state with the member of the same name replaced."""
        positions = _positions(self.members)
        at = positions[member.name]
        members = (*self.members[:at], member, *self.members[at + 1 :])
        _positions.store(members, result=positions)
        return replace(self, members=members)

    def user(self, fingerprint: str) -> User | None:
        """Return the user whose certificate has this SHA-256, or None."""
        return next((u for u in self.users if u.fingerprint == fingerprint), None)

    def fencing_of(self, node: NodeName) -> Fencing | None:
        """Return the pending `off` or `reboot` fencing of `node`, or None."""
        return next(
            (
                e
                for e in self.fencings
                if e.target == node and e.is_pending and e.stops_resources
            ),
            None,
        )

    def view(self, *, has_quorum: bool, now_wall: float) -> ClusterState:
        """Return the planner's input."""
        return ClusterState(
            index=self.index,
            configuration=self.configuration,
            version=self.version,
            members=self.hosts,
            status=self.status,
            has_quorum=has_quorum,
            now_wall=now_wall,
            can_lose_one=self.can_lose_one,
            log_format=self.format,
        )


@IdentityCache
def _positions(members: tuple[Member, ...]) -> Mapping[NodeName, int]:
    return {each.name: position for position, each in enumerate(members)}


@IdentityCache
def _hosts(members: tuple[Member, ...]) -> tuple[Member, ...]:
    return tuple([each for each in members if not each.is_witness])


@IdentityCache
def _full_members(members: tuple[Member, ...]) -> tuple[Member, ...]:
    return tuple([each for each in members if not each.is_remote])


@IdentityCache
def _remotes(members: tuple[Member, ...]) -> tuple[Member, ...]:
    return tuple([each for each in members if each.is_remote])


def voting(members: Iterable[Member]) -> tuple[Member, ...]:
    """Return the voters. A member that has never been online does not vote yet."""
    return tuple(
        each
        for each in members
        if each.has_vote and each.state is not MemberState.PENDING
    )
