"""Collect the facts from which `safety.pair_mode` derives this node's mode."""

from clusterd.coordinator.membership import Context, is_reachable
from clusterd.model.format_changes import PAIR_FORMAT
from clusterd.model.membership import Member, MemberState, machine_boot_id
from clusterd.model.names import NodeName
from clusterd.model.pair import pair_members
from clusterd.model.tiebreaker import TiebreakerRound
from clusterd.node.no_quorum.override import OverrideWatch
from clusterd.node.no_quorum.stall import StallWatch
from clusterd.node.no_quorum.tiebreaker import Tiebreaker
from clusterd.node.raft_driver import RaftDriver
from clusterd.node.state_machine import StateMachine
from clusterd.safety.pair_mode import PairFacts, Round, Vote
from clusterd.state.command import SetTiebreaker
from clusterd.state.pair import partner_of


class FactCollector:
    """Reads Raft, the log, the heartbeats and the tie-breaker's results."""

    def __init__(
        self,
        driver: RaftDriver,
        log: StateMachine,
        tiebreaker: Tiebreaker,
        overrides: OverrideWatch,
        stall: StallWatch,
    ) -> None:
        self._driver, self._log, self._stall = driver, log, stall
        self._tiebreaker, self._overrides = tiebreaker, overrides
        self.removal_reporter: NodeName | None = None
        self.is_checked = False
        """A check or an operator has ended the mode `asking`."""

    def facts(self, context: Context) -> PairFacts:
        """Return the facts as of `context.now`."""
        state, driver, peers = context.state, self._driver, context.membership.peers
        partner = partner_of(state, context.node)
        is_heard = partner is not None and (
            (is_reachable(context, partner) and not self._stall.cause)
            or self._overrides.is_heard(context)
        )
        if partner is not None and not is_heard and not driver.is_writing_snapshot:
            partner = (
                partner if partner_of(driver.preview_log(), context.node) else None
            )
        takeovers = state.takeovers[-1].number if state.takeovers else 0
        reporter = self.removal_reporter and state.member(self.removal_reporter)
        is_admitted = _is_admitted_since_boot(context)
        return PairFacts(
            is_removed=bool(reporter)
            and (not is_admitted or self.has_lost_its_session(context)),
            is_pair=partner is not None,
            is_superseded=self._overrides.is_superseded
            or any(peers.get(e.name).takeovers > takeovers for e in state.full_members),
            vote=self.vote(),
            is_checked=self.is_checked
            or driver.has_taken_over
            or is_admitted
            or partner is None
            or partner.state is MemberState.PENDING
            or peers.get(partner.name).ever_heard,
            hears_peer=is_heard,
            is_settled=partner is None or _is_settled(partner, context),
            round=self._round(),
            is_changing=driver.is_changing_voters or driver.is_writing_snapshot,
            is_synced=driver.has_been_in_sync
            or (is_admitted and _has_session(context)),
            is_in_every_majority=driver.is_in_every_majority
            and state.format >= PAIR_FORMAT,
        )

    def has_lost_its_session(self, context: Context) -> bool:
        """Tell whether the lease had ended before this daemon had any leader."""
        own, driver = context.state.member(context.node), self._driver
        return (
            own is not None
            and 0 < own.session <= context.membership.forfeited
            and not (
                driver.has_been_in_sync or driver.has_taken_over or driver.is_leader
            )
        )

    def contested_round(self) -> TiebreakerRound | None:
        """Return a round, applied or only appended, that the partner may have won."""
        commands = self._log.commands()
        appended = (each.round for each in commands if isinstance(each, SetTiebreaker))
        return next(
            (
                each
                for each in (self._log.state.tiebreaker, *appended)
                if each and each.is_armed and each.token != self._tiebreaker.won
            ),
            None,
        )

    def _round(self) -> Round:
        if (contested := self.contested_round()) is not None:
            is_lost = contested.token == self._tiebreaker.lost
            return Round.LOST if is_lost else Round.OPEN
        current = self._log.state.tiebreaker
        is_won = (
            current is not None
            and current.is_armed
            and self._driver.voters == (frozenset(current.voters),)
            # If the partner has applied a later round, it may be renewing alone.
            and not any(isinstance(e, SetTiebreaker) for e in self._log.commands())
        )
        return Round.WON if is_won else Round.NONE

    def vote(self) -> Vote:
        """Return this node's place among the voters."""
        own, voters = self._driver.saved.raft_id, self._driver.voters
        if not any(own in half for half in voters):
            return Vote.NONE
        return (
            Vote.ONLY if all(len(e) == 1 and own in e for e in voters) else Vote.SHARED
        )


def _is_admitted_since_boot(context: Context) -> bool:
    own, boot = context.state.member(context.node), context.membership.boot
    return (
        own is not None
        and bool(boot)
        and machine_boot_id(boot) == machine_boot_id(own.boot)
    )


def _has_session(context: Context) -> bool:
    own = context.state.member(context.node)
    is_online = own is not None and own.state is MemberState.ONLINE
    return is_online and context.membership.forfeited < context.membership.session


def _is_settled(partner: Member, context: Context) -> bool:
    members = pair_members(context.state.full_members)
    own = context.state.member(context.node)
    if own is not None and not own.has_vote:
        return not any(own.raft_id in half for half in context.voters)
    return (
        partner.state is MemberState.ONLINE
        and not context.state.fencing_of(partner.name)
        and not any(each.is_vote_suspended for each in members)
        and context.voters == (frozenset(e.raft_id for e in members if e.has_vote),)
    )
