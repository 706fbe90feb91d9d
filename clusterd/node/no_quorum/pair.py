"""The rules for two voters: the lease, the vote during an absence, and the takeover.

Two voters commit nothing without each other. So neither can start the other's resources
just because time has passed, and a node may renew its own lease, until its log says
that this has changed. See docs/decisions/node-pair-lease.md.
"""

from collections.abc import Iterator, Mapping
from itertools import chain
from typing import TypeAlias

from clusterd.coordinator.membership import Context, is_reachable
from clusterd.fencing.agent_result import Answer
from clusterd.fencing.traits import AgentTraits
from clusterd.membership.machine import MembershipMachine
from clusterd.model.agent import AgentName
from clusterd.model.format_changes import PAIR_FORMAT
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName
from clusterd.model.random_source import RandomSource
from clusterd.model.tiebreaker import TiebreakerReport, TiebreakerRound
from clusterd.node.effects import Respond
from clusterd.node.inputs import ClientRequest, TiebreakerAnswered
from clusterd.node.no_quorum.silence import Silence
from clusterd.node.no_quorum.takeover import (
    TakeoverOutput,
    TwoNodeTakeover,
    with_eviction,
    without_vote_of,
)
from clusterd.node.no_quorum.tiebreaker import Tiebreaker, TiebreakerOutput
from clusterd.node.raft_driver import RaftDriver, RaftOutput
from clusterd.node.settings import NodeSettings
from clusterd.node.state_machine import StateMachine
from clusterd.state.command import Release, SetTiebreaker, SetVote, StartFencing
from clusterd.state.local_view import TakeoverView
from clusterd.state.pair import partner_of
from clusterd.state.replicated import Replicated

REPROPOSE_INTERVAL = 2.0

PairOutput: TypeAlias = (
    TiebreakerOutput | TakeoverOutput | SetVote | RaftOutput | Respond
)


class Pair:
    """Applies those rules on one node; with other voters, it does nothing."""

    def __init__(
        self,
        settings: NodeSettings,
        driver: RaftDriver,
        log: StateMachine,
        membership: MembershipMachine,
        silence: Silence,
        rng: RandomSource,
    ) -> None:
        self._name, self._raft_id = settings.name, settings.raft_id
        self._driver, self._log, self._membership = driver, log, membership
        self._silence = silence
        self._takeover = TwoNodeTakeover(driver, rng, self._tiebreaker_obstacle)
        self._tiebreaker = Tiebreaker(settings)
        self._voters = frozenset().union(*driver.voters)
        self._armed = ""
        self._is_stopping = False
        self._vote_due = self._campaign_due = float("-inf")

    # The lease.

    @property
    def renews_alone(self) -> bool:
        """Whether no other node can act on the end of this node's lease."""
        return (
            self._driver.is_in_every_majority
            and self._log.state.format >= PAIR_FORMAT
            and self._contested_round() is None
            and not self._has_missed_a_takeover()
        )

    def on_log_applied(self, now: float) -> None:
        """Count the peers' leases from now, if they may have renewed alone so far.

        They stopped when they appended the change, which is before it was applied here.
        """
        current = self._log.state.tiebreaker
        armed = current.token if current and current.is_armed else ""
        voters = frozenset().union(*self._driver.voters)
        if voters != self._voters or armed not in ("", self._armed):
            self._membership.assume_acknowledged(now)
        self._voters, self._armed = voters, armed

    def _contested_round(self) -> TiebreakerRound | None:
        """Return a round, applied or only appended, that the partner may have won."""
        appended = (
            each.round
            for each in self._log.commands()
            if isinstance(each, SetTiebreaker)
        )
        return next(
            (
                each
                for each in (self._log.state.tiebreaker, *appended)
                if each and each.is_armed and each.token != self._tiebreaker.won
            ),
            None,
        )

    def _has_missed_a_takeover(self) -> bool:
        """Tell whether a peer has continued alone, wrongly told that we were off."""
        state, peers = self._log.state, self._membership.peers
        ours = state.takeovers[-1].number if state.takeovers else 0
        return any(peers.get(e.name).takeovers > ours for e in state.full_members)

    # Timers.

    @property
    def is_needed(self) -> bool:
        """Whether `tick` may have anything to do."""
        state = self._log.state
        return (
            len(state.full_members) <= 2
            or state.configuration.properties.tiebreaker is not None
            or state.tiebreaker is not None
            or self._tiebreaker.report is not None
            or any(each.is_vote_suspended for each in state.full_members)
        )

    def tick(
        self, context: Context, *, has_quorum: bool, is_coordinator: bool
    ) -> Iterator[PairOutput]:
        """Yield what is due for the tie-breaker and for this node's vote."""
        yield from self._tiebreaker.maintain(
            context, has_quorum=has_quorum, is_coordinator=is_coordinator
        )
        self._membership.tiebreaker = self._tiebreaker.report
        if (partner := partner_of(context.state, self._name)) is not None:
            if (contested := self._contested_round()) is not None:
                silence = self._silence.of(partner.name, context.now)
                yield from self._tiebreaker.claim(contested, silence, context)
            self._campaign_on_contact(partner, context)
        if context.now >= self._vote_due and (change := self._vote_change(context)):
            self._vote_due = context.now + REPROPOSE_INTERVAL
            yield change
        yield from self._continue_alone(self._claimed_state(context))

    def _campaign_on_contact(self, partner: Member, context: Context) -> None:
        """Spare the election timeout when the partner is back; one of the two asks."""
        peer, own = self._membership.peers.get(partner.name), self._driver.saved
        if peer.saved is None or context.now - peer.heard_since > context.timing.loss:
            return
        # Its last heartbeat may have been queued before it stepped down. If it still
        # leads, it ignores the pre-vote.
        self._driver.forget_silent_leader()
        if self._driver.leader or context.now < self._campaign_due:
            return
        theirs = (peer.saved.last_term, peer.saved.last_index, own.raft_id)
        if (own.last_term, own.last_index, partner.raft_id) > theirs:
            self._campaign_due = context.now + context.timing.heartbeat / 2
            self._driver.campaign()

    # The vote.

    def begin_stop(self, now: float) -> None:
        """Give up the vote, because the daemon is about to exit."""
        self._is_stopping, self._vote_due = True, now

    def may_stop(self, context: Context) -> bool:
        """Tell whether waiting any longer would not help the partner."""
        partner = partner_of(context.state, self._name)
        if partner is None or not is_reachable(context, partner):
            return True
        members = context.state.full_members
        wanted = frozenset(each.raft_id for each in members if each.has_vote)
        has_left_votes = all(half <= wanted for half in context.voters)
        return has_left_votes and not self._can_suspend(context)

    def _can_suspend(self, context: Context) -> bool:
        state = context.state
        partner, own = partner_of(state, self._name), state.member(self._name)
        return (
            state.format >= PAIR_FORMAT
            and own is not None
            and own.has_vote
            and partner is not None
            and partner.has_vote
            and partner.state is MemberState.ONLINE
            and not state.fencing_of(partner.name)
            and is_reachable(context, partner)
        )

    def _vote_change(self, context: Context) -> SetVote | None:
        own = context.state.member(self._name)
        if own is None or not self._driver.leader:
            return None
        is_back = own.is_vote_suspended and not context.state.fencing_of(self._name)
        if not (self._can_suspend(context) if self._is_stopping else is_back):
            return None
        return SetVote(
            node=self._name,
            has_vote=not self._is_stopping,
            wall=context.wall,
            is_temporary=True,
        )

    # Fencing and `confirm-off`.

    def view(self, context: Context) -> TakeoverView | None:
        """Describe the takeover for `status`."""
        return self._takeover.view(context)

    def set_traits(self, traits: Mapping[AgentName, AgentTraits]) -> None:
        """Store the capabilities read from the fence agents' metadata."""
        self._takeover.set_traits(traits)

    def take_over(self, context: Context) -> Iterator[PairOutput]:
        """Fence a lost partner, and continue alone once it is off."""
        if not self._driver.leader or self._takeover.is_active:
            yield from self._takeover.reconcile(context)
            yield from self._continue_alone(self._takeover.outcome)

    def on_fence_result(
        self, run: str, answer: Answer, context: Context
    ) -> Iterator[PairOutput]:
        """Process the result of a fence agent's call."""
        if self._takeover.is_active and not self._driver.leader:
            yield from self._takeover.on_agent_result(run, answer, context)
        yield from self.take_over(context)

    def handle_request(
        self, request: ClientRequest, context: Context
    ) -> Iterator[PairOutput] | None:
        """Handle `confirm-off` or a fencing without quorum; None for other requests."""
        command = request.command
        if self._driver.leader or not isinstance(command, Release | StartFencing):
            return None
        if isinstance(command, StartFencing) and not self._takeover.is_active:
            return None
        reply = self._takeover.submit(command, context)
        response = Respond(correlation_id=request.correlation_id, reply=reply)
        return chain(self.take_over(context), [response])

    def _continue_alone(self, state: Replicated | None) -> Iterator[RaftOutput]:
        if state is not None:
            yield self._driver.force_single_voter(state)

    # The tie-breaker.

    def on_tiebreaker(
        self, answer: TiebreakerAnswered, context: Context
    ) -> Iterator[PairOutput]:
        """Process the result of a call of the tie-breaker's agent."""
        yield from self._tiebreaker.on_answer(answer, context)
        yield from self._continue_alone(self._claimed_state(context))

    def tiebreaker_reports(self, context: Context) -> dict[NodeName, TiebreakerReport]:
        """Return the reports of this node and, if it is heard, of its partner."""
        found = {self._name: self._tiebreaker.report}
        partner = partner_of(context.state, self._name)
        if partner is not None and is_reachable(context, partner):
            found[partner.name] = self._membership.peers.get(partner.name).tiebreaker
        return {name: each for name, each in found.items() if each is not None}

    def _claimed_state(self, context: Context) -> Replicated | None:
        """Return the state to continue with alone, if the claim permits that now.

        The partner is then lost, and the coordinator waits for its lease as usual.
        """
        current = context.state.tiebreaker
        if current is None or current.token != self._tiebreaker.won:
            return None
        partner = partner_of(context.state, self._name)
        if (
            partner is None
            or not current.is_armed
            or context.voters != (frozenset(current.voters),)
            or self._silence.of(partner.name, context.now)
            <= context.timing.evicts_after
            # If the partner has applied a later round, it may be renewing alone.
            or any(isinstance(each, SetTiebreaker) for each in self._log.commands())
        ):
            return None
        state = self._driver.preview_log()
        is_incomplete = self._driver.why_incomplete(needs_sync=False)
        if is_incomplete or partner_of(state, self._name) is None:
            return None
        # The partner has not renewed alone under this round.
        self._voters = frozenset({self._raft_id})
        return without_vote_of(
            with_eviction(state, partner.name, context), partner.name
        )

    def _tiebreaker_obstacle(self) -> str:
        if (contested := self._contested_round()) is None:
            return ""
        if contested.token == self._tiebreaker.lost:
            return "the other node has claimed the tie-breaker, and may have continued"
        report = self._tiebreaker.report
        fault = f": {report.fault}" if report and report.fault else ""
        return f"this node has not claimed the tie-breaker {contested.location}{fault}"
