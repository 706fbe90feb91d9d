"""Drive one Raft node with ticks, messages and proposals, without doing I/O.

`RaftMachine` is the interface of the package, like etcd's `RawNode`.
"""

from collections.abc import Callable, Mapping
from dataclasses import replace
from enum import Enum

from clusterd.raft import candidate, follower, leader, storage
from clusterd.raft.conf_change import ConfChange
from clusterd.raft.entry import NOBODY, ConfState, Entry, EntryKind, Snapshot
from clusterd.raft.message import (
    APPEND_THREAD,
    APPLY_THREAD,
    LOCAL_KINDS,
    TRANSFER_CONTEXT,
    Message,
    MessageKind,
)
from clusterd.raft.outbox import Outbox
from clusterd.raft.progress import ProgressState
from clusterd.raft.ready import Ready
from clusterd.raft.replica import ProposalDroppedError, RaftConfig, Replica, Role
from clusterd.raft.restore import Restored, restore_replica
from clusterd.raft.snapshot import ConfHistory, make_snapshot
from clusterd.raft.status import Status, status_of

__all__ = ["RaftConfig", "RaftMachine", "Restored"]

Rule = Callable[[Replica, Message], None]

_CANDIDATE_RULES: Mapping[MessageKind, Rule] = {
    **candidate.RULES,
    **follower.LEADER_MESSAGE_RULES,
}
_RULES: Mapping[Role, Mapping[MessageKind, Rule]] = {
    Role.FOLLOWER: follower.RULES,
    Role.PRE_CANDIDATE: _CANDIDATE_RULES,
    Role.CANDIDATE: _CANDIDATE_RULES,
    Role.LEADER: leader.RULES,
}
_STORAGE_RULES: Mapping[MessageKind, Rule] = {
    MessageKind.STORAGE_APPEND_RESP: storage.on_saved,
    MessageKind.STORAGE_APPLY_RESP: storage.on_applied,
}
_VOTES = frozenset({MessageKind.VOTE, MessageKind.PRE_VOTE})
_RESPONSES = frozenset(
    {
        MessageKind.APP_RESP,
        MessageKind.VOTE_RESP,
        MessageKind.PRE_VOTE_RESP,
        MessageKind.HEARTBEAT_RESP,
    }
)
_THREADS = frozenset({APPEND_THREAD, APPLY_THREAD})


class DropReason(Enum):
    """Why `step` ignored a message; the caller need not react."""

    LOCAL_KIND = "a local message kind received from the network"
    UNKNOWN_PEER = "a response from a node that is not a member"
    PROPOSAL_DROPPED = "a proposal that this node can neither append nor forward"


class RaftMachine:
    """One Raft node, driven by ticks and messages.

    `rng(n)` returns an integer in [0, n). After each call check `has_ready`, process
    `ready()`, then call `advance`. Other calls may come in between; their results
    appear in the next Ready.
    """

    def __init__(
        self, config: RaftConfig, restored: Restored, rng: Callable[[int], int]
    ) -> None:
        """Start as a follower; raises CorruptLogError if the log is incomplete."""
        self._replica, self._history = restore_replica(config, restored, rng)
        self._outbox = Outbox.of(self._replica)

    def tick(self) -> None:
        """Advance the logical clock by one tick."""
        if self._replica.role is Role.LEADER:
            self._tick_leader()
        else:
            self._tick_election()

    def send_heartbeats(self) -> None:
        """As leader, send heartbeats now and restart their interval."""
        if self._replica.role is Role.LEADER:
            self._replica.heartbeat_elapsed = 0
            self._step_local(MessageKind.BEAT)

    def campaign_within(self, ticks: int) -> None:
        """Shorten the current election timeout, unless a leader is known.

        A message from a leader, or a vote for another node, restarts the full timeout.
        """
        replica = self._replica
        if replica.leader == NOBODY:
            elapsed = replica.election_timeout - ticks
            replica.election_elapsed = max(replica.election_elapsed, elapsed)

    def set_heartbeat_ticks(self, ticks: int) -> None:
        """Change the heartbeat interval of a running node."""
        self._replica.config = replace(self._replica.config, heartbeat_ticks=ticks)

    @property
    def has_missed_heartbeat(self) -> bool:
        """Whether this follower's leader has been silent for a heartbeat interval."""
        replica = self._replica
        is_following = replica.role is Role.FOLLOWER and replica.leader != NOBODY
        is_silent = replica.election_elapsed >= replica.config.heartbeat_ticks
        return is_following and is_silent

    @property
    def quiet_ticks(self) -> int:
        """The number of upcoming ticks that will have no effect."""
        replica, config = self._replica, self._replica.config
        if replica.role is Role.LEADER:
            beat = config.heartbeat_ticks - replica.heartbeat_elapsed
            left = min(beat, config.election_ticks - replica.election_elapsed)
        else:
            left = replica.election_timeout - replica.election_elapsed
        return max(0, left - 1)

    def _tick_election(self) -> None:
        replica = self._replica
        replica.election_elapsed += 1
        is_due = replica.election_elapsed >= replica.election_timeout
        if replica.is_promotable and is_due:
            replica.election_elapsed = 0
            self.campaign()

    def _tick_leader(self) -> None:
        replica, config = self._replica, self._replica.config
        replica.heartbeat_elapsed += 1
        replica.election_elapsed += 1
        if replica.election_elapsed >= config.election_ticks:
            replica.election_elapsed = 0
            if config.check_quorum:
                self._step_local(MessageKind.CHECK_QUORUM)
            # Abort a leadership transfer that has not completed in time.
            replica.transfer_to = NOBODY
        is_due = replica.heartbeat_elapsed >= config.heartbeat_ticks
        if replica.role is Role.LEADER and is_due:
            replica.heartbeat_elapsed = 0
            self._step_local(MessageKind.BEAT)

    def step(self, message: Message) -> DropReason | None:
        """Process a message; return None if it was handled or is from an old term.

        This also takes the `responses` of the storage threads that are addressed to
        this node.
        """
        if message.kind in LOCAL_KINDS and message.sender not in _THREADS:
            return DropReason.LOCAL_KIND
        is_member = self._replica.peers.get(message.sender) is not None
        if message.kind in _RESPONSES and not is_member:
            return DropReason.UNKNOWN_PEER
        try:
            self._step(message)
        except ProposalDroppedError:
            return DropReason.PROPOSAL_DROPPED
        return None

    def propose(self, *data: bytes) -> None:
        """Propose entries, forwarding them to the leader if necessary.

        Raises ProposalDroppedError. A proposal can also be lost without an error.
        """
        self._propose(*(Entry(data=each) for each in data))

    def propose_change(
        self, change: ConfChange, kind: EntryKind = EntryKind.CONF_CHANGE_V2
    ) -> None:
        """Propose a configuration change; one not allowed now becomes a no-op.

        CONF_CHANGE is for a single change with the AUTO transition. Raises
        ProposalDroppedError.
        """
        assert kind is not EntryKind.NORMAL, "not a configuration entry kind"
        is_simple = len(change.changes) == 1 and not change.enters_joint
        if kind is EntryKind.CONF_CHANGE and not is_simple:
            raise ValueError("CONF_CHANGE takes one change and no transition")
        self._propose(Entry(kind=kind, data=change.to_bytes()))

    def _propose(self, *entries: Entry) -> None:
        kind, own_id = MessageKind.PROP, self._replica.id
        self._step(Message(kind=kind, sender=own_id, entries=entries))

    def apply_change(self, entry: Entry) -> ConfState:
        """Apply a committed configuration change and return the new configuration.

        Call this once per change, in order, before `advance`. An invalid or malformed
        change raises the same error on every node and has no effect.
        """
        replica, change = self._replica, ConfChange.from_bytes(entry.data)
        replica.peers.change(change, replica.log.last_index)
        conf_state = replica.peers.conf_state
        self._history.add(entry.index, conf_state)
        if replica.role is Role.LEADER:
            leader.after_change(replica)
        return conf_state

    def campaign(self) -> None:
        """Start an election now."""
        candidate.start_election(self._replica)

    def transfer(self, to: int) -> None:
        """Request a leadership transfer to `to`; it may not happen."""
        self._step(Message(kind=MessageKind.TRANSFER_LEADER, sender=to))

    def report_unreachable(self, node: int) -> None:
        """Report that a message to `node` was not delivered."""
        self._step(Message(kind=MessageKind.UNREACHABLE, sender=node))

    def report_snapshot(self, node: int, *, ok: bool) -> None:
        """Report whether a snapshot was delivered to `node`."""
        kind = MessageKind.SNAP_STATUS
        self._step(Message(kind=kind, sender=node, reject=not ok))

    def forget_leader(self) -> None:
        """Make a follower forget its leader, so that it can vote at once."""
        self._step_local(MessageKind.FORGET_LEADER)

    def has_ready(self) -> bool:
        """Return whether there is a Ready to process."""
        return self._outbox.has_ready(self._replica)

    def ready(self) -> Ready:
        """Return the pending work; call `advance` before the next Ready.

        With `async_storage_writes`, the storage threads' responses replace `advance`.
        """
        assert self._outbox.pending is None, "ready before advance"
        ready = self._outbox.take(self._replica)
        if ready.snapshot is not None:
            snapshot = ready.snapshot
            self._history = ConfHistory(snapshot.index, snapshot.conf_state)
        return ready

    def advance(self, ready: Ready) -> None:
        """Acknowledge that everything in `ready` is saved, sent and applied."""
        assert ready is self._outbox.pending, "advance with the latest ready"
        for response in self._outbox.take_local_responses():
            self._step(response)

    def compact(self, index: int, data: bytes, keep_tail: int) -> Snapshot:
        """Create a snapshot of the state `data` at `index` and compact the log.

        The last `keep_tail` entries up to `index` are kept for slightly lagging
        followers. The caller saves the snapshot. Raises ValueError if `index` is not
        applied or is older than the last snapshot.
        """
        log = self._replica.log
        snapshot = make_snapshot(log, self._history, index, data)
        log.compact(snapshot, index - keep_tail)
        self._history.forget_before(index)
        return snapshot

    @property
    def leader(self) -> int:
        """The ID of the known leader; 0 for none."""
        return self._replica.leader

    @property
    def is_leader(self) -> bool:
        """Whether this node is the leader."""
        return self._replica.role is Role.LEADER

    @property
    def term(self) -> int:
        """The current term."""
        return self._replica.term

    @property
    def is_in_sync(self) -> bool:
        """Whether a leader is known and the log has an entry of its term."""
        replica = self._replica
        return replica.leader != NOBODY and replica.log.last_term == replica.term

    @property
    def conf_state(self) -> ConfState:
        """The current configuration; the same object until it changes."""
        return self._replica.peers.conf_state

    @property
    def awaiting_snapshot(self) -> list[int]:
        """The followers that have not yet acknowledged a snapshot from this leader."""
        peers = self._replica.peers
        return [
            node
            for node in (peers.members() if self.is_leader else ())
            if (progress := peers.get(node)) is not None
            and progress.state is ProgressState.SNAPSHOT
        ]

    def match_of(self, node: int) -> int:
        """Return the last index that a follower has acknowledged to this leader."""
        progress = self._replica.peers.get(node)
        return 0 if progress is None else progress.match

    def status(self) -> Status:
        """Return a copy of the node's state; too slow for hot paths."""
        return status_of(self._replica)

    def entries(self, first: int, last: int) -> tuple[Entry, ...]:
        """Return the entries in [first, last] that are not compacted."""
        log = self._replica.log
        first, end = max(first, log.first_index), min(last, log.last_index) + 1
        return tuple(log.between(first, end)) if first < end else ()

    def _step_local(self, kind: MessageKind) -> None:
        self._step(Message(kind=kind, sender=self._replica.id))

    def _step(self, message: Message) -> None:
        replica = self._replica
        if message.term > replica.term and not self._enter_term(message):
            return
        if message.kind in _STORAGE_RULES:
            _STORAGE_RULES[message.kind](replica, message)
        elif 0 < message.term < replica.term:
            _respond_to_stale_term(replica, message)
        elif message.kind in _VOTES:
            candidate.on_vote(replica, message)
        else:
            rule = _RULES[replica.role].get(message.kind)
            if rule is not None:
                rule(replica, message)

    def _enter_term(self, message: Message) -> bool:
        """Handle a message with a higher term; return False to ignore it."""
        replica = self._replica
        if message.kind in _VOTES and _in_leader_lease(replica, message):
            return False
        is_granted = message.kind is MessageKind.PRE_VOTE_RESP and not message.reject
        if message.kind is MessageKind.PRE_VOTE or is_granted:
            return True  # A pre-vote does not advance the term.
        is_leader = message.kind in follower.LEADER_MESSAGE_RULES
        replica.become_follower(message.term, message.sender if is_leader else NOBODY)
        return True


def _in_leader_lease(replica: Replica, message: Message) -> bool:
    """Return whether a recently heard leader blocks this vote (thesis, 4.2.3).

    A leadership transfer overrides the lease.
    """
    return (
        replica.config.check_quorum
        and replica.leader != NOBODY
        and replica.election_elapsed < replica.config.election_ticks
        and message.context != TRANSFER_CONTEXT
    )


def _respond_to_stale_term(replica: Replica, message: Message) -> None:
    """Send our term to a stale sender that might otherwise never learn it."""
    config = replica.config
    if message.kind in {MessageKind.APP, MessageKind.HEARTBEAT}:
        # Our term may have advanced during a partition. The leader lease makes others
        # ignore our vote requests, and pre-vote sends none, so only this response lets
        # the leader learn our term and bring us back.
        if config.check_quorum or config.pre_vote:
            replica.send(Message(kind=MessageKind.APP_RESP, to=message.sender))
    elif message.kind is MessageKind.PRE_VOTE:
        rejection = Message(
            kind=MessageKind.PRE_VOTE_RESP,
            to=message.sender,
            term=replica.term,
            reject=True,
        )
        replica.send(rejection)
