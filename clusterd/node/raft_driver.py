"""Connect the Raft algorithm to this node's disk, network, timer and state machine.

The driver persists the log, sends messages, applies entries and schedules Raft ticks.

Votes and acknowledgements are sent only after the write they depend on is durable.
Committed entries are applied only after they are durable on this node too. Snapshots
are encoded and decoded in steps, between which the node handles its other inputs.
"""

import math
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, replace

from clusterd.membership.heartbeat import Saved
from clusterd.membership.peak import Peak
from clusterd.model.format_changes import LINEAGE_FORMAT
from clusterd.model.lineage import missed_override, with_takeover
from clusterd.model.membership import Member
from clusterd.node.address_book import AddressBook
from clusterd.node.effects import Effect, Persist, SendRaft
from clusterd.node.settings import NodeSettings
from clusterd.node.state_machine import Applied, Conversion, StateMachine
from clusterd.raft.conf_change import (
    Change,
    ChangeKind,
    ConfChange,
    MalformedConfChangeError,
    Transition,
)
from clusterd.raft.entry import ConfState, Entry, EntryKind, HardState, Snapshot
from clusterd.raft.machine import RaftMachine, Restored
from clusterd.raft.message import APPEND_THREAD, APPLY_THREAD, Message
from clusterd.raft.ready import Ready
from clusterd.raft.reconfiguration import InvalidConfChangeError
from clusterd.raft.replica import ProposalDroppedError, Role
from clusterd.safety.lease import Voters
from clusterd.safety.timing import Timing
from clusterd.state.replicated import Replicated

SLOW_WRITE_FRACTION = 0.5
"""A write is slow after this fraction of the loss timeout."""
SLOW_WRITE_REPORT_INTERVAL = 10.0
"""Loss timeouts between reports of different slow writes.

This limits leadership transfers when all disks are slow.
"""
WRITE_TIME_LIFETIME = 60.0
"""Seconds for which a completed write tells how slow the disk is."""


class WriteTimer:
    """Detects slow log writes: a leader with a slow disk delays the whole cluster.

    Times are in seconds; `loss` is the loss timeout of `safety.timing`.
    """

    def __init__(self, loss: float) -> None:
        self.loss = loss
        self._running: deque[tuple[int, float]] = deque()  # ID, start
        self._durations = deque((0.0, 0.0), maxlen=2)
        self._ended_at = float("-inf")
        self.longest = Peak()
        self._newest = 0
        self._reported_id = 0
        self._reported_at = float("-inf")

    def begin(self, correlation_id: int, now: float) -> None:
        """Record the start of a write, unless it is already known."""
        if correlation_id > self._newest:
            self._newest = correlation_id
            self._running.append((correlation_id, now))

    def end(self, correlation_id: int, now: float) -> None:
        """Record that this write and all earlier ones have completed."""
        if self._running and self._running[0][0] <= correlation_id:
            self._durations.append(self._pending_for(now))
            self.longest.add(self._durations[-1], now)
            self._ended_at = now
        while self._running and self._running[0][0] <= correlation_id:
            self._running.popleft()

    def write_time(self, now: float) -> float:
        """Return how long a write takes at present; a single past stall is ignored."""
        is_recent = now - self._ended_at < WRITE_TIME_LIFETIME
        return max(self._pending_for(now), min(self._durations) if is_recent else 0.0)

    def _pending_for(self, now: float) -> float:
        """Return for how long the disk has worked on the oldest pending write."""
        return now - max(self._running[0][1], self._ended_at) if self._running else 0.0

    def is_stuck(self, now: float) -> bool:
        """Return whether the oldest pending write is slow."""
        return bool(self._running) and (
            now - self._running[0][1] > SLOW_WRITE_FRACTION * self.loss
        )

    def poll_slow_write(self, now: float) -> float | None:
        """Return the age of the oldest write if it should be reported now.

        A write that hangs is reported again after each loss timeout.
        """
        if not self.is_stuck(now):
            return None
        correlation_id, began = self._running[0]
        pause = self.loss * (
            1.0 if correlation_id == self._reported_id else SLOW_WRITE_REPORT_INTERVAL
        )
        if now < self._reported_at + pause:
            return None
        self._reported_id, self._reported_at = correlation_id, now
        return now - began


@dataclass(slots=True, kw_only=True)
class PendingWrite:
    """A log write in progress, and the responses to send once it is durable."""

    correlation_id: int
    hard_state: HardState | None
    entries: tuple[Entry, ...]
    snapshot: Snapshot | None
    responses: tuple[Message, ...]
    decoding: Conversion[Replicated] | None = None
    """The state in `snapshot`. The write is complete only when that is decoded."""

    def advance(self, saved: Saved) -> Saved:
        """Return the durable log position after this write, starting from `saved`."""
        last = self.entries[-1] if self.entries else self.snapshot
        if self.hard_state is not None:
            term, vote = self.hard_state.term, self.hard_state.vote
            saved = replace(saved, term=term, vote=vote)
        if last is not None:
            saved = replace(saved, last_term=last.term, last_index=last.index)
        return saved


def saved_position(raft_id: int, restored: Restored) -> Saved:
    """Return the durable log position of a disk that holds `restored`."""
    last = restored.entries[-1] if restored.entries else restored.snapshot
    return Saved(
        raft_id=raft_id,
        term=restored.hard_state.term,
        vote=restored.hard_state.vote,
        last_term=last.term if last is not None else 0,
        last_index=last.index if last is not None else 0,
    )


SNAPSHOT_TIMEOUT = 1.0
"""Minimum seconds to wait for a snapshot's acknowledgement before resending."""
SNAPSHOT_BYTES_PER_SECOND = 1_000_000
"""The slowest expected transfer and decoding, which extend that timeout."""
SNAPSHOT_STEP_INTERVAL = 0.01
"""Seconds from one step of encoding or decoding a snapshot to the next."""
IDLE_AFTER = 5.0
"""Seconds without an applied entry after which the log may be compacted early."""
IDLE_SNAPSHOT_DIVISOR = 10
"""That needs only `snapshot_every` divided by this many entries."""
MAX_PROMOTION_LAG = 100
"""A learner within this many entries of the commit index becomes a voter."""
TERM_GAP = 1000
"""Terms to skip: the lost members may have held elections without this node."""

RaftFactory = Callable[[Restored], RaftMachine]


@dataclass(frozen=True, slots=True, kw_only=True)
class RaftOutput:
    """The effects to perform and the commands applied after one Raft step.

    `has_restored`: the state was replaced by a snapshot before those commands.
    """

    effects: list[Effect]
    applied: list[Applied]
    has_restored: bool = False


class RaftDriver:
    """Connects a `RaftMachine` to the disk and to the replicated state machine.

    Several writes may be in progress. They complete in order, and Raft keeps running
    meanwhile.
    """

    def __init__(
        self,
        settings: NodeSettings,
        create_raft: RaftFactory,
        restored: Restored,
        state_machine: StateMachine,
        address_book: AddressBook,
    ) -> None:
        self._address_book = address_book
        self._settings = settings
        self._create_raft = create_raft
        self._raft = create_raft(restored)
        self._heartbeat_ticks = heartbeat_ticks(settings.timing)
        self._loss = settings.timing.loss
        self._state_machine = state_machine
        self._last_write_id = 0
        self._overridden: Replicated | None = None
        """The result of this log, while a snapshot that overrides it is unsaved."""
        self._pending_writes: deque[PendingWrite] = deque()
        self._unsaved_commit: HardState | None = None
        """A hard state with a new commit index that is not yet written."""
        self._snapshot_at = state_machine.state.index
        self._snapshot_bytes = len(restored.snapshot.data) if restored.snapshot else 0
        self._encoding: Conversion[bytes] | None = None
        """The state at `_snapshot_at`, until the log is compacted to it."""
        self._idle_index, self._idle_since = -1, 0.0
        self._durable_write_id = 0
        self._has_stepped = False
        self._snapshots: dict[int, float] = {}
        self._voters: tuple[ConfState, Voters] | None = None
        self.has_been_in_sync = False
        self.has_taken_over = False
        """Whether this daemon has called `force_single_voter`."""
        self.may_lead = True
        """If false, Raft's timers stand still, so this node begins no election."""
        self._preview: tuple[Replicated, tuple[int, int], Replicated] | None = None
        self.saved = saved_position(settings.raft_id, restored)
        """The term, vote and last entry known to be durable on this node."""
        self._is_new = not self.member_ids  # A joining node; the leader fills its log.
        # A single-node cluster has no peer to check with.
        self.is_log_verified = self.member_ids == {settings.raft_id}
        """Whether the log is known not to be rolled back (`rollback_check`)."""
        self.awaits_first_election = not self._is_new
        """Whether `schedule_first_election` is still to be called."""

    @property
    def has_peers(self) -> bool:
        """Whether the Raft configuration includes any other node."""
        return not self.member_ids <= {self._settings.raft_id}

    @property
    def has_ready(self) -> bool:
        """Whether `drain` has work to do."""
        return self._has_stepped or self._raft.has_ready()

    @property
    def conversion(self) -> Conversion[bytes] | Conversion[Replicated] | None:
        """The snapshot that is being encoded or decoded, if any."""
        for write in self._pending_writes:
            if write.decoding is not None and write.decoding.result is None:
                return write.decoding
        return self._encoding

    def step_conversion(self) -> None:
        """Run one step of `conversion`; `drain` uses the result."""
        if (conversion := self.conversion) is not None:
            conversion.step()
            self._has_stepped = conversion.result is not None

    @property
    def leader(self) -> int:
        """The Raft ID of the known leader; 0 for none."""
        return self._raft.leader

    @property
    def is_leader(self) -> bool:
        """Whether this node is the leader."""
        return self._raft.is_leader

    @property
    def term(self) -> int:
        """The current term."""
        return self._raft.term

    @property
    def voters(self) -> Voters:
        """The current voter set, or both sets of a joint configuration."""
        conf = self._raft.conf_state
        if self._voters is None or self._voters[0] is not conf:
            halves = (frozenset(conf.voters), frozenset(conf.voters_outgoing))
            self._voters = (conf, tuple(half for half in halves if half))
        return self._voters[1]

    @property
    def has_former_voters(self) -> bool:
        """Whether Raft still counts a vote that the member list no longer has."""
        members = self._state_machine.state.full_members
        wanted = {each.raft_id for each in members if each.has_vote}
        return not all(half <= wanted for half in self.voters)

    @property
    def is_in_every_majority(self) -> bool:
        """Whether nothing is committed without this node, by any change in its log."""
        own, voters = self._settings.raft_id, self.voters
        if not voters or any(len(half) > 2 or own not in half for half in voters):
            return False
        possible = set().union(*voters)
        for entry in self._state_machine.voter_changes.values():
            try:
                changes = ConfChange.from_bytes(entry.data).changes
            except MalformedConfChangeError:
                return False
            for change in changes:
                if change.kind is ChangeKind.ADD_NODE:
                    possible.add(change.node)
                elif change.node == own:
                    return False
        return len(possible) <= 2

    @property
    def member_ids(self) -> frozenset[int]:
        """The Raft IDs of all voters (incoming and outgoing) and learners."""
        conf = self._raft.conf_state
        return frozenset({*conf.voters, *conf.voters_outgoing, *conf.learners})

    @property
    def saved_to(self) -> float:
        """The last index known to be durable; infinite if no entry is pending."""
        unsaved = [
            write.entries[0].index for write in self._pending_writes if write.entries
        ]
        return min(unsaved) - 1 if unsaved else float("inf")

    @property
    def last_write_id(self) -> int:
        """The correlation ID of the latest write that needs an acknowledgement."""
        return self._last_write_id

    @property
    def snapshot_time(self) -> float:
        """The seconds that the transfer and decoding of the snapshot may take."""
        return self._snapshot_bytes / SNAPSHOT_BYTES_PER_SECOND

    def match_of(self, follower: int) -> int:
        """Return the last index that a follower has acknowledged to this leader."""
        return self._raft.match_of(follower)

    def transfer_leadership(
        self, beyond: float = -1.0, among: Iterable[Member] | None = None
    ) -> bool:
        """Start a transfer to the best host; return whether one was found.

        The transferee must have replicated past index `beyond`. Witnesses are skipped
        because they would transfer leadership straight back.
        """
        members = self._state_machine.state.full_members if among is None else among
        hosts = {each.raft_id for each in members if not each.is_witness}
        transferee = self._raft.status().best_transferee(hosts, beyond)
        if transferee is not None:
            self._raft.transfer(transferee)
        return transferee is not None

    def set_timing(self, as_leader: Timing, loss: float) -> None:
        """Set the profile of the Raft heartbeats, and the loss timeout in force."""
        self._heartbeat_ticks, self._loss = heartbeat_ticks(as_leader), loss
        self._raft.set_heartbeat_ticks(self._heartbeat_ticks)

    def campaign(self) -> None:
        """Begin an election now, unless this node is a candidate already."""
        is_ready = self.is_log_verified and self.may_lead
        if is_ready and self._raft.status().role is not Role.CANDIDATE:
            self._raft.campaign()

    def schedule_first_election(self) -> None:
        """Campaign soon after the start; pre-vote protects a leader with a majority.

        The voters take turns, so that their votes do not split. A sole voter keeps the
        full timeout, in which it may hear that its log is outdated.
        """
        self.awaits_first_election = False
        own, voters = self._settings.raft_id, sorted(self._raft.conf_state.voters)
        if own in voters and len(voters) > 1:
            self._raft.campaign_within(1 + TICKS_PER_TURN * voters.index(own))

    def forget_silent_leader(self) -> None:
        """Allow an election before its timeout, if the leader's heartbeat is late."""
        if self._raft.has_missed_heartbeat:
            self._raft.forget_leader()

    def request_leadership(self) -> None:
        """Ask the leader to transfer leadership to this node; it may not happen."""
        self._raft.transfer(self._settings.raft_id)

    @property
    def quiet_ticks(self) -> int:
        """The number of upcoming ticks that will have no effect."""
        return self._raft.quiet_ticks

    def tick(self) -> None:
        """Advance Raft by one tick, once the log is verified."""
        if not self.is_log_verified or not self.may_lead:
            return
        self._raft.tick()
        self.has_been_in_sync = self.has_been_in_sync or self._raft.is_in_sync

    def send_heartbeats(self) -> None:
        """As leader, send Raft heartbeats now instead of at a later tick."""
        self._raft.send_heartbeats()

    def step(self, message: Message) -> None:
        """Process a peer's message. An unverified node never takes part in elections.

        It ignores all messages, unless it has just joined and needs the leader's log.
        """
        if self.is_log_verified or (self._is_new and not message.kind.is_for_election):
            if message.snapshot is not None and self._overridden is None:
                self._overridden = self._overridden_state(message)
            self._raft.step(message)

    def _overridden_state(self, message: Message) -> Replicated | None:
        """Return the result of this log, if the sender's log has overridden it."""
        own = self._state_machine.state.takeovers
        if missed_override(self._settings.raft_id, own, message.takeovers) is None:
            return None
        return None if self.is_writing_snapshot else self.preview_log()

    def propose(self, *data: bytes) -> None:
        """Propose entries, via the leader if necessary; they may be dropped."""
        with suppress(ProposalDroppedError):
            self._raft.propose(*data)

    @property
    def is_writing_snapshot(self) -> bool:
        """Whether a leader's snapshot is about to replace the state."""
        return any(each.snapshot for each in self._pending_writes)

    @property
    def is_changing_voters(self) -> bool:
        """Whether the log ends in an unfinished change of the Raft configuration."""
        return bool(self._state_machine.voter_changes) or len(self.voters) > 1

    def preview_log(self) -> Replicated:
        """Return the state after applying the whole local log, committed or not.

        Other nodes may have committed more, and some of these entries may never have
        been committed.
        """
        state, last = self._state_machine.state, self._raft.status().last_index
        entries = self._raft.entries(state.index + 1, last)
        end, known = (last, entries[-1].term if entries else 0), self._preview
        if known is not None and known[0] is state and known[1] == end:
            return known[2]
        plain = (
            e if e.kind is EntryKind.NORMAL else replace(e, data=b"") for e in entries
        )
        self._preview = (state, end, self._state_machine.preview(tuple(plain)))
        return self._preview[2]

    def force_single_voter(
        self, state: Replicated, *, overrides: int = 0, covers: Saved | None = None
    ) -> RaftOutput:
        """Become the only voter and replace the whole log with `state`.

        Only `node.no_quorum` may call this. Later writes are ordered after this one, so
        nothing waits for it, and `saved` does not advance until one of them completes.

        `overrides`: the Raft ID of a member whose log may have more. `covers`: the end
        of that log, if it is known.
        """
        index = state.index
        term = max(self._raft.term, covers.term if covers else 0) + TERM_GAP
        if overrides and covers is None:
            term += TERM_GAP  # Remote members may know a takeover of the other log.
        if state.format >= LINEAGE_FORMAT:
            takeovers = with_takeover(
                state.takeovers,
                self._settings.raft_id,
                term,
                overrides,
                covers.last_term if covers else 0,
            )
            state = replace(state, takeovers=takeovers)
        hard_state = HardState(term=term, vote=0, commit=index)
        alone = ConfState(voters=(self._settings.raft_id,))
        data = self._state_machine.replace(state)
        snapshot = Snapshot(index=index, term=term, conf_state=alone, data=data)
        self._raft = self._create_raft(
            Restored(hard_state=hard_state, snapshot=snapshot)
        )
        self._raft.set_heartbeat_ticks(self._heartbeat_ticks)
        self.is_log_verified = self.has_taken_over = True
        self._raft.campaign()  # No other node can win.
        self._pending_writes.clear()
        self._unsaved_commit = None
        self._snapshots.clear()
        self._snapshot_at, self._snapshot_bytes, self._encoding = index, len(data), None
        persist = Persist(correlation_id=0, hard_state=hard_state, snapshot=snapshot)
        return RaftOutput(effects=[persist], applied=[], has_restored=True)

    def persisted(self, correlation_id: int) -> RaftOutput:
        """Complete all writes up to this one and send the responses they held back."""
        self._durable_write_id = max(self._durable_write_id, correlation_id)
        return self.drain()

    def _complete_writes(self, effects: list[Effect]) -> bool:
        """Complete the durable writes; return whether one restored a snapshot."""
        has_restored = False
        writes = self._pending_writes
        while writes and writes[0].correlation_id <= self._durable_write_id:
            if (decoding := writes[0].decoding) is not None:
                if decoding.result is None:
                    break
                self._state_machine.restore(decoding.result)
                has_restored = True
            write = writes.popleft()
            self.saved = write.advance(self.saved)
            effects.extend(self._deliver(write.responses))
        return has_restored

    def drain(self) -> RaftOutput:
        """Process all pending Raft work; responses to writes are held back."""
        effects: list[Effect] = []
        applied: list[Applied] = []
        self._has_stepped = False
        has_restored = self._complete_writes(effects)
        while self._raft.has_ready():
            ready = self._raft.ready()
            has_changed = False
            for message in ready.messages:
                if message.to == APPEND_THREAD:
                    effects.extend(self._save(ready, message.responses))
                elif message.to == APPLY_THREAD:
                    has_changed = self._apply(message.entries, applied)
                    self._deliver(message.responses)
                else:
                    effects.extend(self._deliver((message,)))
            # A new member accepts only a snapshot that lists it.
            if has_changed or self._is_snapshot_due(ready):
                self._start_snapshot()
                effects.extend(self._compact())
        effects.extend(self._compact())
        return RaftOutput(effects=effects, applied=applied, has_restored=has_restored)

    def _save(self, ready: Ready, responses: tuple[Message, ...]) -> list[Effect]:
        """Queue a write; `responses` are sent once all writes so far are durable."""
        decoding = None
        if (snapshot := ready.snapshot) is not None:
            self._state_machine.truncate_after(snapshot.index)
            decoding = self._state_machine.decode_snapshot(snapshot.data)
            self._snapshot_at, self._snapshot_bytes = snapshot.index, len(snapshot.data)
            self._encoding = None  # This node's own snapshot would be older.
        self._state_machine.append(ready.entries)
        hard_state = ready.hard_state or self._unsaved_commit
        if not ready.must_sync and ready.snapshot is None:
            # Only the commit index changed. The leader would resend it after a restart,
            # so it can wait for the next write or tick.
            self._unsaved_commit = hard_state
            if not self._pending_writes:
                return self._deliver(responses)
            self._pending_writes[-1].responses += responses
            return []
        self._unsaved_commit = None
        self._last_write_id += 1
        write = PendingWrite(
            correlation_id=self._last_write_id,
            hard_state=hard_state,
            entries=ready.entries,
            snapshot=ready.snapshot,
            responses=responses,
            decoding=decoding,
        )
        self._pending_writes.append(write)
        persist = Persist(
            correlation_id=self._last_write_id,
            hard_state=hard_state,
            entries=ready.entries,
            snapshot=ready.snapshot,
        )
        if ready.snapshot is not None:
            persist = replace(persist, discarded=self._overridden)
            self._overridden = None
        return [persist]

    def save_commit(self) -> list[Effect]:
        """Write the commit index if no other write has included it."""
        hard_state, self._unsaved_commit = self._unsaved_commit, None
        return (
            []
            if hard_state is None
            else [Persist(correlation_id=0, hard_state=hard_state)]
        )

    def _apply(self, entries: tuple[Entry, ...], applied: list[Applied]) -> bool:
        """Apply committed entries; return whether the configuration changed."""
        has_changed = False
        for entry in entries:
            if entry.kind is not EntryKind.NORMAL:
                has_changed = self._apply_change(entry) or has_changed
            done = self._state_machine.apply(entry)
            if done is not None:
                applied.append(done)
        return has_changed

    def _apply_change(self, entry: Entry) -> bool:
        """Apply a committed configuration change; return whether it took effect.

        An invalid change is ignored, identically on every node.
        """
        try:
            self._raft.apply_change(entry)
        except (InvalidConfChangeError, MalformedConfChangeError):
            return False
        return True

    def _deliver(self, messages: tuple[Message, ...]) -> list[Effect]:
        """Step local messages; send the others if the recipient's name is known."""
        effects: list[Effect] = []
        takeovers = self._state_machine.state.takeovers
        for message in messages:
            if message.to == self._settings.raft_id:
                self._raft.step(message)
            elif (name := self._address_book.name(message.to)) is not None:
                is_same = message.takeovers == takeovers
                sent = message if is_same else replace(message, takeovers=takeovers)
                effects.append(SendRaft(to=name, message=sent))
        return effects

    def _is_snapshot_due(self, ready: Ready) -> bool:
        grown = self._state_machine.state.index - self._snapshot_at
        is_wanted = ready.wants_snapshot or grown >= self._settings.snapshot_every
        return is_wanted and self._encoding is None

    def compact_if_idle(self, now: float) -> list[Effect]:
        """Take a snapshot after a burst of changes, so that a restart replays little.

        With many remote members, replaying `snapshot_every` entries takes seconds of
        the time in which a restarted voter must renew their leases.
        """
        index = self._state_machine.state.index
        if index != self._idle_index:
            self._idle_index, self._idle_since = index, now
        enough = self._settings.snapshot_every / IDLE_SNAPSHOT_DIVISOR
        is_idle = now - self._idle_since >= IDLE_AFTER and self._encoding is None
        if not is_idle or index - self._snapshot_at < enough:
            return []
        self._start_snapshot()
        return self._compact()

    def _start_snapshot(self) -> None:
        index = self._state_machine.state.index
        if index > self._snapshot_at:
            self._snapshot_at = index
            self._encoding = self._state_machine.encode_snapshot()

    def _compact(self) -> list[Effect]:
        """Compact the log if the snapshot for that has been encoded."""
        if self._encoding is None or (data := self._encoding.result) is None:
            return []
        self._encoding, self._snapshot_bytes = None, len(data)
        index, tail = self._snapshot_at, self._settings.tail_kept
        snapshot = self._raft.compact(index, data, tail)
        # Nothing waits for ID 0: losing this snapshot only costs a longer replay.
        compact_to = max(0, index - tail)
        return [Persist(correlation_id=0, snapshot=snapshot, compact_to=compact_to)]

    def retry_snapshots(self, now: float) -> None:
        """Report unacknowledged snapshots as failed so that Raft resends them.

        The transport does not report lost messages, so a follower could otherwise wait
        forever.
        """
        waiting = self._raft.awaiting_snapshot
        timeout = max(SNAPSHOT_TIMEOUT, 2 * self._loss) + self.snapshot_time
        for peer in waiting:
            since = self._snapshots.setdefault(peer, now)
            if now - since > timeout:
                self._snapshots[peer] = now
                self._raft.report_snapshot(peer, ok=False)
        for peer in self._snapshots.keys() - set(waiting):
            del self._snapshots[peer]

    def reconcile_voters(self) -> None:
        """On the leader, move the Raft configuration one step toward the member list.

        A new member is a learner until it has caught up, so that it cannot delay
        commits. A member without a vote stays a learner.
        """
        if not self._raft.is_leader or self._raft.conf_state.voters_outgoing:
            return
        own, wanted = self._settings.raft_id, tuple(self._needed_changes())
        change = next((each for each in wanted if each.node != own), None)
        if change is None:
            if wanted:  # Let another leader remove or demote this node.
                self.transfer_leadership()
            return
        try:
            # Always use joint consensus: a node that sees its end has all entries
            # committed by the old voters. Two-node takeover relies on this.
            joint = ConfChange(changes=(change,), transition=Transition.JOINT_IMPLICIT)
            self._raft.propose_change(joint)
        except ProposalDroppedError:
            return  # Another one is pending; the next tick tries again.

    def _needed_changes(self) -> Iterator[Change]:
        conf = self._raft.conf_state
        members = self._state_machine.state.full_members
        votes = {each.raft_id: each.has_vote for each in members}
        voters, learners = set(conf.voters), set(conf.learners)
        for each in sorted(votes.keys() - learners):
            if each not in voters or not votes[each]:
                yield Change(kind=ChangeKind.ADD_LEARNER, node=each)
        gone = (voters | learners) - votes.keys()
        if not learners and not gone:
            return
        status = self._raft.status()
        # Remove unreachable nodes first: that may need the votes of the others.
        for old in sorted(
            gone, key=lambda each: (status.is_recently_active(each), each)
        ):
            yield Change(kind=ChangeKind.REMOVE_NODE, node=old)
        for learner in sorted(each for each in learners if votes.get(each)):
            progress = status.progress.get(learner)
            if (
                progress is not None
                and progress.recent_active
                and progress.match + MAX_PROMOTION_LAG >= status.commit
                and progress.match > 0
            ):
                yield Change(kind=ChangeKind.ADD_NODE, node=learner)


TICKS_PER_LOSS = 10
"""The resolution of election timeouts."""
TICKS_PER_TURN = 2
"""Ticks between the first campaigns of two voters that start together."""
MAX_SKIPPED_TICKS = 4
"""Idle ticks a node may sleep through.

This must stay well below the loss timeout, because a node that wakes later than that
assumes it was stalled.
"""


def tick_length(loss: float) -> float:
    """Return the length of a Raft tick in seconds."""
    return loss / TICKS_PER_LOSS


def heartbeat_ticks(timing: Timing) -> int:
    """Return the ticks after which Raft sends heartbeats by itself.

    They are normally sent with each lease renewal, which always comes first.
    """
    return math.ceil(timing.heartbeat / tick_length(timing.loss)) + 1


class Ticker:
    """Schedules Raft ticks without waking the node for idle ones. Times in seconds."""

    def __init__(
        self, driver: RaftDriver, write_timer: WriteTimer, loss: float, now: float
    ) -> None:
        self._driver = driver
        self._write_timer = write_timer
        self._loss = loss
        self._length = tick_length(loss)
        self._next = now
        self._next_step = now

    def set_loss(self, loss: float, now: float) -> None:
        """Derive the tick length from another loss timeout."""
        if loss != self._loss:
            self._loss, self._length = loss, tick_length(loss)
            self._next = min(max(self._next, now), now + self._length)

    def deadline(self) -> float:
        """Return when the next snapshot step or effective tick is due."""
        quiet = min(self._driver.quiet_ticks, MAX_SKIPPED_TICKS)
        due = self._next + quiet * self._length
        return due if self._driver.conversion is None else min(due, self._next_step)

    def run_due_ticks(self, now: float) -> None:
        """Run all ticks that are due, and at most one snapshot step."""
        if self._next_step <= now:
            self._next_step = now + SNAPSHOT_STEP_INTERVAL
            self._driver.step_conversion()
        while self._next <= now:
            self._tick(now)

    def run_quiet_ticks(self, now: float) -> None:
        """Run the due ticks that have no effect, before an input is handled."""
        while self._next <= now and self._driver.quiet_ticks:
            self._tick(now)

    def _tick(self, now: float) -> None:
        # After a stall, run one tick only. Replaying the missed ones would start an
        # election before the leader's messages have been read.
        is_behind = now - self._next > self._loss
        self._next = (now if is_behind else self._next) + self._length
        # A node whose disk hangs must not start an election.
        if self._driver.is_leader or not self._write_timer.is_stuck(now):
            self._driver.tick()
