"""Cluster members and their states, as stored in the replicated log."""

from dataclasses import dataclass
from enum import Enum

from clusterd.model.names import NodeName
from clusterd.model.resource import Release


class MemberState(Enum):
    """The state of a member.

    PENDING: joined but never admitted. ONLINE: its lease session is open. LOST:
    evicted, and its resources may still be active (Pacemaker's "unclean"). OFFLINE:
    known to run no exclusive resource.
    """

    PENDING = "pending"
    ONLINE = "online"
    LOST = "lost"
    OFFLINE = "offline"


class MemberKind(Enum):
    """How far a member is trusted; fixed by its join token."""

    FULL = "full"
    """A voter or non-voter, which holds the log, the CA key and all secrets."""
    WITNESS = "witness"
    REMOTE = "remote"


class Proof(Enum):
    """The evidence that a lost node no longer runs exclusive resources."""

    LEASE = "lease"
    """Its lease and the release bound have expired (see `safety.lease`)."""
    RELEASED = "released"
    """The node itself reported that it released them."""
    FENCED = "fenced"
    CONFIRMED = "confirmed"
    """An operator confirmed that it is off (`node confirm-off`)."""


DAEMON_STOPPED = "its daemon was stopped"
"""`Member.reason` of a node that announced its exit (`EXIT_NOTICE_FORMAT`)."""
LEFT_UNFINISHED = "its daemon ended before its resources had stopped"
"""`Member.reason` of a drained or exiting node that held more than a kill ends."""


class WatchdogCaveat(Enum):
    """Why a node that was started with `--watchdog` may not be reset."""

    VIRTUAL = "virtual"
    """It is a virtual machine, and its watchdog stops while it is paused."""
    UNUSABLE = "unusable"
    """The guard could not open the device."""


class ResetAbility(Enum):
    """Whether the guard of a node can reset its host, or why not."""

    READY = "ready"
    NO_OPTION = "no-option"
    OLD_GUARD = "old-guard"
    NO_CAPABILITY = "no-capability"


@dataclass(frozen=True, slots=True, kw_only=True)
class Member:
    """One node of the cluster.

    `address` is `host:port`, or a comma-separated list of links in order of preference.
    `raft_id` is never reused. `session` numbers the lease session; each admission opens
    a new one. `boot` changes whenever the runner restarts; see `machine_boot_id`.
    """

    name: NodeName
    raft_id: int
    address: str
    session: int = 0
    state: MemberState = MemberState.PENDING
    evicted_at: int = 0
    """The log index of the latest eviction; 0 if it was never evicted."""
    cleared: tuple[Release, ...] = ()
    """While LOST: the release classes that are known to be released."""
    boot: str = ""
    since_wall: float = 0.0
    reason: str = ""
    proof: Proof | None = None
    version: str = ""
    has_filter: bool = False
    """Its guard can use nftables to expire addresses precisely (`safety.timing`)."""
    watchdog: float = 0.0
    """Its watchdog timeout in seconds; 0 if it has no watchdog."""
    is_witness: bool = False
    """A witness votes and stores the log, but never runs resources or coordinates."""
    has_vote: bool = True
    """A non-voter stores the log and runs resources, but never coordinates."""
    is_remote: bool = False
    """A remote member runs resources, but has no vote, log or CA key (log format 2).

    Its `raft_id` only identifies it; it is never in the Raft configuration.
    """
    key_digest: str = ""
    """The SHA-256 of the public key that it joined with; empty before log format 2."""
    watchdog_caveat: WatchdogCaveat | None = None
    """Log format 3."""
    is_vote_suspended: bool = False
    """One of two nodes has no vote only until its daemon is back (log format 4)."""
    reported_reset: ResetAbility | None = None
    """Log format 5. None stands for NO_OPTION, which older planners cannot load."""
    overdue_session: int = 0
    """The session in which its guard may have given up on a stop. Unless this is 0,
    time does not release class `stop` (log format 5)."""

    @property
    def reset_ability(self) -> ResetAbility:
        """Whether its guard can reset the host, as the node last reported it."""
        return self.reported_reset or ResetAbility.NO_OPTION

    @property
    def kind(self) -> MemberKind:
        """Whether it is a full member, a witness or a remote member."""
        if self.is_remote:
            return MemberKind.REMOTE
        return MemberKind.WITNESS if self.is_witness else MemberKind.FULL


def machine_boot_id(boot: str) -> str:
    """Return the part of `boot` that changes only when the machine reboots."""
    return boot.partition(".")[0]
