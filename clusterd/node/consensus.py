"""The Raft machine with its disk: save first, then speak, then apply."""

from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, replace

from clusterd.node.directory import Directory
from clusterd.node.effects import Effect, Persist, SendRaft
from clusterd.node.ledger import Applied, Ledger
from clusterd.node.recovery import UNKNOWN_TERMS
from clusterd.node.saves import Save, saved_by
from clusterd.node.settings import NodeSettings
from clusterd.raft.entry import ConfState, Entry, EntryKind, HardState, Snapshot
from clusterd.raft.machine import RaftMachine, Restored
from clusterd.raft.message import APPEND_THREAD, APPLY_THREAD, Message
from clusterd.raft.ready import Ready
from clusterd.raft.reconfiguration import InvalidChange
from clusterd.raft.replica import ProposalDropped
from clusterd.raft.voters import (
    Change,
    ChangeKind,
    ConfChange,
    MalformedChange,
    Transition,
)
from clusterd.safety.lease import Voters
from clusterd.state.replicated import Replicated

SNAPSHOT_PATIENCE = 1.0
"""Seconds a follower has to confirm a snapshot before it is sent again."""
PROMOTE_WITHIN = 100
"""A learner this close to the commit index becomes a voter."""

BeginRaft = Callable[[Restored], RaftMachine]


@dataclass(frozen=True, slots=True, kw_only=True)
class Step:
    """What came of one input: effects to perform, commands committed.

    `has_restored`: before those commands, the state came as a snapshot.
    """

    effects: list[Effect]
    applied: list[Applied]
    has_restored: bool = False


class Consensus:
    """Owns the RaftMachine, whose storage threads are the disk and the ledger.

    Several saves may be under way, in order; the machine goes on meanwhile.
    """

    def __init__(
        self,
        settings: NodeSettings,
        begin: BeginRaft,
        restored: Restored,
        ledger: Ledger,
        directory: Directory,
    ) -> None:
        """Begin with what the disk had."""
        self._directory = directory
        self._settings = settings
        self._begin = begin
        self._raft = begin(restored)
        self._ledger = ledger
        self._ticket = 0
        self._saving: deque[Save] = deque()
        self._committed: HardState | None = None
        """How far is committed, while the disk has not been told."""
        self._snapshot_at = ledger.state.index
        self._snapshots: dict[int, float] = {}
        self._voters: tuple[ConfState, Voters] | None = None
        self._has_been_in_step = False
        self.saved = saved_by(settings.raft_id, restored)
        """How far this node's disk certainly is."""
        self._is_new = not self.electorate  # A leader fills it first.
        # Who is the whole cluster has nobody to ask.
        self.is_trusted = self.electorate == {settings.raft_id}
        """Whether the disk has all that this voter ever promised (`recollection`)."""

    @property
    def has_others(self) -> bool:
        """Whether the log is replicated to anybody."""
        return not self.electorate <= {self._settings.raft_id}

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
    def electorate(self) -> frozenset[int]:
        """Everybody the log is replicated to: voters, old and new, and learners."""
        conf = self._raft.conf_state
        return frozenset({*conf.voters, *conf.voters_outgoing, *conf.learners})

    @property
    def saved_to(self) -> float:
        """The last index whose entry is certainly on disk; infinite for all."""
        unsaved = [save.entries[0].index for save in self._saving if save.entries]
        return min(unsaved) - 1 if unsaved else float("inf")

    @property
    def saves(self) -> int:
        """The ticket of the newest save that something waits, or waited, for."""
        return self._ticket

    def hand_over(self, beyond: float = -1.0) -> bool:
        """Give our lead to an heir (`raft.status`); a witness would give it back."""
        hosts = {each.raft_id for each in self._ledger.state.hosts}
        heir = self._raft.status().heir(hosts, beyond)
        if heir is not None:
            self._raft.transfer(heir)
        return heir is not None

    def take_lead(self) -> None:
        """Ask whoever leads to hand over to this node; it may come to nothing."""
        self._raft.transfer(self._settings.raft_id)

    @property
    def quiet_ticks(self) -> int:
        """How many ticks can pass before one that leads to something."""
        return self._raft.quiet_ticks

    def tick(self) -> None:
        """Let one Raft tick pass."""
        if not self.is_trusted:
            return
        self._raft.tick()
        self._has_been_in_step = self._has_been_in_step or self._raft.is_in_step

    def step(self, message: Message) -> None:
        """Take in a message from another voter, unless this one may have forgotten."""
        if self.is_trusted or (self._is_new and not message.kind.is_for_election):
            self._raft.step(message)

    def propose(self, *data: bytes) -> None:
        """Propose entries here or at the leader, if anybody can take them now."""
        with suppress(ProposalDropped):
            self._raft.propose(*data)

    def foresee(self) -> Replicated | None:
        """Return the state if all that this log has is committed.

        None: something may be committed that it has not. It may have been alone at a
        stop while the others went on, and nobody has led it since; or a snapshot is
        on its way to the disk, or a voter change has not come to its end.
        """
        first = self._ledger.state.index + 1
        entries = self._raft.entries(first, self._raft.status().last_index)
        is_whole = self._has_been_in_step and not any(s.snapshot for s in self._saving)
        if not is_whole or any(e.kind is not EntryKind.NORMAL for e in entries):
            return None
        return self._ledger.foresee(entries)

    def newest(self) -> Replicated:
        """Return the state after all that this log has, committed or not.

        The others may have committed more, and something of this may never have been.
        """
        first = self._ledger.state.index + 1
        entries = self._raft.entries(first, self._raft.status().last_index)
        plain = (
            e if e.kind is EntryKind.NORMAL else replace(e, data=b"") for e in entries
        )
        return self._ledger.foresee(tuple(plain))

    def go_alone(self, state: Replicated) -> Step:
        """Be the only voter from now on, with `state` in place of the whole log.

        Only after the other of two voters was fenced (`node.survival`), or if a person
        says that all others are gone for good (`node.recovery`). Whatever comes later
        is saved after this, so nobody waits for it; nor is it told (`saved`) before.
        """
        index = state.index
        term = self._raft.term + UNKNOWN_TERMS
        hard_state = HardState(term=term, vote=0, commit=index)
        alone = ConfState(voters=(self._settings.raft_id,))
        data = self._ledger.replace(state)
        snapshot = Snapshot(index=index, term=term, conf_state=alone, data=data)
        self._raft = self._begin(Restored(hard_state=hard_state, snapshot=snapshot))
        self.is_trusted = True
        self._raft.campaign()  # Nobody else can.
        self._saving.clear()
        self._committed = None
        self._snapshots.clear()
        self._snapshot_at = index
        persist = Persist(ticket=0, hard_state=hard_state, snapshot=snapshot)
        return Step(effects=[persist], applied=[], has_restored=True)

    def persisted(self, ticket: int) -> Step:
        """Go on after a save, and after those before it: say what waited for them."""
        effects: list[Effect] = []
        has_restored = False
        while self._saving and self._saving[0].ticket <= ticket:
            save = self._saving.popleft()
            self.saved = save.brings(self.saved)
            if save.snapshot is not None:
                self._ledger.restore(save.snapshot.data)
                self._snapshot_at = save.snapshot.index
                has_restored = True
            effects.extend(self._deliver(save.responses))
        more = self.drain()
        return Step(
            effects=[*effects, *more.effects],
            applied=more.applied,
            has_restored=has_restored,
        )

    def drain(self) -> Step:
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
                effects.extend(self._fold(at_once=at_once))
        return Step(effects=effects, applied=applied)

    def _save(self, ready: Ready, responses: tuple[Message, ...]) -> list[Effect]:
        """Save in order; `responses` may be said as soon as all is on disk so far."""
        if ready.snapshot is not None:
            self._ledger.forget_beyond(ready.snapshot.index)
        self._ledger.append(ready.entries)
        hard_state = ready.hard_state or self._committed
        if not ready.must_sync and ready.snapshot is None:
            # Only how far is committed: good to know after a restart, but the leader
            # would tell again. So it waits for the next save, or for a quiet moment.
            self._committed = hard_state
            if not self._saving:
                return self._deliver(responses)
            self._saving[-1].responses += responses
            return []
        self._committed = None
        self._ticket += 1
        save = Save(
            ticket=self._ticket,
            hard_state=hard_state,
            entries=ready.entries,
            snapshot=ready.snapshot,
            responses=responses,
        )
        self._saving.append(save)
        persist = Persist(
            ticket=self._ticket,
            hard_state=hard_state,
            entries=ready.entries,
            snapshot=ready.snapshot,
        )
        return [persist]

    def save_commit(self) -> list[Effect]:
        """Save how far is committed, if no save has said so since."""
        hard_state, self._committed = self._committed, None
        return [] if hard_state is None else [Persist(ticket=0, hard_state=hard_state)]

    def _apply(self, entries: tuple[Entry, ...], applied: list[Applied]) -> bool:
        """Apply committed entries; tell whether the electorate has changed."""
        has_changed = False
        for entry in entries:
            if entry.kind is not EntryKind.NORMAL:
                has_changed = self._apply_change(entry) or has_changed
            done = self._ledger.apply(entry)
            if done is not None:
                applied.append(done)
        return has_changed

    def _apply_change(self, entry: Entry) -> bool:
        """Apply a committed voter change; tell whether it had an effect.

        One that makes no sense has none, on every node alike.
        """
        try:
            self._raft.apply_change(entry)
        except (InvalidChange, MalformedChange):
            return False
        return True

    def _deliver(self, messages: tuple[Message, ...]) -> list[Effect]:
        """Take in what is for ourselves, send the rest to whom we know."""
        effects: list[Effect] = []
        for message in messages:
            if message.to == self._settings.raft_id:
                self._raft.step(message)
            elif (name := self._directory.name(message.to)) is not None:
                effects.append(SendRaft(to=name, message=message))
        return effects

    def _fold(self, *, at_once: bool) -> list[Effect]:
        """Fold the log into a snapshot, at once or when it has grown long."""
        index = self._ledger.state.index
        grown = index - self._snapshot_at
        if not grown or (grown < self._settings.snapshot_every and not at_once):
            return []
        self._snapshot_at = index
        tail = self._settings.tail_kept
        snapshot = self._raft.compact(index, self._ledger.snapshot(), tail)
        # Ticket 0 is never waited for: a snapshot saved late costs only replay.
        compact_to = max(0, index - tail)
        return [Persist(ticket=0, snapshot=snapshot, compact_to=compact_to)]

    def chase_snapshots(self, now: float) -> None:
        """Give up on snapshots that nobody confirmed for a while: probe again.

        The network loses messages without telling; a follower that waits for a
        lost snapshot would otherwise wait for ever.
        """
        waiting = self._raft.awaiting_snapshot
        patience = max(SNAPSHOT_PATIENCE, 2 * self._settings.timing.loss)
        for peer in waiting:
            since = self._snapshots.setdefault(peer, now)
            if now - since > patience:
                self._snapshots[peer] = now
                self._raft.report_snapshot(peer, ok=False)
        for peer in self._snapshots.keys() - set(waiting):
            del self._snapshots[peer]

    def reconcile(self) -> None:
        """Bring the voters in line with the members, one change at a time.

        Only the leader does it. A new member is a learner until it has caught
        up, so that it cannot hold up commits; one without a vote stays that.
        """
        if not self._raft.is_leader or self._raft.conf_state.voters_outgoing:
            return
        own, wanted = self._settings.raft_id, tuple(self._wanted_changes())
        change = next((each for each in wanted if each.node != own), None)
        if change is None:
            if wanted:  # Who votes no more cannot tell the others that it is so.
                self.hand_over()
            return
        try:
            # In two steps, so that whoever sees the second has all that was committed
            # by the voters before: of two, one may have to go on alone.
            joint = ConfChange(changes=(change,), transition=Transition.JOINT_IMPLICIT)
            self._raft.propose_change(joint)
        except ProposalDropped:
            return  # Another one is pending; the next tick tries again.

    def _wanted_changes(self) -> Iterator[Change]:
        conf = self._raft.conf_state
        votes = {e.raft_id: e.has_vote for e in self._ledger.state.members}
        voters, learners = set(conf.voters), set(conf.learners)
        for each in sorted(votes.keys() - learners):
            if each not in voters or not votes[each]:
                yield Change(kind=ChangeKind.ADD_LEARNER, node=each)
        gone = (voters | learners) - votes.keys()
        if not learners and not gone:
            return
        status = self._raft.status()
        # The silent ones first: without the others nobody might decide about them.
        for old in sorted(gone, key=lambda each: (status.hears(each), each)):
            yield Change(kind=ChangeKind.REMOVE_NODE, node=old)
        for learner in sorted(each for each in learners if votes.get(each)):
            progress = status.progress.get(learner)
            if (
                progress is not None
                and progress.recent_active
                and progress.match + PROMOTE_WITHIN >= status.commit
                and progress.match > 0
            ):
                yield Change(kind=ChangeKind.ADD_NODE, node=learner)
