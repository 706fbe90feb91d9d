"""`NodeMachine`: routes events between the state machines of one node.

It connects Raft, membership, the executor, the coordinator and fencing, and performs no
I/O. The daemon and the simulator both run it through `start`, `handle` and `deadline`.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import ClassVar, assert_never

from clusterd.coordinator import effects as coordinator_effects
from clusterd.coordinator.machine import CoordinatorMachine
from clusterd.coordinator.membership import Context, better_leaders, stalled_members
from clusterd.coordinator.remote_sessions import RemoteSweep
from clusterd.coordinator.unleased_holders import evicted_hosts
from clusterd.executor.inputs import (
    AgentExited,
    Noticed,
    RunnerAttached,
    RunnerLost,
)
from clusterd.membership.heartbeat import LinkMessage, Renew, RenewAck, Saved
from clusterd.membership.log_progress import LogProgress
from clusterd.membership.machine import MembershipMachine
from clusterd.membership.renewals import Identity
from clusterd.model.agent import AgentName
from clusterd.model.attribute import AttributeChange
from clusterd.model.format_changes import EXIT_NOTICE_FORMAT, LINEAGE_FORMAT
from clusterd.model.helper import Helper
from clusterd.model.lineage import Lineage
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.model.note import Level, Note
from clusterd.model.pair import is_pair
from clusterd.model.random_source import RandomSource
from clusterd.model.result import OperationResult
from clusterd.model.status import Operation
from clusterd.node.address_book import AddressBook
from clusterd.node.catch_up import CatchUp
from clusterd.node.codec import Codec
from clusterd.node.dampening import Dampening
from clusterd.node.effects import (
    CallFenceAgent,
    CallTiebreaker,
    Connect,
    DescribeFenceAgents,
    Effect,
    KillFenceAgent,
    LogNote,
    RequestPlan,
    Respond,
    SendRemote,
    SetTimeouts,
    Stop,
    link_effects,
)
from clusterd.node.facts import Facts
from clusterd.node.fencing import FencingDriver, FencingOutput
from clusterd.node.helper_watch import PlannerWatch
from clusterd.node.hold_clock import HoldClock
from clusterd.node.inputs import (
    Batch,
    ClientRequest,
    FenceAgentAnswered,
    FenceAgentsDescribed,
    FilesWritten,
    GateCalled,
    GuardAttached,
    GuardFrozen,
    GuardOverdue,
    GuardReleased,
    GuardStalled,
    Input,
    LeadershipRequested,
    LinkReceived,
    Persisted,
    PersistFailed,
    PlanFailed,
    Planned,
    ProxyFilesChanged,
    ProxySpecFound,
    ProxySynced,
    RaftReceived,
    RecoveryRequested,
    ReleaseRequested,
    RemoteReceived,
    RemovalReported,
    SecretsInstalled,
    StopRequested,
    Tick,
    TiebreakerAnswered,
    VoterLinkChanged,
    VoterReceived,
)
from clusterd.node.load_balancers.reconciler import BalancerReconciler
from clusterd.node.no_quorum.divergence import DivergenceWatch, has_diverged
from clusterd.node.no_quorum.isolation import Isolation, is_private_plan
from clusterd.node.no_quorum.local_restart import LocalRestarts
from clusterd.node.no_quorum.override import Verdict, check_join
from clusterd.node.no_quorum.pair import Pair, PairOutput
from clusterd.node.no_quorum.recovery import recover
from clusterd.node.no_quorum.silence import Silence
from clusterd.node.proposer import PendingProposals, Proposer
from clusterd.node.quorum_check import check_quorum_after
from clusterd.node.raft_driver import (
    TICKS_PER_LOSS,
    RaftDriver,
    RaftOutput,
    Ticker,
    WriteTimer,
    heartbeat_ticks,
)
from clusterd.node.remote.relay import Relay
from clusterd.node.resource_host import ResourceHost
from clusterd.node.rollback_check import step_unless_rolled_back, verify_log
from clusterd.node.settings import NodeSettings
from clusterd.node.state_machine import StateMachine
from clusterd.node.timing import LocalTiming, TimingFollower
from clusterd.raft.follower import LEADER_MESSAGE_RULES
from clusterd.raft.machine import RaftConfig, RaftMachine, Restored
from clusterd.raft.message import Message, MessageKind
from clusterd.safety.lease import lease_base
from clusterd.safety.pair_mode import Mode
from clusterd.state.command import (
    ChangeSessions,
    EndFencing,
    ReportProxy,
    SetAttributes,
    SetHold,
    SetVote,
    single_commands,
)
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted
from clusterd.state.timing import takeover_timing

MAX_INFLIGHT_APPENDS = 16
"""Unacknowledged append messages per follower.

Later entries are combined into one message, and the limit bounds what must be resent
after a loss.
"""
_FOLLOWER_RESPONSES = (MessageKind.HEARTBEAT_RESP, MessageKind.APP_RESP)


class NodeMachine:
    """One cluster node. `now` (boot-time clock) and `wall` are in seconds."""

    _PAIR: ClassVar[type[Pair]] = Pair
    _ISOLATION: ClassVar[type[Isolation]] = Isolation
    """The simulator's mutants replace these two."""

    def __init__(
        self,
        settings: NodeSettings,
        codec: Codec,
        restored: Restored,
        rng: RandomSource,
        now: float,
    ) -> None:
        """Restore the node from its saved log; call `start` before anything else."""
        timing = settings.timing
        self.settings = settings
        """Its `timing` follows the log, and is the one in force."""
        initial = Replicated()
        if restored.snapshot is not None and restored.snapshot.data:
            initial = codec.state_from_bytes(restored.snapshot.data)
        self._state_machine = StateMachine(codec, initial)
        self._state_machine.append(restored.entries)
        self._timing = TimingFollower(timing, self._state_machine, now)
        config = RaftConfig(
            id=settings.raft_id,
            election_ticks=TICKS_PER_LOSS,
            heartbeat_ticks=heartbeat_ticks(timing),
            max_entries_bytes=settings.append_bytes,
            max_inflight=MAX_INFLIGHT_APPENDS,
            acks_commit_updates=False,
            async_storage_writes=True,
        )
        self._address_book = AddressBook(settings.seeds)

        def begin(found: Restored) -> RaftMachine:
            return RaftMachine(config, found, rng)

        self._driver = RaftDriver(
            settings, begin, restored, self._state_machine, self._address_book
        )
        identity = Identity(
            name=settings.name,
            raft_id=settings.raft_id,
            instance=settings.instance,
            version=settings.version,
        )
        self._membership = MembershipMachine(identity, timing, now)
        self._balancers = BalancerReconciler(settings.name)
        self._may_sync_proxies = False
        self._last_restored = restored.entries[-1].index if restored.entries else 0
        self._coordinator = CoordinatorMachine(settings.name)
        self._planner = PlannerWatch()
        self._fencing = FencingDriver(rng)
        self._silence = Silence(self._membership.peers, now)
        self._pair = self._PAIR(
            settings,
            self._driver,
            self._state_machine,
            self._context,
            self._silence,
            rng,
        )
        self._divergence = DivergenceWatch()
        self._fence_agents: frozenset[AgentName] = frozenset()
        self._proposer = Proposer(
            PendingProposals(f"{settings.name}/{settings.instance}"),
            self._driver,
            self._state_machine,
        )
        self._host = ResourceHost(
            settings,
            self._membership,
            lambda: self.state,
            self._submit_result,
            now,
        )
        self._isolation = self._ISOLATION(
            self._host,
            self._silence,
            self._context,
            self._proposer.submit_report,
            settings.instance,
        )
        self._restarts = LocalRestarts(settings.name, self._host, self._proposer, now)
        self._membership.is_idle = lambda: self._host.needs_no_log
        self._relay = Relay(
            f"{settings.name}/{settings.instance}",
            self._proposer,
            self._membership.peers,
        )
        self._remote_sweep = RemoteSweep()
        self._dampening = Dampening()
        self._holds = HoldClock()
        self._replay_to = restored.hard_state.commit
        self._leader_term = 0
        self._leader_at = self._started_at = now
        self._is_exiting = False
        self._catch_up = CatchUp()
        self._peers: dict[NodeName, str] = {}
        self._seen_state: Replicated | None = None
        self._write_timer = WriteTimer(timing.loss)
        self._ticker = Ticker(self._driver, self._write_timer, timing.loss, now)
        self._now = now
        self._wall = 0.0

    @property
    def state(self) -> Replicated:
        """This node's copy of the replicated state."""
        return self._state_machine.state

    @property
    def timing(self) -> LocalTiming:
        """This node's timing, which differs from the profile during a change."""
        return self._timing.current

    @property
    def voters(self) -> frozenset[int]:
        """The Raft IDs of all current voters."""
        return frozenset().union(*self._driver.voters)

    @property
    def raft_member_ids(self) -> frozenset[int]:
        """The Raft IDs of all voters and learners."""
        return self._driver.member_ids

    @property
    def has_single_voter_set(self) -> bool:
        """Whether Raft is not in a joint configuration."""
        return len(self._driver.voters) == 1

    @property
    def saved(self) -> Saved:
        """The position up to which this node's log is durable."""
        return self._driver.saved

    @property
    def is_log_verified(self) -> bool:
        """Whether this node's log has passed the check in `rollback_check`."""
        return self._driver.is_log_verified

    @property
    def lineage(self) -> Lineage | None:
        """What this node tells its peers about its log; None before log format 4."""
        if self.state.format < LINEAGE_FORMAT:
            return None
        term = self._driver.term if self._live_leader(self._now) else 0
        return self._pair.lineage(term)

    def is_diverged_peer(self, peer: NodeName, theirs: Lineage | None) -> bool:
        """Tell whether a removed peer has a diverged log, and no successor."""
        is_name_free = self.state.member(peer) is None
        return is_name_free and has_diverged(self.state, peer, theirs)

    def saved_position_of(self, node: NodeName) -> Saved | None:
        """Return the furthest durable log position that a peer has reported."""
        return self._membership.peers.get(node).saved

    def facts(self, now: float) -> Facts:
        """Return the node-local status as of `now`."""
        leader = self._live_leader(now)
        is_current = self._catch_up.is_done(self._driver.term, self.state.index)
        # Remote members send their heartbeats only to voters.
        heard = self.state.members if self._has_vote else self.state.full_members
        others = [m.name for m in heard if m.name != self.settings.name]
        exiting = [e for e in others if self._membership.peers.get(e).is_exiting]
        if self._is_exiting:
            exiting.append(self.settings.name)
        context = replace(self._context(), now=now)
        return Facts(
            is_leader=self._driver.is_leader,
            is_raft_member=self.settings.raft_id in self._driver.member_ids,
            has_former_voters=self._driver.has_former_voters,
            leader=leader if is_current else None,
            is_catching_up=leader is not None and not is_current,
            leader_age=0.0 if leader else now - self._leader_at,
            is_behind=self._catch_up.is_behind(self.state.index),
            is_coordinator=self._coordinator.is_in_charge,
            settled=self._coordinator.is_settled,
            lease_valid=self._host.lease.is_valid(now),
            is_releasing=self._host.lease.is_releasing,
            is_frozen=self._host.lease.is_frozen,
            has_filter=self._membership.has_filter,
            heard_ages=self._membership.peers.ages(others, now),
            term=self._driver.term,
            stalled=self._membership.stalled_members(now),
            overdue=self._membership.overdue_helpers(now),
            diverged=self._divergence.peers(self.state, now),
            write_times=self._membership.write_times(now),
            broken_links=self._membership.broken_links(now),
            longest_gap=self._membership.longest_gap.value(now),
            longest_write=self._write_timer.longest.value(now),
            pair_mode=self.pair_mode(now),
            takeover=self._pair.view(context, self._restarts.failed),
            tiebreaker=self._pair.tiebreaker_reports(context),
            isolated=self._isolation.state,
            untested_for=self._pair.untested_for(now),
            uptime=now - self._started_at,
            exiting=frozenset(exiting),
            is_unadmitted=not (self.settings.is_witness or self._host.is_admitted),
        )

    def pair_mode(self, now: float) -> Mode:
        """Return this node's row of the table in `safety.pair_mode`."""
        return self._pair.mode(replace(self._context(), now=now))

    def may_stop(self, now: float) -> bool:
        """Tell whether the daemon should exit now, after `StopRequested`."""
        context = replace(self._context(), now=now)
        return self._pair.may_stop(context) and self._isolation.may_stop()

    @property
    def _has_vote(self) -> bool:
        own = self.state.member(self.settings.name)
        return own is not None and own.has_vote

    @property
    def is_leader(self) -> bool:
        """Whether this node is Raft's leader."""
        return self._driver.is_leader

    @property
    def is_in_charge(self) -> bool:
        """Whether this node leads, and has begun to coordinate in this term."""
        return self._coordinator.is_in_charge

    def hears_leader(self, now: float) -> bool:
        """Tell whether this node hears a leader; that costs much less than `facts`."""
        return self._live_leader(now) is not None

    def _live_leader(self, now: float) -> NodeName | None:
        """Return the leader, unless it was silent for the longest election timeout.

        A voter forgets such a leader when it campaigns, but a learner never campaigns.
        """
        if self._is_leader_silent(now) and not self._driver.is_leader:
            return None
        return self._address_book.name(self._driver.leader)

    def _is_leader_silent(self, now: float) -> bool:
        return now - self._leader_at > 2 * self.settings.timing.loss

    def _set_catch_up_target(self, term: int) -> None:
        if self._driver.is_leader:
            self._catch_up.set_target(term, self._driver.saved)
        elif (leader := self._live_leader(self._now)) is not None:
            peer, loss = self._membership.peers.get(leader), self.settings.timing.loss
            if peer.ever_heard and self._now - peer.heard_at <= loss:
                self._catch_up.set_target(term, peer.saved)

    @property
    def dampened(self) -> tuple[AttributeChange, ...]:
        """The attribute changes that this node is still delaying."""
        return self._dampening.waiting

    def start(self, now: float, wall: float) -> list[Effect]:
        """Replay the log and return the initial effects."""
        self._now, self._wall = now, wall
        self._host.set_time(now, wall)
        effects = [*self._apply_timing(), *self._on_state_changed()]
        effects.extend(self._process_raft_output(self._driver.drain()))
        timing, own = self.settings.timing, self.state.member(self.settings.name)
        if own is not None and own.state is MemberState.LOST:
            timing = takeover_timing(self.state, own, timing)
        self._host.lease.allow_for_earlier_starts(now + timing.lease)
        return effects

    def deadline(self) -> float:
        """Return when to call `handle(Tick())` at the latest."""
        due = self._ticker.deadline()
        for each in (
            self._membership.deadline(),
            self._host.deadline(),
            self._coordinator.deadline(),
            self._fencing.deadline(),
            self._proposer.deadline(),
            self._relay.deadline(),
            self._remote_sweep.deadline(),
            self._dampening.deadline(),
            self._balancers.deadline(),
            self._isolation.deadline(),
        ):
            if each is not None and each < due:
                due = each
        return due

    def handle(self, event: Input, now: float, wall: float) -> list[Effect]:
        """Process one input and return the effects to perform, in order."""
        self._now, self._wall = now, wall
        self._host.set_time(now, wall)
        self._ticker.run_quiet_ticks(now)
        effects = self._dispatch(event)
        is_done = (
            self._proposer.is_idle
            and not self._driver.has_ready
            and self._relay.deadline() is None
            and not self._isolation.has_work
        )
        while not is_done:
            if self._isolation.has_work:
                effects.extend([*self._isolation.flush(), *self._dispatch_operations()])
            if self._driver.has_ready:  # First, so a deposed leader proposes nothing.
                effects.extend(self._process_raft_output(self._driver.drain()))
            effects.extend(self._relay.flush(self.state, now))
            effects.extend(self._proposer.flush(now))
            is_done = not self._driver.has_ready and not self._isolation.has_work
        if self._driver.is_leader:
            self._leader_at = now
        if not self._catch_up.has_target(term := self._driver.term):
            self._set_catch_up_target(term)
        self._write_timer.begin(self._driver.last_write_id, now)
        return effects

    def _step_raft(self, message: Message) -> list[Effect]:
        effects = step_unless_rolled_back(self._driver, message, self.state)
        if (
            message.kind in LEADER_MESSAGE_RULES
            and message.sender == self._driver.leader
        ):
            if self._is_leader_silent(self._now):
                self._catch_up.restart()
            self._leader_at = self._now
        elif message.kind in _FOLLOWER_RESPONSES and self._driver.is_leader:
            match = self._driver.match_of(message.sender)
            progress = self._membership.log_progress
            progress.record(message.sender, match, self.state.index, self._now)
        return effects

    def _watch_replication(self) -> None:
        """As leader, name the stalled followers; hand over if that would help them."""
        progress = self._membership.log_progress
        progress.note_leading(self._now, self.settings.timing.loss)
        progress.snapshot_time = self._driver.snapshot_time
        context = self._context()
        self._membership.stalled = stalled_members(context)
        if successors := better_leaders(context):
            self._driver.transfer_leadership(self.state.index - 1, successors)

    def _dispatch(self, event: Input) -> list[Effect]:
        match event:
            case Tick():
                return self._tick()
            case Batch(inputs):
                return [effect for each in inputs for effect in self._dispatch(each)]
            case RemoteReceived():
                return self._receive_from_remote(event)
            case RaftReceived(sender=sender) | LinkReceived(sender=sender) if (
                self.state.is_remote(sender)
            ):
                return []  # The transport should not have let it through.
            case RaftReceived(message=message) if self._pair.drops(message):
                return []
            case RaftReceived(sender=sender, message=message):
                # Drop messages with a false sender ID, and those addressed to a removed
                # member that had this node's name.
                is_for_us = message.to == self.settings.raft_id
                if is_for_us and self._address_book.verify_sender(
                    message.sender, sender
                ):
                    return self._step_raft(message)
                return []
            case LinkReceived(sender=sender, message=message):
                return self._on_link_message(sender, message)
            case Persisted(correlation_id=correlation_id):
                self._write_timer.end(correlation_id, self._now)
                return self._process_raft_output(self._driver.persisted(correlation_id))
            case PersistFailed(reason=reason):
                self._driver.transfer_leadership()
                last = self._process_raft_output(self._driver.drain())
                return [*last, Stop(reason=reason, restart=False)]
            case RunnerAttached():
                self._balancers.on_runner(event)
                return [*self._host.on_runner(event), *self._run_balancers()]
            case RunnerLost():
                self._balancers.on_runner(None)
                return self._host.on_runner(event)
            case AgentExited() | Noticed():
                return [*self._host.on_runner(event), *self._restart_in_place()]
            case FilesWritten() | SecretsInstalled():
                self._host.on_stored(event)
                is_replayed = self.state.index >= self._replay_to
                return self._dispatch_operations() if is_replayed else []
            case ProxySynced() | GateCalled() | ProxyFilesChanged() | ProxySpecFound():
                self._balancers.handle(event, self._now)
                return self._run_balancers()
            case (
                GuardAttached()
                | GuardStalled()
                | GuardReleased()
                | GuardFrozen()
                | GuardOverdue()
            ):
                self._host.on_guard(event)
                return self._renew_lease()
            case Planned() | PlanFailed() if is_private_plan(event):
                return self._isolation.on_plan(event)
            case TiebreakerAnswered():
                return self._route(self._pair.on_tiebreaker(event, self._context()))
            case StopRequested():
                self._is_exiting = True
                self._pair.begin_stop(self._now)
                self._isolation.begin_stop()
                if self.state.format >= EXIT_NOTICE_FORMAT:
                    self._membership.announce_exit(self._now)
                return self._tick()
            case RemovalReported(reporter):
                self._pair.on_removed(reporter)
                return self._isolation.on_removed()
            case Planned(correlation_id=correlation_id, transition=transition):
                self._planner.on_plan(correlation_id, self._now)
                context = self._coordinator_context()
                return self._route_coordinator_effects(
                    self._coordinator.planned(correlation_id, transition, context)
                )
            case PlanFailed():
                return self._on_plan_failed(event)
            case FenceAgentAnswered(run=run, answer=answer):
                context = self._context()  # Each fencer ignores the other's runs.
                return [
                    *self._route(self._fencing.on_agent_result(run, answer, context)),
                    *self._route(self._pair.on_fence_result(run, answer, context)),
                ]
            case FenceAgentsDescribed(traits=traits):
                self._fencing.set_traits(traits)
                self._pair.set_traits(traits)
                return self._run_fencing()
            case ClientRequest():
                return self._handle_client_request(event)
            case RecoveryRequested() | LeadershipRequested() | ReleaseRequested():
                return self._handle_local_request(event)
            case VoterReceived() | VoterLinkChanged():
                return []  # Only a remote member gets these.
            case _:
                assert_never(event)

    def _on_plan_failed(self, failed: PlanFailed) -> list[Effect]:
        """Plan again; if new planners fail too, let another node coordinate."""
        number = failed.correlation_id
        wanted = self._coordinator.plan_failed(number, failed.error)
        effects = self._route_coordinator_effects(wanted)
        online = [e for e in self.state.full_members if e.state is MemberState.ONLINE]
        if self._planner.on_failure(number) and self._driver.transfer_leadership(
            among=online
        ):
            text = "the scheduler process keeps failing; transferring leadership"
            note = Note(name="planner-unusable", level=Level.ERROR, text=text)
            effects.append(LogNote(note=note))
        return effects

    def _receive_from_remote(self, event: RemoteReceived) -> list[Effect]:
        state, message = self.state, event.message
        member = state.member(event.sender)
        if member is None or not member.is_remote or member.raft_id != event.member_id:
            return []
        if isinstance(message, Renew):
            is_granted = self._membership.receive_remote(member, message, self._now)
            if is_granted is None:
                return []
            ack = self._remote_ack(message, is_granted=is_granted)
            return [SendRemote(to=member.name, message=ack)]
        if self.settings.is_witness:
            return []  # It has no secrets to send with a view.
        return self._relay.receive(member, message, state, self._now, self._wall)

    def _remote_ack(self, renew: Renew, *, is_granted: bool) -> RenewAck:
        leader = None if self.settings.is_witness else self._live_leader(self._now)
        return RenewAck(
            sender=self.settings.name,
            session=renew.session,
            sequence=renew.sequence,
            sent_at=renew.sent_at,
            granted=is_granted
            and self._driver.is_log_verified
            and self._driver.may_lead,
            raft_id=self.settings.raft_id,
            voters=self._driver.voters,
            leader=leader or "",
            applied=self.state.index,
            view=self._relay.view_index(renew.sender),
        )

    def _sweep_remotes(self) -> list[Effect]:
        """Examine the next few remote members for eviction, fencing and admission."""
        context = self._context()
        members = self._remote_sweep.next_members(
            context, skips_healthy=not self._fencing.has_fabric_devices
        )
        if not members:
            return []
        awaiting = self._fencing.awaiting_unfencing(self.state, members)
        context = replace(context, awaiting_unfencing=awaiting)
        if (changes := self._remote_sweep.due_changes(context, members)) is not None:
            self._proposer.submit_coordinator_command(changes, self._now)
        return self._route(self._fencing.examine_remotes(context, members))

    def _on_link_message(self, sender: NodeName, message: LinkMessage) -> list[Effect]:
        verdict, outputs = self._pair.on_heartbeat(sender, message)
        if verdict is Verdict.SETTLING:
            return self._route(iter(outputs))
        is_diverged_peer = verdict is Verdict.DIVERGED
        intercepted = self._divergence.intercept(
            sender,
            message,
            self.state,
            self.settings,
            self._now,
            is_diverged_peer=is_diverged_peer,
        )
        if intercepted is not None:
            return [*self._route(iter(outputs)), *intercepted]
        acks = link_effects(self._membership.receive(sender, message, self._now))
        if isinstance(message, RenewAck):
            # Those after the majority add nothing, once they have verified the log.
            is_surplus = self._host.lease.covers(message.sent_at)
            return [] if is_surplus and self.is_log_verified else self._renew_lease()
        is_leader = sender == self._address_book.name(self._driver.leader)
        if is_leader and self._membership.join_round(self._now):
            return [*self._tick(), *acks]
        if self._coordinator.is_in_charge and self._may_decide_on(message):
            return [*acks, *self._tick()]
        return [*acks]

    def _may_decide_on(self, report: Renew) -> bool:
        """Tell whether a report may complete an eviction or begin a takeover wait."""
        limit, refused = self.settings.timing.evicts_after, report.refusals
        return any(
            report.heard.get(each.name, 0.0) > limit
            if each.state is MemberState.ONLINE
            else each.state is MemberState.LOST and bool(refused)
            for each in self.state.full_members
        )

    def _tick(self) -> list[Effect]:
        self._ticker.run_due_ticks(self._now)
        effects = [*self._check_slow_disk(), *self._driver.save_commit()]
        if self.settings.is_witness and self._driver.is_leader:
            # A witness leads only briefly, when it alone has the newest entries.
            self._driver.transfer_leadership()
        self._membership.saved = self._driver.saved
        self._membership.lineage = self.lineage
        self._membership.write_time = self._write_timer.write_time(self._now)
        if self._has_vote and self._live_leader(self._now) is not None:
            self._membership.remote_silence.note_listening(self._now)
        if self._driver.is_leader:
            self._watch_replication()
        is_overdue = self._planner.is_overdue(self._now)
        self._membership.set_overdue(Helper.PLANNER, is_overdue=is_overdue)
        is_in_charge = self._coordinator.is_in_charge
        self._membership.evicted = evicted_hosts(self.state) if is_in_charge else ()
        renewals = self._membership.tick(self._now)
        if renewals and self._driver.is_leader:
            self._driver.send_heartbeats()
            self._membership.lead_round()
        effects.extend(link_effects(renewals))
        effects.extend(self._renew_lease())
        if self._timing.is_changing:
            self._confirm_timing()
        effects.extend(self._host.tick())
        effects.extend(self._run_balancers())
        self._driver.reconcile_voters()
        self._driver.retry_snapshots(self._now)
        effects.extend(self._driver.compact_if_idle(self._now))
        if self._coordinator.is_in_charge:
            wanted = self._coordinator.tick(self._coordinator_context())
            effects.extend(self._route_coordinator_effects(wanted))
            effects.extend(self._run_fencing())
            if self.state.remotes or self._remote_sweep.deadline() is not None:
                effects.extend(self._sweep_remotes())
        else:
            effects.extend(self._route(self._pair.take_over(self._context())))
        self._silence.note_running(self._now)
        if self._pair.is_needed:
            due = self._pair.tick(
                self._context(),
                has_quorum=self._is_current(),
                is_coordinator=self._coordinator.is_in_charge,
            )
            effects.extend(self._route(due))
        effects.extend([*self._update_isolation(), *self._restart_in_place()])
        for stable in self._dampening.pop_due(self._now):
            if not self._isolation.take_attributes(stable):
                self._proposer.submit_report(stable, self._now)
        return effects

    def _update_isolation(self) -> list[Effect]:
        if self.state.index < self._replay_to or self._isolation.is_idle(self.state):
            return []
        return self._isolation.update(
            has_quorum=self._is_current(), is_unanswered=self._pair.is_unanswered
        )

    def _is_current(self) -> bool:
        """Tell whether this node has a leader, and has applied what it had missed."""
        has_leader = self._live_leader(self._now) is not None
        return has_leader and self._catch_up.is_done(
            self._driver.term, self.state.index
        )

    def _submit_result(self, result: OperationResult, now: float, running: int) -> None:
        if not self._isolation.take_result(result):
            self._restarts.submit_result(result, now, running)

    def _restart_in_place(self) -> list[Effect]:
        if self._restarts.is_idle or self.state.index < self._replay_to:
            return []
        return self._restarts.poll(
            self.state,
            self._membership.boot,
            self._now,
            may_begin=self._pair.restarts_in_place,
            is_isolated=self._isolation.state is not None,
        )

    def _handle_client_request(self, request: ClientRequest) -> list[Effect]:
        """Validate and propose a client's command; dampened attributes are delayed."""
        command, correlation_id = request.command, request.correlation_id
        refused = (
            self._divergence.check_command(
                command, self.state, self.settings.name, self._now
            )
            or check_quorum_after(command, self._context())
            or check_join(command, self.state)
        )
        if refused:
            return [Respond(correlation_id=correlation_id, reply=refused)]
        if isinstance(command, SetAttributes):
            at_once = self._dampening.submit(command, self.state, self._now)
            if at_once is None or self._isolation.take_attributes(at_once):
                accepted = Accepted(index=self.state.index)
                return [Respond(correlation_id=correlation_id, reply=accepted)]
            command = at_once
        if (taken := self._pair.handle_request(request, self._context())) is not None:
            return self._route(taken)
        return self._proposer.submit_request(
            replace(request, command=command), self._now
        )

    def _check_slow_disk(self) -> list[Effect]:
        """Log a slow write, and transfer leadership to a node that is further ahead."""
        elapsed = self._write_timer.poll_slow_write(self._now)
        if elapsed is None:
            return []
        text = f"Raft log write pending for {elapsed:.1f} s"
        if self._driver.transfer_leadership(beyond=self._driver.saved_to):
            text += "; transferring leadership"
        return [LogNote(note=Note(name="disk-slow", level=Level.WARNING, text=text))]

    def _process_raft_output(self, output: RaftOutput) -> list[Effect]:
        """React to applied commands and leadership changes."""
        self._membership.refuse(self._state_machine.evicted(), self._driver.saved_to)
        self._membership.set_voters(self._driver.voters, self._now)
        self._pair.on_log_applied(self._now)
        effects = list(output.effects)
        if self.state is not self._seen_state:  # By entries, or by a snapshot.
            effects.extend(self._on_state_changed())
        if self._host.lease.postpones_reset and not self._pair.renews_alone:
            effects.extend(self._renew_lease())  # Before the new entry is saved.
        self._membership.report_new_refusals(self._now)
        if output.has_restored:
            self._host.operations.resync()
            self._relay.recheck_views()
        self._time_holds(output)
        for applied in output.applied:
            is_live = applied.after.index > self._replay_to
            effects.extend(self._proposer.on_applied(applied, is_live=is_live))
            self._relay.on_applied(applied)
            isolation_effects = self._isolation.on_applied(applied.command)
            if is_live:
                effects.extend(isolation_effects)
            if applied.is_duplicate:
                continue
            self._host.operations.on_command(applied.command)
            if isinstance(applied.command, EndFencing) and applied.command.proves:
                # Heartbeats from before the fencing must not readmit the node.
                self._membership.peers.mark_fenced(applied.command.target)
            if isinstance(applied.command, ChangeSessions):
                self._remote_sweep.on_committed(self._now)
            for command in single_commands(applied.command):
                wanted = self._coordinator.applied(command, self._coordinator_context())
                effects.extend(self._route_coordinator_effects(wanted))
        effects.extend(self._track_leadership())
        if output.applied:
            effects.extend([*self._run_fencing(), *self._update_isolation()])
        if self.state.index >= self._replay_to:
            effects.extend(self._dispatch_operations())
        return effects

    def _time_holds(self, output: RaftOutput) -> None:
        """Start the timers of new holds, unless this node learns of them late."""
        for each in output.applied:
            if (
                isinstance(each.command, SetHold)
                and not each.is_duplicate
                and self._catch_up.is_done(self._driver.term, each.after.index - 1)
            ):
                self._holds.begin(each.command.hold, self._now)
        if output.applied:
            self._holds.retain(self.state)

    def _on_state_changed(self) -> list[Effect]:
        """Pass the new replicated state to the components that depend on it."""
        self._seen_state = self.state
        self._membership.set_members(self.state.members)
        self._address_book.update(self.state.full_members)
        if self.state.index >= self._replay_to and is_pair(self.state.full_members):
            self._restarts.on_state(self.state)
        return [
            *(self._apply_timing() if self._timing.update(self._now) else ()),
            *self._renew_lease(),
            *self._update_connections(),
            *self._describe_fence_agents(),
        ]

    def _apply_timing(self) -> list[Effect]:
        """Set every timer that depends on the timing profile."""
        local = self.timing
        timing = local.in_force
        self.settings = replace(self.settings, timing=timing)
        self._membership.set_timing(timing, self._now)
        self._host.lease.length = local.lease
        self._write_timer.loss = timing.loss
        self._driver.set_timing(local.fastest, timing.loss)
        self._retime_ticker()
        timeouts = SetTimeouts(
            heartbeat=timing.heartbeat,
            slowest_heartbeat=local.slowest.heartbeat,
            lease=local.lease,
        )
        return [timeouts]

    def _retime_ticker(self) -> None:
        """Tick for the fastest follower as leader, otherwise for the slowest leader."""
        local = self.timing
        timing = local.fastest if self._driver.is_leader else local.in_force
        self._ticker.set_loss(timing.loss, self._now)

    def _confirm_timing(self) -> None:
        acks = self._membership.acked.items()
        acked = {self._membership.raft_id(name): at for name, at in acks}
        base = lease_base(self._driver.voters, acked)
        own = self.settings.raft_id
        if command := self._timing.confirmation(own, base, self._now, self._wall):
            self._proposer.submit_report(command, self._now)

    def _describe_fence_agents(self) -> list[Effect]:
        """Request the fence agents' metadata ahead of any fencing."""
        devices = self.state.configuration.devices
        agents = frozenset(each.agent for each in devices)
        if agents == self._fence_agents:
            return []
        self._fence_agents = agents
        return [DescribeFenceAgents(agents=agents)]

    def _update_connections(self) -> list[Effect]:
        wanted = {m.raft_id for m in self.state.full_members} | self._driver.member_ids
        if not self.state.members:
            wanted |= set(self.settings.seeds)
        peers = self._address_book.addresses(wanted)
        if peers == self._peers:
            return []
        self._peers = peers
        return [Connect(peers=peers)]

    def _dispatch_operations(self) -> list[Effect]:
        """Pass this node's scheduled operations to the executor."""
        has_balancers = self._balancers.is_needed(self.state)

        def waits(operation: Operation) -> bool:
            return has_balancers and self._waits_for_balancer(operation)

        effects = self._host.dispatch_operations(
            lambda each: self._isolation.holds_back(each) or waits(each)
        )
        effects.extend(self._isolation.dispatch_operations(waits))
        if has_balancers:
            effects.extend(self._reconcile_balancers())
        return effects

    def _run_balancers(self) -> list[Effect]:
        """Let the load balancers act on a timer or an input, and release operations."""
        if (
            self._balancers.is_needed(self.state)
            and self.state.index >= self._replay_to
        ):
            return self._dispatch_operations()
        return []

    def _waits_for_balancer(self, operation: Operation) -> bool:
        has_lease = not self._host.lease.is_over(self._now)
        return self._balancers.must_wait(
            self._isolation.observed(self.state),
            operation,
            self._now,
            has_lease=has_lease,
        )

    def _reconcile_balancers(self) -> list[Effect]:
        # The saved commit index can be behind the state that an earlier daemon gave
        # the proxies. They must not go back to that of the replay.
        self._may_sync_proxies = (
            self._may_sync_proxies
            or self.state.index >= self._last_restored
            or not self._state_machine.commands()
        )
        effects: list[Effect] = []
        for each in self._balancers.reconcile(
            self._isolation.observed(self.state),
            self._now,
            self._wall,
            may_sync=self._may_sync_proxies and not self.settings.is_witness,
        ):
            if isinstance(each, ReportProxy):
                self._proposer.submit_report(each, self._now)
            else:
                effects.append(LogNote(note=each) if isinstance(each, Note) else each)
        return effects

    def _track_leadership(self) -> list[Effect]:
        term = self._driver.term if self._driver.is_leader else 0
        if term == self._leader_term:
            return []
        self._leader_term = term
        self._retime_ticker()
        self._proposer.drop_coordinator_commands()
        self._remote_sweep = RemoteSweep()
        self._planner.on_leadership_change()
        self._membership.log_progress = LogProgress(self._now)
        self._membership.stalled = ()
        if not term:
            self._coordinator.follow()
            self._fencing.step_down()
            return []
        if self.settings.is_witness:
            return []
        return self._route_coordinator_effects(self._coordinator.lead(term, self._wall))

    def _renew_lease(self) -> list[Effect]:
        """Extend the lease from the acknowledgements; run operations waiting for it."""
        effects: list[Effect] = []
        effects.extend(verify_log(self._driver, self._membership, self.state))
        # While a member is missing, the full timeout gives it time to start: an early
        # leader would evict or fence it sooner, and place the resources without it.
        is_waiting = self._driver.awaits_first_election and self.is_log_verified
        if is_waiting and self._membership.has_heard_all:
            self._driver.schedule_first_election()
        effects.extend(
            self._host.renew_lease(self._driver.voters, alone=self._pair.renews_alone)
        )
        for report in self._host.take_reports():
            self._proposer.submit_report(report, self._now)
        if self._host.has_unblocked_operations:
            effects.extend(self._dispatch_operations())
        return effects

    def _handle_local_request(
        self, event: RecoveryRequested | LeadershipRequested | ReleaseRequested
    ) -> list[Effect]:
        """Handle an operator request that does not go through the log."""
        if isinstance(event, RecoveryRequested):
            has_leader = self.hears_leader(self._now)
            return self._route(
                recover(event, self._driver, self._context(), has_leader=has_leader)
            )
        if isinstance(event, LeadershipRequested):
            self._driver.request_leadership()
            return []
        self._driver.transfer_leadership()
        self._host.forfeit_session()
        return self._renew_lease()

    def _route_coordinator_effects(
        self, wanted: list[coordinator_effects.Effect]
    ) -> list[Effect]:
        effects: list[Effect] = []
        for each in wanted:
            match each:
                case coordinator_effects.Propose(command=command):
                    self._proposer.submit_coordinator_command(command, self._now)
                case coordinator_effects.Plan():
                    self._planner.on_request(each.correlation_id, each.state, self._now)
                    request = RequestPlan(
                        correlation_id=each.correlation_id,
                        state=each.state,
                        transition=each.transition,
                    )
                    effects.append(request)
                case coordinator_effects.LogNote(note=note):
                    effects.append(LogNote(note=note))
        return effects

    def _run_fencing(self) -> list[Effect]:
        """Advance the pending fencings if this node is the coordinator."""
        if not self._coordinator.is_in_charge:
            return []
        state = self.state
        targets = [m.name for m in state.full_members if state.fencing_of(m.name)]
        if targets == [self.settings.name]:
            self._driver.transfer_leadership()  # Let another node fence this one.
        return self._route(self._fencing.reconcile(self._context(), self._leader_term))

    def _route(self, wanted: Iterator[FencingOutput | PairOutput]) -> list[Effect]:
        """Act on each output of the fencer or of `no_quorum` before it resumes."""
        effects: list[Effect] = []
        for each in wanted:
            match each:
                case CallFenceAgent() | KillFenceAgent() | CallTiebreaker() | Respond():
                    effects.append(each)
                case Note():
                    effects.append(LogNote(note=each))
                case RaftOutput():
                    effects.extend(self._process_raft_output(each))
                case SetVote():
                    self._proposer.submit_report(each, self._now)
                case _:
                    self._proposer.submit_coordinator_command(each, self._now)
        return effects

    def _coordinator_context(self) -> Context:
        context = self._context()
        state = self._holds.corrected(context.state, self._now, self._wall)
        return context if state is context.state else replace(context, state=state)

    def _context(self) -> Context:
        return Context(
            node=self.settings.name,
            state=self.state,
            membership=self._membership,
            voters=self._driver.voters,
            timing=self.settings.timing,
            now=self._now,
            wall=self._wall,
            awaiting_unfencing=self._fencing.awaiting_unfencing(
                self.state, self.state.full_members
            ),
        )
