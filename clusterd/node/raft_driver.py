"""The Raft machine with its disk: save first, then speak, then apply."""

from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, replace

from clusterd.membership.heartbeat import Saved
from clusterd.node.address_book import AddressBook
from clusterd.node.effects import Effect, Persist, SendRaft
from clusterd.node.recovery import TERM_GAP
from clusterd.node.settings import NodeSettings
from clusterd.node.state_machine import Applied, StateMachine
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
from clusterd.raft.replica import ProposalDroppedError
from clusterd.safety.lease import Voters
from clusterd.state.replicated import Replicated

SLOW_WRITE_FRACTION = 0.5
"""Of the loss time: by then the others could have elected somebody else."""
SLOW_WRITE_REPORT_INTERVAL = 10.0
"""Loss times between two complaints: if all disks are slow, nobody is better."""


class WriteTimer:
    """Times the saves under way. Instants in seconds, on any one clock."""

    def __init__(self, loss: float) -> None:
        """Begin with nothing to time; `loss` in seconds as in safety.timing."""
        self._loss = loss
        self._running: deque[tuple[int, float]] = deque()  # ticket, since when
        self._newest = 0
        self._reported_id = 0
        self._reported_at = float("-inf")

    def begin(self, correlation_id: int, now: float) -> None:
        """Note when a save of a new ticket began; of a known one it is known."""
        if correlation_id > self._newest:
            self._newest = correlation_id
            self._running.append((correlation_id, now))

    def end(self, correlation_id: int) -> None:
        """Forget a save that is done, and all before it."""
        while self._running and self._running[0][0] <= correlation_id:
            self._running.popleft()

    def is_stuck(self, now: float) -> bool:
        """Tell whether a save has been under way for too long."""
        return bool(self._running) and (
            now - self._running[0][1] > SLOW_WRITE_FRACTION * self._loss
        )

    def poll_slow_write(self, now: float) -> float | None:
        """Return how long the oldest save takes by now if that is worth a complaint.

        About one that hangs there is a new complaint in each loss time.
        """
        if not self.is_stuck(now):
            return None
        correlation_id, began = self._running[0]
        pause = self._loss * (
            1.0 if correlation_id == self._reported_id else SLOW_WRITE_REPORT_INTERVAL
        )
        if now < self._reported_at + pause:
            return None
        self._reported_id, self._reported_at = correlation_id, now
        return now - began


@dataclass(slots=True, kw_only=True)
class PendingWrite:
    """One write, and what may be said when it and all before it are on disk."""

    correlation_id: int
    hard_state: HardState | None
    entries: tuple[Entry, ...]
    snapshot: Snapshot | None
    responses: tuple[Message, ...]

    def advance(self, saved: Saved) -> Saved:
        """Return how far the disk is after this, if it was as far as `saved`."""
        last = self.entries[-1] if self.entries else self.snapshot
        if self.hard_state is not None:
            term, vote = self.hard_state.term, self.hard_state.vote
            saved = replace(saved, term=term, vote=vote)
        if last is not None:
            saved = replace(saved, last_term=last.term, last_index=last.index)
        return saved


def saved_position(raft_id: int, restored: Restored) -> Saved:
    """Return how far the disk is that holds this."""
    last = restored.entries[-1] if restored.entries else restored.snapshot
    return Saved(
        raft_id=raft_id,
        term=restored.hard_state.term,
        vote=restored.hard_state.vote,
        last_term=last.term if last is not None else 0,
        last_index=last.index if last is not None else 0,
    )


SNAPSHOT_TIMEOUT = 1.0
"""Seconds a follower has to confirm a snapshot before it is sent again."""
MAX_PROMOTION_LAG = 100
"""A learner this close to the commit index becomes a voter."""

RaftFactory = Callable[[Restored], RaftMachine]


@dataclass(frozen=True, slots=True, kw_only=True)
class RaftOutput:
    """What came of one input: effects to perform, commands committed.

    `has_restored`: before those commands, the state came as a snapshot.
    """

    effects: list[Effect]
    applied: list[Applied]
    has_restored: bool = False


class RaftDriver:
    """Owns the RaftMachine, whose storage threads are the disk and the ledger.

    Several saves may be under way, in order; the machine goes on meanwhile.
    """

    def __init__(
        self,
        settings: NodeSettings,
        begin: RaftFactory,
        restored: Restored,
        state_machine: StateMachine,
        address_book: AddressBook,
    ) -> None:
        """Begin with what the disk had."""
        self._address_book = address_book
        self._settings = settings
        self._create_raft = begin
        self._raft = begin(restored)
        self._state_machine = state_machine
        self._last_write_id = 0
        self._pending_writes: deque[PendingWrite] = deque()
        self._unsaved_commit: HardState | None = None
        """How far is committed, while the disk has not been told."""
        self._snapshot_at = state_machine.state.index
        self._snapshots: dict[int, float] = {}
        self._voters: tuple[ConfState, Voters] | None = None
        self._has_been_in_sync = False
        self.saved = saved_position(settings.raft_id, restored)
        """How far this node's disk certainly is."""
        self._is_new = not self.member_ids  # A leader fills it first.
        # Who is the whole cluster has nobody to ask.
        self.is_log_verified = self.member_ids == {settings.raft_id}
        """Whether the disk has all that this voter ever promised (`recollection`)."""

    @property
    def has_peers(self) -> bool:
        """Whether the log is replicated to anybody."""
        return not self.member_ids <= {self._settings.raft_id}

    @property
    def has_ready(self) -> bool:
        """Tell whether `drain` has something to do."""
        return self._raft.has_ready()

    @property
    def leader(self) -> int:
        """The raft id of the leader this node knows of; 0 for none."""
        return self._raft.leader

    @property
    def is_leader(self) -> bool:
        """Tell whether this node leads."""
        return self._raft.is_leader

    @property
    def term(self) -> int:
        """The present term."""
        return self._raft.term

    @property
    def voters(self) -> Voters:
        """The voter sets in force: one, or two while they change."""
        conf = self._raft.conf_state
        if self._voters is None or self._voters[0] is not conf:
            halves = (frozenset(conf.voters), frozenset(conf.voters_outgoing))
            self._voters = (conf, tuple(half for half in halves if half))
        return self._voters[1]

    @property
    def member_ids(self) -> frozenset[int]:
        """Everybody the log is replicated to: voters, old and new, and learners."""
        conf = self._raft.conf_state
        return frozenset({*conf.voters, *conf.voters_outgoing, *conf.learners})

    @property
    def saved_to(self) -> float:
        """The last index whose entry is certainly on disk; infinite for all."""
        unsaved = [
            save.entries[0].index for save in self._pending_writes if save.entries
        ]
        return min(unsaved) - 1 if unsaved else float("inf")

    @property
    def last_write_id(self) -> int:
        """The ticket of the newest save that something waits, or waited, for."""
        return self._last_write_id

    def transfer_leadership(self, beyond: float = -1.0) -> bool:
        """Give our lead to an heir (`raft.status`); a witness would give it back."""
        hosts = {each.raft_id for each in self._state_machine.state.hosts}
        heir = self._raft.status().best_transferee(hosts, beyond)
        if heir is not None:
            self._raft.transfer(heir)
        return heir is not None

    def request_leadership(self) -> None:
        """Ask whoever leads to hand over to this node; it may come to nothing."""
        self._raft.transfer(self._settings.raft_id)

    @property
    def quiet_ticks(self) -> int:
        """How many ticks can pass before one that leads to something."""
        return self._raft.quiet_ticks

    def tick(self) -> None:
        """Let one Raft tick pass."""
        if not self.is_log_verified:
            return
        self._raft.tick()
        self._has_been_in_sync = self._has_been_in_sync or self._raft.is_in_sync

    def step(self, message: Message) -> None:
        """Take in a message from another voter, unless this one may have forgotten."""
        if self.is_log_verified or (self._is_new and not message.kind.is_for_election):
            self._raft.step(message)

    def propose(self, *data: bytes) -> None:
        """Propose entries here or at the leader, if anybody can take them now."""
        with suppress(ProposalDroppedError):
            self._raft.propose(*data)

    def preview_if_complete(self) -> Replicated | None:
        """Return the state if all that this log has is committed.

        None: something may be committed that it has not. It may have been alone at a
        stop while the others went on, and nobody has led it since; or a snapshot is
        on its way to the disk, or a voter change has not come to its end.
        """
        first = self._state_machine.state.index + 1
        entries = self._raft.entries(first, self._raft.status().last_index)
        is_whole = self._has_been_in_sync and not any(
            s.snapshot for s in self._pending_writes
        )
        if not is_whole or any(e.kind is not EntryKind.NORMAL for e in entries):
            return None
        return self._state_machine.preview(entries)

    def preview_log(self) -> Replicated:
        """Return the state after all that this log has, committed or not.

        The others may have committed more, and something of this may never have been.
        """
        first = self._state_machine.state.index + 1
        entries = self._raft.entries(first, self._raft.status().last_index)
        plain = (
            e if e.kind is EntryKind.NORMAL else replace(e, data=b"") for e in entries
        )
        return self._state_machine.preview(tuple(plain))

    def force_single_voter(self, state: Replicated) -> RaftOutput:
        """Be the only voter from now on, with `state` in place of the whole log.

        Only after the other of two voters was fenced (`node.survival`), or if a person
        says that all others are gone for good (`node.recovery`). Whatever comes later
        is saved after this, so nobody waits for it; nor is it told (`saved`) before.
        """
        index = state.index
        term = self._raft.term + TERM_GAP
        hard_state = HardState(term=term, vote=0, commit=index)
        alone = ConfState(voters=(self._settings.raft_id,))
        data = self._state_machine.replace(state)
        snapshot = Snapshot(index=index, term=term, conf_state=alone, data=data)
        self._raft = self._create_raft(
            Restored(hard_state=hard_state, snapshot=snapshot)
        )
        self.is_log_verified = True
        self._raft.campaign()  # Nobody else can.
        self._pending_writes.clear()
        self._unsaved_commit = None
        self._snapshots.clear()
        self._snapshot_at = index
        persist = Persist(correlation_id=0, hard_state=hard_state, snapshot=snapshot)
        return RaftOutput(effects=[persist], applied=[], has_restored=True)

    def persisted(self, correlation_id: int) -> RaftOutput:
        """Go on after a save, and after those before it: say what waited for them."""
        effects: list[Effect] = []
        has_restored = False
        while (
            self._pending_writes
            and self._pending_writes[0].correlation_id <= correlation_id
        ):
            save = self._pending_writes.popleft()
            self.saved = save.advance(self.saved)
            if save.snapshot is not None:
                self._state_machine.restore(save.snapshot.data)
                self._snapshot_at = save.snapshot.index
                has_restored = True
            effects.extend(self._deliver(save.responses))
        more = self.drain()
        return RaftOutput(
            effects=[*effects, *more.effects],
            applied=more.applied,
            has_restored=has_restored,
        )

    def drain(self) -> RaftOutput:
        """Do everything the Raft machine wants now; what must be saved first waits."""
        effects: list[Effect] = []
        applied: list[Applied] = []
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
            # A newcomer takes only a snapshot that knows it as a member.
            if ready.committed_entries or ready.wants_snapshot:
                at_once = has_changed or ready.wants_snapshot
                effects.extend(self._compact(at_once=at_once))
        return RaftOutput(effects=effects, applied=applied)

    def _save(self, ready: Ready, responses: tuple[Message, ...]) -> list[Effect]:
        """Save in order; `responses` may be said as soon as all is on disk so far."""
        if ready.snapshot is not None:
            self._state_machine.truncate_after(ready.snapshot.index)
        self._state_machine.append(ready.entries)
        hard_state = ready.hard_state or self._unsaved_commit
        if not ready.must_sync and ready.snapshot is None:
            # Only how far is committed: good to know after a restart, but the leader
            # would tell again. So it waits for the next save, or for a quiet moment.
            self._unsaved_commit = hard_state
            if not self._pending_writes:
                return self._deliver(responses)
            self._pending_writes[-1].responses += responses
            return []
        self._unsaved_commit = None
        self._last_write_id += 1
        save = PendingWrite(
            correlation_id=self._last_write_id,
            hard_state=hard_state,
            entries=ready.entries,
            snapshot=ready.snapshot,
            responses=responses,
        )
        self._pending_writes.append(save)
        persist = Persist(
            correlation_id=self._last_write_id,
            hard_state=hard_state,
            entries=ready.entries,
            snapshot=ready.snapshot,
        )
        return [persist]

    def save_commit(self) -> list[Effect]:
        """Save how far is committed, if no save has said so since."""
        hard_state, self._unsaved_commit = self._unsaved_commit, None
        return (
            []
            if hard_state is None
            else [Persist(correlation_id=0, hard_state=hard_state)]
        )

    def _apply(self, entries: tuple[Entry, ...], applied: list[Applied]) -> bool:
        """Apply committed entries; tell whether the electorate has changed."""
        has_changed = False
        for entry in entries:
            if entry.kind is not EntryKind.NORMAL:
                has_changed = self._apply_change(entry) or has_changed
            done = self._state_machine.apply(entry)
            if done is not None:
                applied.append(done)
        return has_changed

    def _apply_change(self, entry: Entry) -> bool:
        """Apply a committed voter change; tell whether it had an effect.

        One that makes no sense has none, on every node alike.
        """
        try:
            self._raft.apply_change(entry)
        except (InvalidConfChangeError, MalformedConfChangeError):
            return False
        return True

    def _deliver(self, messages: tuple[Message, ...]) -> list[Effect]:
        """Take in what is for ourselves, send the rest to whom we know."""
        effects: list[Effect] = []
        for message in messages:
            if message.to == self._settings.raft_id:
                self._raft.step(message)
            elif (name := self._address_book.name(message.to)) is not None:
                effects.append(SendRaft(to=name, message=message))
        return effects

    def _compact(self, *, at_once: bool) -> list[Effect]:
        """Fold the log into a snapshot, at once or when it has grown long."""
        index = self._state_machine.state.index
        grown = index - self._snapshot_at
        if not grown or (grown < self._settings.snapshot_every and not at_once):
            return []
        self._snapshot_at = index
        tail = self._settings.tail_kept
        snapshot = self._raft.compact(index, self._state_machine.snapshot(), tail)
        # Ticket 0 is never waited for: a snapshot saved late costs only replay.
        compact_to = max(0, index - tail)
        return [Persist(correlation_id=0, snapshot=snapshot, compact_to=compact_to)]

    def retry_snapshots(self, now: float) -> None:
        """Give up on snapshots that nobody confirmed for a while: probe again.

        The network loses messages without telling; a follower that waits for a
        lost snapshot would otherwise wait for ever.
        """
        waiting = self._raft.awaiting_snapshot
        patience = max(SNAPSHOT_TIMEOUT, 2 * self._settings.timing.loss)
        for peer in waiting:
            since = self._snapshots.setdefault(peer, now)
            if now - since > patience:
                self._snapshots[peer] = now
                self._raft.report_snapshot(peer, ok=False)
        for peer in self._snapshots.keys() - set(waiting):
            del self._snapshots[peer]

    def reconcile_voters(self) -> None:
        """Bring the voters in line with the members, one change at a time.

        Only the leader does it. A new member is a learner until it has caught
        up, so that it cannot hold up commits; one without a vote stays that.
        """
        if not self._raft.is_leader or self._raft.conf_state.voters_outgoing:
            return
        own, wanted = self._settings.raft_id, tuple(self._needed_changes())
        change = next((each for each in wanted if each.node != own), None)
        if change is None:
            if wanted:  # Who votes no more cannot tell the others that it is so.
                self.transfer_leadership()
            return
        try:
            # In two steps, so that whoever sees the second has all that was committed
            # by the voters before: of two, one may have to go on alone.
            joint = ConfChange(changes=(change,), transition=Transition.JOINT_IMPLICIT)
            self._raft.propose_change(joint)
        except ProposalDroppedError:
            return  # Another one is pending; the next tick tries again.

    def _needed_changes(self) -> Iterator[Change]:
        conf = self._raft.conf_state
        votes = {e.raft_id: e.has_vote for e in self._state_machine.state.members}
        voters, learners = set(conf.voters), set(conf.learners)
        for each in sorted(votes.keys() - learners):
            if each not in voters or not votes[each]:
                yield Change(kind=ChangeKind.ADD_LEARNER, node=each)
        gone = (voters | learners) - votes.keys()
        if not learners and not gone:
            return
        status = self._raft.status()
        # The silent ones first: without the others nobody might decide about them.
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
MAX_SKIPPED_TICKS = 4
"""Ticks without effect that a node sleeps over: well within a loss time, since who
wakes later than that takes itself for stalled."""


def tick_length(loss: float) -> float:
    """Return the seconds from one tick to the next."""
    return loss / TICKS_PER_LOSS


class Ticker:
    """The Raft ticks of one node. Instants and `loss` in seconds."""

    def __init__(
        self, driver: RaftDriver, write_timer: WriteTimer, loss: float, now: float
    ) -> None:
        """Begin: the first tick is due now."""
        self._driver = driver
        self._write_timer = write_timer
        self._loss = loss
        self._length = tick_length(loss)
        self._next = now

    def deadline(self) -> float:
        """Return when the next tick is due that leads to something."""
        quiet = min(self._driver.quiet_ticks, MAX_SKIPPED_TICKS)
        return self._next + quiet * self._length

    def run_due_ticks(self, now: float) -> None:
        """Let the consensus have every tick that is due."""
        while self._next <= now:
            self._tick(now)

    def run_quiet_ticks(self, now: float) -> None:
        """Let it have those that came before this input and led to nothing."""
        while self._next <= now and self._driver.quiet_ticks:
            self._tick(now)

    def _tick(self, now: float) -> None:
        # After a stall one tick is enough: missed ones would only make this
        # node campaign against a leader it has not had the time to hear.
        is_behind = now - self._next > self._loss
        self._next = (now if is_behind else self._next) + self._length
        # With a disk that hangs nobody shall try to lead.
        if self._driver.is_leader or not self._write_timer.is_stuck(now):
            self._driver.tick()
