"""The state of one Raft node, its role transitions and its configuration.

The message handlers are in `follower`, `candidate` and `leader`. A replica only queues
outgoing messages; `machine` hands them to the application.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from enum import Enum

from clusterd.raft.entry import NOBODY, Entry, HardState
from clusterd.raft.log import Log
from clusterd.raft.message import Message, MessageKind
from clusterd.raft.tracker import InflightLimits, ProgressTracker


class Role(Enum):
    """The Raft role of a node."""

    FOLLOWER = "Follower"
    PRE_CANDIDATE = "PreCandidate"
    CANDIDATE = "Candidate"
    LEADER = "Leader"


class ProposalDroppedError(Exception):
    """The proposal was not appended: there is no leader, or it cannot accept it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RaftConfig:
    """The settings of one Raft node. Sizes are in bytes; None is unlimited.

    The election timeout is drawn from [election_ticks, 2 * election_ticks - 1]. With
    `check_quorum`, a leader steps down if no majority responds for `election_ticks`,
    and followers ignore vote requests while they hear from a leader.
    """

    id: int
    election_ticks: int
    heartbeat_ticks: int
    pre_vote: bool = True
    check_quorum: bool = True
    step_down_on_removal: bool = True
    validate_changes: bool = True
    acks_commit_updates: bool = True
    """Whether a follower responds to an append that only advances the commit index.

    The response matters only if an earlier one was lost, and then the next heartbeat
    triggers another append anyway.
    """
    async_storage_writes: bool = False
    """Send write and apply work as messages to storage threads; see `storage`."""
    max_entries_bytes: int | None = 1 << 20
    """Limit for the entries in one message; a single larger entry is still sent."""
    max_committed_bytes: int | None = 1 << 24
    """Limit for the committed entries in one Ready."""
    max_uncommitted_bytes: int | None = 1 << 26
    """Limit for the payload that a leader has accepted but not yet applied."""
    max_inflight: int = 256
    """Limit for the unacknowledged append messages per follower."""
    max_inflight_bytes: int = 0
    """Limit for the payload of those messages; 0 is unlimited."""

    def __post_init__(self) -> None:
        """Validate the settings."""
        if self.id <= NOBODY:
            raise ValueError(
                f"Raft node id {self.id} must be positive; 0 means no node"
            )
        if self.heartbeat_ticks < 1:
            raise ValueError(f"heartbeat_ticks {self.heartbeat_ticks} is below 1")
        if self.election_ticks <= self.heartbeat_ticks:
            raise ValueError(
                f"election_ticks {self.election_ticks} is not above heartbeat_ticks"
                f" {self.heartbeat_ticks}: followers would campaign between heartbeats"
            )
        if self.max_inflight < 1:
            raise ValueError(f"max_inflight {self.max_inflight} is below 1")


# These responses must not be sent before the preceding write is durable.
_AFTER_SAVE = frozenset(
    {MessageKind.APP_RESP, MessageKind.VOTE_RESP, MessageKind.PRE_VOTE_RESP}
)
# The caller sets the term of these: a pre-vote uses the next term.
_OWN_TERM = frozenset(
    {
        MessageKind.VOTE,
        MessageKind.VOTE_RESP,
        MessageKind.PRE_VOTE,
        MessageKind.PRE_VOTE_RESP,
    }
)


class Replica:
    """One node's Raft state: role, term, log and peers."""

    def __init__(
        self, config: RaftConfig, hard: HardState, log: Log, rng: Callable[[int], int]
    ) -> None:
        self.config = config
        self.id = config.id
        self.log = log
        self._rng = rng
        window = InflightLimits(
            count=config.max_inflight, size_bytes=config.max_inflight_bytes
        )
        self.peers = ProgressTracker(window, log.snapshot.conf_state, log.last_index)
        self.term = hard.term
        self.vote = hard.vote
        self.role = Role.FOLLOWER
        self.leader = NOBODY
        self.election_elapsed = 0
        self.heartbeat_elapsed = 0
        self.election_timeout = 0
        self.transfer_to = NOBODY
        """The target of a leadership transfer, during which proposals are dropped."""
        self.pending_change = 0
        """No configuration change is accepted until this index is applied."""
        self.uncommitted_bytes = 0
        self.wants_snapshot = False
        """A follower needs a newer snapshot than the current one."""
        self.messages: list[Message] = []
        self.messages_after_save: list[Message] = []
        self.become_follower(self.term, NOBODY)

    @property
    def is_promotable(self) -> bool:
        """Whether this node may campaign."""
        own = self.peers.get(self.id)
        return (
            own is not None
            and not own.is_learner
            and self.log.unstable_snapshot is None
        )

    def hard_state(self) -> HardState:
        """Return the state that must survive a crash."""
        return HardState(term=self.term, vote=self.vote, commit=self.log.committed)

    def become_follower(self, term: int, leader: int) -> None:
        """Follow `leader`, or wait for one, in `term`."""
        self._reset(term)
        self.leader = leader
        self.role = Role.FOLLOWER

    def become_pre_candidate(self) -> None:
        """Become a pre-candidate; term and vote do not change."""
        assert self.role is not Role.LEADER, "a leader does not campaign"
        self.peers.reset_votes()
        self.leader = NOBODY
        self.role = Role.PRE_CANDIDATE

    def become_candidate(self) -> None:
        """Start a new term and vote for this node."""
        assert self.role is not Role.LEADER, "a leader does not campaign"
        self._reset(self.term + 1)
        self.vote = self.id
        self.role = Role.CANDIDATE

    def become_leader(self) -> None:
        """Become leader and append a no-op entry (paper, section 8)."""
        assert self.role is Role.CANDIDATE, "only a candidate is elected"
        self._reset(self.term)
        self.leader = self.id
        self.role = Role.LEADER
        own = self.peers.get(self.id)
        assert own is not None, "only a member is elected"
        own.become_replicate()
        own.recent_active = True
        # Assume that the log holds an unapplied configuration change. That is safe,
        # avoids a scan, and delays the next change only briefly.
        self.pending_change = self.log.last_index
        assert self.append((Entry(),)), "an empty entry has no size"

    def _reset(self, term: int) -> None:
        if term != self.term:
            self.term = term
            self.vote = NOBODY
        self.leader = NOBODY
        self.election_elapsed = 0
        self.heartbeat_elapsed = 0
        ticks = self.config.election_ticks
        self.election_timeout = ticks + self._rng(ticks)
        self.transfer_to = NOBODY
        self.peers.reset(self.id, self.log.last_index)
        self.pending_change = 0
        self.uncommitted_bytes = 0

    def send(self, message: Message) -> None:
        """Queue a message, setting the current term unless its kind has its own."""
        term = message.term
        if message.kind in _OWN_TERM:
            assert term > 0, "a vote belongs to a term"
        elif message.kind is not MessageKind.PROP:  # It counts as local everywhere.
            term = self.term
        if term != message.term or not message.sender:  # Heartbeats save this copy.
            message = replace(message, term=term, sender=message.sender or self.id)
        if message.kind in _AFTER_SAVE:
            self.messages_after_save.append(message)
        else:
            assert message.to != self.id, "only responses are self-addressed"
            self.messages.append(message)

    def append(self, entries: tuple[Entry, ...]) -> bool:
        """Append entries on the leader; return False if the size limit is reached."""
        size = sum(len(entry.data) for entry in entries)
        limit = self.config.max_uncommitted_bytes
        total = self.uncommitted_bytes + size
        # Always accept the first proposal, however large, and empty entries.
        if limit is not None and self.uncommitted_bytes and size and total > limit:
            return False
        self.uncommitted_bytes = total
        first = self.log.last_index + 1
        self.log.append(
            [
                replace(entry, term=self.term, index=first + position)
                for position, entry in enumerate(entries)
            ]
        )
        # The leader's own copy counts only once it is durable.
        self.send(
            Message(kind=MessageKind.APP_RESP, to=self.id, index=self.log.last_index)
        )
        return True

    def release_uncommitted(self, entries: tuple[Entry, ...]) -> None:
        """Subtract applied entries from the uncommitted size."""
        size = sum(len(entry.data) for entry in entries)
        # Entries of former terms were never counted, hence the floor.
        self.uncommitted_bytes = max(0, self.uncommitted_bytes - size)

    def commit_by_quorum(self) -> bool:
        """Commit the quorum's index if it is of the current term (paper, 5.4.2)."""
        index = self.peers.committed()
        if index <= self.log.committed or not self.log.match_term(self.term, index):
            return False
        self.log.commit_to(index)
        return True
