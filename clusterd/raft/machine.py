"""The door of the room: messages, ticks and wishes in, a Ready out."""

from collections.abc import Callable, Mapping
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
        MessageKind.READ_INDEX_RESP,
    }
)
_THREADS = frozenset({APPEND_THREAD, APPLY_THREAD})


class DropReason(Enum):
    """Why a message had no effect; nothing need be done about it."""

    LOCAL_KIND = "a node says this only to itself"
    UNKNOWN_PEER = "an answer from a node that is not a member"
    PROPOSAL_DROPPED = "a proposal for a leader, which this node is not now"


class RaftMachine:
    """One member of the group.

    Time comes as ticks, chance as dice (an int in [0, n)). After each call ask
    `has_ready`; then take `ready`, obey it, and `advance`. Between the two other
    calls may be made; what they cause is in the next Ready.
    """

    def __init__(
        self, config: RaftConfig, restored: Restored, rng: Callable[[int], int]
    ) -> None:
        """Start as a follower; raises LostLog if what was saved is not whole."""
        self._replica, self._history = restore_replica(config, restored, rng)
        self._outbox = Outbox.of(self._replica)

    def tick(self) -> None:
        """Let one tick of time pass."""
        if self._replica.role is Role.LEADER:
            self._tick_leader()
        else:
            self._tick_election()

    @property
    def quiet_ticks(self) -> int:
        """How many ticks can pass before one that leads to something."""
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
            # Whoever could not take over by now never will.
            replica.transfer_to = NOBODY
        is_due = replica.heartbeat_elapsed >= config.heartbeat_ticks
        if replica.role is Role.LEADER and is_due:
            replica.heartbeat_elapsed = 0
            self._step_local(MessageKind.BEAT)

    def step(self, message: Message) -> DropReason | None:
        """Take a message from another node; None if it was heeded or is outdated.

        Also the `responses` of our own storage threads, if they are addressed to us.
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
        """Propose records for the log, here or by way of the leader.

        Raises ProposalDropped; without it they may still get lost.
        """
        self._propose(*(Entry(data=each) for each in data))

    def propose_change(
        self, change: ConfChange, kind: EntryKind = EntryKind.CONF_CHANGE_V2
    ) -> None:
        """Propose a voter change; one that must not follow now becomes empty.

        CONF_CHANGE is for a single change with the AUTO transition. Raises
        ProposalDropped.
        """
        assert kind is not EntryKind.NORMAL, "a change is no ordinary record"
        is_simple = len(change.changes) == 1 and not change.enters_joint
        if kind is EntryKind.CONF_CHANGE and not is_simple:
            raise ValueError("CONF_CHANGE takes one change and no transition")
        self._propose(Entry(kind=kind, data=change.to_bytes()))

    def _propose(self, *entries: Entry) -> None:
        kind, own_id = MessageKind.PROP, self._replica.id
        self._step(Message(kind=kind, sender=own_id, entries=entries))

    def apply_change(self, entry: Entry) -> ConfState:
        """Apply a voter change from `committed_entries`; return the new electorate.

        To be called once for each, in order, before `advance`. Raises
        InvalidChange or MalformedChange on every node alike; then the electorate
        stays.
        """
        replica, change = self._replica, ConfChange.from_bytes(entry.data)
        replica.peers.change(change, replica.log.last_index)
        conf_state = replica.peers.conf_state
        self._history.add(entry.index, conf_state)
        if replica.role is Role.LEADER:
            leader.after_change(replica)
        return conf_state

    def campaign(self) -> None:
        """Try to become leader now."""
        candidate.start_election(self._replica)

    def transfer(self, to: int) -> None:
        """Hand leadership to `to`, here or by way of the leader, if that works out."""
        self._step(Message(kind=MessageKind.TRANSFER_LEADER, sender=to))

    def read_index(self, context: bytes) -> None:
        """Ask for the index a read must wait for; the answer is a ReadState.

        `context` names the read, uniquely in the group. There may be no answer;
        ask again.
        """
        if not context:
            raise ValueError("a read needs a name: its context is empty")
        kind, own_id = MessageKind.READ_INDEX, self._replica.id
        self._step(Message(kind=kind, sender=own_id, context=context))

    def report_unreachable(self, node: int) -> None:
        """Say that a message to `node` was not delivered."""
        self._step(Message(kind=MessageKind.UNREACHABLE, sender=node))

    def report_snapshot(self, node: int, *, ok: bool) -> None:
        """Say how the delivery of a snapshot to `node` ended."""
        kind = MessageKind.SNAP_STATUS
        self._step(Message(kind=kind, sender=node, reject=not ok))

    def forget_leader(self) -> None:
        """Forget who leads, if we follow: we know better than the lease."""
        self._step_local(MessageKind.FORGET_LEADER)

    def has_ready(self) -> bool:
        """Whether there is anything to do for the caller."""
        return self._outbox.has_ready(self._replica)

    def ready(self) -> Ready:
        """Return all there is to do; `advance` must follow before the next one.

        With `async_storage_writes` nothing follows but the answers of the threads.
        """
        assert self._outbox.pending is None, "ready before advance"
        ready = self._outbox.take(self._replica)
        if ready.snapshot is not None:
            snapshot = ready.snapshot
            self._history = ConfHistory(snapshot.index, snapshot.conf_state)
        return ready

    def advance(self, ready: Ready) -> None:
        """Take the word that everything in `ready` is saved, sent and applied."""
        assert ready is self._outbox.pending, "advance with the latest ready"
        for response in self._outbox.take_local_responses():
            self._step(response)

    def compact(self, index: int, data: bytes, keep_tail: int) -> Snapshot:
        """Make a snapshot of the state `data` after `index` and shorten the log.

        `index` was applied; `keep_tail` entries before it stay, so that those
        slightly behind need no snapshot. The caller saves it. Raises ValueError
        for an index that is not applied or is older than the last snapshot.
        """
        log = self._replica.log
        snapshot = make_snapshot(log, self._history, index, data)
        log.compact(snapshot, index - keep_tail)
        self._history.forget_before(index)
        return snapshot

    @property
    def leader(self) -> int:
        """Who leads as far as known; 0 for nobody."""
        return self._replica.leader

    @property
    def is_leader(self) -> bool:
        """Whether this node leads."""
        return self._replica.role is Role.LEADER

    @property
    def term(self) -> int:
        """The present term."""
        return self._replica.term

    @property
    def is_in_sync(self) -> bool:
        """Whether somebody leads, and this log has an entry of that very term."""
        replica = self._replica
        return replica.leader != NOBODY and replica.log.last_term == replica.term

    @property
    def conf_state(self) -> ConfState:
        """Who votes and who listens; the same object until that changes."""
        return self._replica.peers.conf_state

    @property
    def awaiting_snapshot(self) -> list[int]:
        """Who was sent a snapshot by this leader and has not yet confirmed it."""
        peers = self._replica.peers
        return [
            node
            for node in (peers.members() if self.is_leader else ())
            if (progress := peers.get(node)) is not None
            and progress.state is ProgressState.SNAPSHOT
        ]

    def status(self) -> Status:
        """Return how things stand: a copy of everything, for people and rare looks."""
        return status_of(self._replica)

    def entries(self, first: int, last: int) -> tuple[Entry, ...]:
        """Return what is left of the log in [first, last], for checks and people."""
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
        """Go to the message's higher term, if it calls for it; False: ignore it."""
        replica = self._replica
        if message.kind in _VOTES and _in_leader_lease(replica, message):
            return False
        is_granted = message.kind is MessageKind.PRE_VOTE_RESP and not message.reject
        if message.kind is MessageKind.PRE_VOTE or is_granted:
            return True  # About a term that nobody has entered yet.
        is_leader = message.kind in follower.LEADER_MESSAGE_RULES
        replica.become_follower(message.term, message.sender if is_leader else NOBODY)
        return True


def _in_leader_lease(replica: Replica, message: Message) -> bool:
    """Whether a leader was heard so recently that nobody else may rise (thesis, 4.2.3).

    The leader itself may ask for an election.
    """
    return (
        replica.config.check_quorum
        and replica.leader != NOBODY
        and replica.election_elapsed < replica.config.election_ticks
        and message.context != TRANSFER_CONTEXT
    )


def _respond_to_stale_term(replica: Replica, message: Message) -> None:
    """Tell those of a former term about ours where silence could last for ever."""
    config = replica.config
    if message.kind in {MessageKind.APP, MessageKind.HEARTBEAT}:
        # We may have raised our term alone. With leases our votes are ignored
        # and with pre-vote none are asked for, so this answer is the only way
        # for the leader to learn of our term and bring us back.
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
