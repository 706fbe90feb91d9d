"""NodeMachine: one whole node without IO. It routes; the machines decide.

The same code runs in the daemon and in the simulator. Doors: `start`, `handle`,
`deadline`; views: `state`, `facts`.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import assert_never

from clusterd.coordinator import effects as wishes
from clusterd.coordinator.machine import CoordinatorMachine
from clusterd.coordinator.membership import Context
from clusterd.executor import effects as deeds
from clusterd.executor.inputs import (
    AgentExited,
    Noticed,
    RunnerAttached,
    RunnerLost,
    Wake,
)
from clusterd.executor.inputs import Input as ExecutorInput
from clusterd.executor.machine import ExecutorMachine
from clusterd.membership.heartbeat import RenewAck, Saved
from clusterd.membership.machine import Identity, MembershipMachine
from clusterd.model.agent import AgentName
from clusterd.model.attribute import AttributeChange
from clusterd.model.names import NodeName
from clusterd.model.note import Level, Note
from clusterd.model.random_source import RandomSource
from clusterd.model.result import OperationResult
from clusterd.node import fences
from clusterd.node.codec import Codec
from clusterd.node.consensus import Consensus, Step
from clusterd.node.dampening import Dampening
from clusterd.node.desk import Desk
from clusterd.node.directory import Directory
from clusterd.node.effects import (
    Answer,
    CallFenceAgent,
    Connect,
    DescribeFenceAgents,
    Effect,
    KillFenceAgent,
    RequestPlan,
    Stop,
    Tell,
    sending,
)
from clusterd.node.facts import Facts
from clusterd.node.fences import Fences
from clusterd.node.headcount import too_few_after
from clusterd.node.inputs import (
    Asked,
    AskedAlone,
    AskedLead,
    AskedRelease,
    FenceAgentAnswered,
    FenceAgentsDescribed,
    GuardAttached,
    GuardReleased,
    GuardStalled,
    Input,
    LinkReceived,
    Persisted,
    PersistFailed,
    PlanFailed,
    Planned,
    RaftReceived,
    Several,
    Tick,
)
from clusterd.node.ledger import Ledger
from clusterd.node.orders import Orders
from clusterd.node.petitions import Petitions
from clusterd.node.recollection import hear, recollect
from clusterd.node.recovery import NOT_ALONE, without_others
from clusterd.node.settings import NodeSettings
from clusterd.node.stopwatch import Stopwatch
from clusterd.node.survival import Survival
from clusterd.node.tenure import Tenure
from clusterd.node.ticker import TICKS_PER_LOSS, Ticker, tick_length
from clusterd.raft.machine import RaftConfig, RaftMachine, Restored
from clusterd.state.command import EndFencing, Release, SetAttributes
from clusterd.state.formats import FORMAT_2
from clusterd.state.protection import fail_unleased_address
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted
from clusterd.state.results import NOTICED

APPENDS_AHEAD = 16
"""Messages with entries that a follower may have to answer yet. Of what comes meanwhile
one message is made; and what is lost on the way costs no more than these."""


class NodeMachine:
    """One node. Every door takes `now` (boot-time clock) and `wall`, in seconds."""

    def __init__(
        self,
        settings: NodeSettings,
        codec: Codec,
        restored: Restored,
        dice: RandomSource,
        now: float,
    ) -> None:
        """Restore from what the disk had; call `start` before anything else."""
        timing = settings.timing
        self.settings = settings
        begun = Replicated()
        if restored.snapshot is not None and restored.snapshot.data:
            begun = codec.state_from_bytes(restored.snapshot.data)
        self._ledger = Ledger(codec, begun)
        self._ledger.append(restored.entries)
        config = RaftConfig(
            id=settings.raft_id,
            election_ticks=TICKS_PER_LOSS,
            heartbeat_ticks=max(1, round(timing.heartbeat / tick_length(timing.loss))),
            max_entries_bytes=settings.append_bytes,
            max_inflight=APPENDS_AHEAD,
            answers_commits=False,
            async_storage_writes=True,
        )
        self._directory = Directory(settings.seeds)

        def begin(found: Restored) -> RaftMachine:
            return RaftMachine(config, found, dice)

        self._consensus = Consensus(
            settings, begin, restored, self._ledger, self._directory
        )
        identity = Identity(
            name=settings.name,
            raft_id=settings.raft_id,
            instance=settings.instance,
            version=settings.version,
        )
        self._membership = MembershipMachine(
            identity, timing.heartbeat, timing.loss, now
        )
        self._executor = ExecutorMachine(settings.name)
        self._orders = Orders(settings.name)
        self._coordinator = CoordinatorMachine(settings.name, timing)
        self._fences = Fences(dice)
        self._survival = Survival(self._consensus, dice)
        self._fence_agents: frozenset[AgentName] = frozenset()
        self._tenure = Tenure(settings.name, timing, now)
        self._desk = Desk(
            Petitions(f"{settings.name}/{settings.instance}"),
            self._consensus,
            self._ledger,
        )
        self._dampening = Dampening()
        self._replay_to = restored.hard_state.commit
        self._leading = 0
        self._leader_at = now
        self._peers: dict[NodeName, str] = {}
        self._learnt: Replicated | None = None
        self._executor_at: float | None = None
        self._stopwatch = Stopwatch(timing.loss)
        self._ticker = Ticker(self._consensus, self._stopwatch, timing.loss, now)
        self._now = now
        self._wall = 0.0

    @property
    def state(self) -> Replicated:
        """The replicated state as this node has it."""
        return self._ledger.state

    @property
    def voters(self) -> frozenset[int]:
        """The raft ids of everybody whose vote counts now."""
        return frozenset().union(*self._consensus.voters)

    @property
    def electorate(self) -> frozenset[int]:
        """The Raft IDs of all voters and learners."""
        return self._consensus.electorate

    @property
    def is_of_one_mind(self) -> bool:
        """Tell whether one voter set decides, and not two that are being exchanged."""
        return len(self._consensus.voters) == 1

    @property
    def takes_part(self) -> bool:
        """Tell whether this voter surely has forgotten nothing (`recollection`)."""
        return self._consensus.is_trusted

    def memory_of(self, node: NodeName) -> Saved | None:
        """Return how far this node knows the disk of another voter to have been."""
        return self._membership.peers.get(node).saved

    def facts(self, now: float) -> Facts:
        """Return what only this node knows, as of `now`."""
        leader = self._directory.name(self._consensus.leader)
        others = [m.name for m in self.state.members if m.name != self.settings.name]
        return Facts(
            is_leader=self._consensus.is_leader,
            is_elector=self.settings.raft_id in self._consensus.electorate,
            leader=leader,
            leader_age=0.0 if leader else now - self._leader_at,
            in_charge=self._coordinator.is_in_charge,
            settled=self._coordinator.is_settled,
            lease_valid=self._tenure.is_valid(now),
            is_releasing=self._tenure.is_releasing,
            lease_left=self._tenure.until - now,
            has_filter=self._membership.has_filter,
            heard_ages=self._membership.peers.ages(others, now),
            term=self._consensus.term,
        )

    @property
    def dampened(self) -> tuple[AttributeChange, ...]:
        """What this node was told of attributes and holds back for a while."""
        return self._dampening.waiting

    def start(self, now: float, wall: float) -> list[Effect]:
        """Replay the log and say whom to connect to."""
        self._now, self._wall = now, wall
        effects = self._learn()
        effects.extend(self._settle(self._consensus.drain()))
        return effects

    def deadline(self) -> float:
        """Return when to call `handle(Tick())` at the latest."""
        due = self._ticker.deadline()
        for each in (
            self._membership.deadline(),
            self._executor_at,
            self._coordinator.deadline(),
            self._fences.deadline(),
            self._desk.deadline(),
            self._dampening.deadline(),
        ):
            if each is not None and each < due:
                due = each
        return due

    def handle(self, what: Input, now: float, wall: float) -> list[Effect]:
        """Take in one thing that happened; return all that must be done, in order."""
        self._now, self._wall = now, wall
        self._ticker.pass_quiet(now)
        effects = self._take(what)
        is_done = False
        while not is_done:
            if self._consensus.has_ready:  # First: who was deposed asks for nothing.
                effects.extend(self._settle(self._consensus.drain()))
            effects.extend(self._desk.press(now))
            is_done = not self._consensus.has_ready
        if self._consensus.leader:
            self._leader_at = now
        self._stopwatch.begin(self._consensus.saves, now)
        return effects

    def _take(self, what: Input) -> list[Effect]:
        # The routing table: one line an input, no opinions.
        match what:
            case Tick():
                return self._tick()
            case Several(inputs):
                return [effect for each in inputs for effect in self._take(each)]
            case RaftReceived(sender=sender, message=message):
                # Nobody speaks for others; and what is for a member of this name
                # that was removed is not for the one that came in its place.
                is_for_us = message.to == self.settings.raft_id
                if is_for_us and self._directory.recognises(message.sender, sender):
                    return hear(self._consensus, message, self.state)
                return []
            case LinkReceived(sender=sender, message=message):
                out = self._membership.receive(sender, message, self._now)
                told = isinstance(message, RenewAck)
                return [*sending(out), *(self._prolong() if told else ())]
            case Persisted(ticket=ticket):
                self._stopwatch.end(ticket)
                return self._settle(self._consensus.persisted(ticket))
            case PersistFailed(reason=reason):
                self._consensus.hand_over()
                last = self._settle(self._consensus.drain())
                return [*last, Stop(reason=reason, restart=False)]
            case RunnerAttached(boot=boot):
                self._membership.boot = boot
                return self._execute(what)
            case Noticed() if self._tenure.is_over(self._now):
                return []  # The guard took it: a new session comes, not a recovery.
            case AgentExited():
                return self._execute(self._orders.dated(what))
            case Noticed() | RunnerLost():
                return self._execute(what)
            case GuardAttached():
                self._membership.has_filter = what.has_filter
                self._membership.watchdog = what.watchdog
                self._tenure.meet(what, self.state.member(self.settings.name))
                return self._prolong()
            case GuardStalled():
                # Nobody winds up the kernel's clocks: another node shall have it all.
                self._tenure.forfeit(self._membership.session)
                return self._prolong()
            case GuardReleased(session=session, asked=asked):
                self._tenure.hear(session, asked)
                return self._prolong()
            case Planned(ticket=ticket, transition=transition):
                at = self._situation()
                return self._wish(self._coordinator.planned(ticket, transition, at))
            case PlanFailed(ticket=ticket, fault=fault):
                return self._wish(self._coordinator.plan_failed(ticket, fault))
            case FenceAgentAnswered(run=run, answer=answer):
                at = self._situation()
                asker = self._survival if self._survival.is_trying else self._fences
                return [*self._grant(asker.answered(run, answer, at)), *self._outlive()]
            case FenceAgentsDescribed(traits=traits):
                self._fences.describe(traits)
                self._survival.describe(traits)
                return self._fence()
            case Asked():
                return self._ask(what)
            case AskedAlone() | AskedLead() | AskedRelease():
                return self._obey(what)
            case _:
                assert_never(what)

    def _tick(self) -> list[Effect]:
        self._ticker.pass_all(self._now)
        effects = [*self._blame_disk(), *self._consensus.save_commit()]
        if self.settings.is_witness and self._consensus.is_leader:
            # It may have to lead for a moment: when only it has the newest entries.
            self._consensus.hand_over()
        self._membership.saved = self._consensus.saved
        effects.extend(sending(self._membership.tick(self._now)))
        effects.extend(self._prolong())
        if self._executor_at is not None and self._executor_at <= self._now:
            effects.extend(self._execute(Wake()))
        self._consensus.reconcile()
        self._consensus.chase_snapshots(self._now)
        if self._coordinator.is_in_charge:
            effects.extend(self._wish(self._coordinator.tick(self._situation())))
            effects.extend(self._fence())
        else:
            effects.extend(self._outlive())
        for rested in self._dampening.due(self._now):
            self._desk.report(rested, self._now)
        return effects

    def _ask(self, asked: Asked) -> list[Effect]:
        """Propose what a user wants; attributes that shall rest first are held."""
        command, ticket = asked.command, asked.ticket
        if refused := too_few_after(command, self._situation()):
            return [Answer(ticket=ticket, reply=refused)]
        if isinstance(command, SetAttributes):
            at_once = self._dampening.take(command, self.state, self._now)
            if at_once is None:
                return [Answer(ticket=ticket, reply=Accepted(index=self.state.index))]
            command = at_once
        if isinstance(command, Release) and not self._consensus.leader:
            word = self._survival.vouch(command)
            return [*self._outlive(), Answer(ticket=ticket, reply=word)]
        return self._desk.ask(replace(asked, command=command), self._now)

    def _blame_disk(self) -> list[Effect]:
        """Say that our disk is slow; one that has saved more shall lead."""
        takes = self._stopwatch.complaint(self._now)
        if takes is None:
            return []
        text = f"a save has been under way for {takes:.1f} s"
        if self._consensus.hand_over(beyond=self._consensus.saved_to):
            text += ": somebody with a faster disk shall lead"
        return [Tell(note=Note(name="disk-slow", level=Level.WARNING, text=text))]

    def _settle(self, step: Step) -> list[Effect]:
        """Take the consequences of what was committed, and of who leads now."""
        self._membership.refuse(self._ledger.evicted(), self._consensus.saved_to)
        effects = list(step.effects)
        if self.state is not self._learnt:  # By entries, or by a snapshot.
            effects.extend(self._learn())
        if step.has_restored:
            self._orders.adopt()
        for applied in step.applied:
            is_news = applied.after.index > self._replay_to
            effects.extend(self._desk.answer(applied, is_news=is_news))
            if applied.is_copy:
                continue
            self._orders.note(applied.command)
            if isinstance(applied.command, EndFencing) and applied.command.proves:
                # It was switched off just now: its last words count for nothing.
                self._membership.peers.forget_voice(applied.command.target)
            wanted = self._coordinator.applied(applied.command, self._situation())
            effects.extend(self._wish(wanted))
        effects.extend(self._follow_leader())
        if step.applied:
            effects.extend(self._fence())
        if self.state.index >= self._replay_to:
            effects.extend(self._carry_out())
        return effects

    def _learn(self) -> list[Effect]:
        """Let everybody see the new state."""
        self._learnt = self.state
        self._membership.view(self.state.members)
        self._directory.learn(self.state.members)
        return [*self._prolong(), *self._connect(), *self._describe()]

    def _describe(self) -> list[Effect]:
        """Have the fence agents asked what they can do before it matters."""
        devices = self.state.configuration.devices
        agents = frozenset(each.agent for each in devices)
        if agents == self._fence_agents:
            return []
        self._fence_agents = agents
        return [DescribeFenceAgents(agents=agents)]

    def _connect(self) -> list[Effect]:
        wanted = {m.raft_id for m in self.state.members} | self._consensus.electorate
        if not self.state.members:
            wanted |= set(self.settings.seeds)
        peers = self._directory.addresses(wanted)
        if peers == self._peers:
            return []
        self._peers = peers
        return [Connect(peers=peers)]

    def _carry_out(self) -> list[Effect]:
        """Give the executor what the log ordered for this node and still stands."""
        lease = self._tenure.may_begin(self._now)
        ready = self._orders.ready(self.state, lease_valid=lease)
        return [effect for each in ready for effect in self._execute(each)]

    def _follow_leader(self) -> list[Effect]:
        term = self._consensus.term if self._consensus.is_leader else 0
        if term == self._leading:
            return []
        self._leading = term
        self._desk.drop_duties()
        if not term:
            self._coordinator.follow()
            self._fences.follow()
            return []
        if self.settings.is_witness:
            return []
        return self._wish(self._coordinator.lead(term, self._wall))

    def _prolong(self) -> list[Effect]:
        """Renew the own lease by what was acknowledged; start what waited for it."""
        effects: list[Effect] = []
        effects.extend(recollect(self._consensus, self._membership, self.state))
        effects.extend(
            self._tenure.renew(
                self._membership, self._consensus.voters, self.state, self._now
            )
        )
        self._membership.forfeited = self._tenure.forfeited
        self._membership.released = self._tenure.released
        if self._orders.are_waiting and self._tenure.may_begin(self._now):
            effects.extend(self._carry_out())
        return effects

    def _obey(self, what: AskedAlone | AskedLead | AskedRelease) -> list[Effect]:
        """Do what a person wants of this node and not of the log."""
        if isinstance(what, AskedAlone):
            return self._go_alone(what)
        if isinstance(what, AskedLead):
            self._consensus.take_lead()
            return []
        self._consensus.hand_over()
        self._tenure.forfeit(self._membership.session)
        return self._prolong()

    def _execute(self, what: ExecutorInput) -> list[Effect]:
        return self._do(self._executor.handle(what, self._now))

    def _do(self, done: list[deeds.Effect]) -> list[Effect]:
        """Translate what the executor wants; it has just been heard."""
        self._executor_at = self._executor.deadline()
        effects: list[Effect] = []
        for each in done:
            match each:
                case deeds.Report(result=result) if self._is_caused_by_release(result):
                    pass  # The next session begins with a probe.
                case deeds.Report(result=result):
                    # Without a run of an agent nobody has looked at the wall clock.
                    at = result.finished_wall or self._orders.date(self._wall)
                    result = replace(result, finished_wall=at)
                    if self.state.format < FORMAT_2:
                        result = replace(result, evidence=None, evidence_detail="")
                    result = fail_unleased_address(self.state, result)
                    self._desk.record(result, self._now, self._executor.under_way)
                case deeds.LogNote(note=note):
                    effects.append(Tell(note=note))
                case deeds.RunAgent():
                    effects.append(self._bind_to_lease(each))
                case _:
                    effects.append(each)
        return effects

    def _is_caused_by_release(self, result: OperationResult) -> bool:
        """Tell whether a monitor failed because this node ended the resource itself."""
        return (
            result.operation == "monitor"
            and (bool(result.interval) or result.operation_id.endswith(f"@{NOTICED}"))
            and result.is_failure
            and self._tenure.is_over(self._now)
            and self._tenure.is_leased(result.instance)
        )

    def _bind_to_lease(self, run: deeds.RunAgent) -> deeds.RunAgent:
        """Limit a start to the present lease; keep maintenance out of the lease."""
        if run.exclusive:
            session = {"CLUSTERD_SESSION": str(self._membership.session)}
            return replace(
                run,
                not_after=self._tenure.order(),
                environment={**run.environment, **session},
            )
        if run.action == "monitor" and self._tenure.is_suspended(run.instance):
            return replace(run, leased=False, inspect=False)
        return run

    def _wish(self, wanted: list[wishes.Effect]) -> list[Effect]:
        effects: list[Effect] = []
        for each in wanted:
            match each:
                case wishes.Propose(command=command):
                    self._desk.duty(command, self._now)
                case wishes.Plan():
                    request = RequestPlan(
                        ticket=each.correlation_id,
                        state=each.state,
                        transition=each.transition,
                    )
                    effects.append(request)
                case wishes.LogNote(note=note):
                    effects.append(Tell(note=note))
        return effects

    def _fence(self) -> list[Effect]:
        """Go on with the fencings the log wants, if this node coordinates."""
        if not self._coordinator.is_in_charge:
            return []
        doomed = [m.name for m in self.state.members if self.state.fencing_of(m.name)]
        if doomed == [self.settings.name]:
            self._consensus.hand_over()  # Nobody is the judge of his own end.
        return self._grant(self._fences.look(self._situation(), self._leading))

    def _outlive(self) -> list[Effect]:
        """Of two nodes: fence the one that is gone, and go on without it."""
        effects = self._grant(self._survival.look(self._situation()))
        outcome = self._survival.outcome
        if outcome is not None:
            effects.extend(self._settle(self._consensus.go_alone(outcome)))
        return effects

    def _go_alone(self, asked: AskedAlone) -> list[Effect]:
        """Be the whole cluster, with all that this node has of the log."""
        if self._consensus.leader:
            return [Answer(ticket=asked.ticket, reply=NOT_ALONE)]
        newest, name = self._consensus.newest(), self.settings.name
        state = without_others(newest, name, asked.author, self._wall)
        answer = Answer(ticket=asked.ticket, reply=Accepted(index=state.index))
        return [*self._settle(self._consensus.go_alone(state)), answer]

    def _grant(self, wanted: Iterator[fences.Wish]) -> list[Effect]:
        effects: list[Effect] = []
        for each in wanted:
            match each:
                case CallFenceAgent() | KillFenceAgent():
                    effects.append(each)
                case Note():
                    effects.append(Tell(note=each))
                case _:
                    self._desk.duty(each, self._now)
        return effects

    def _situation(self) -> Context:
        return Context(
            node=self.settings.name,
            state=self.state,
            membership=self._membership,
            voters=self._consensus.voters,
            timing=self.settings.timing,
            now=self._now,
            wall=self._wall,
            awaiting_unfencing=self._fences.shut_out(self.state),
        )
