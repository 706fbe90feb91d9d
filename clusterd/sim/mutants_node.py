"""Deliberate bugs in the node around the log: leases, answers, duties."""

from collections.abc import Callable, Iterator
from dataclasses import replace

from clusterd.coordinator import effects as wishes
from clusterd.coordinator.membership import Context
from clusterd.executor.effects import RunAgent
from clusterd.executor.inputs import AgentExited
from clusterd.membership.heartbeat import Renew, RenewAck
from clusterd.model.membership import MemberState, Proof
from clusterd.model.names import history_name
from clusterd.model.protection import Protection, Suspension
from clusterd.model.resource import Release as ReleaseClass
from clusterd.model.status import NodeHistory
from clusterd.node.effects import Answer, Effect, HoldLease, SendLink
from clusterd.node.fences import Wish
from clusterd.node.inputs import (
    Asked,
    GuardAttached,
    Input,
    LinkReceived,
    RaftReceived,
)
from clusterd.node.machine import NodeMachine
from clusterd.node.tenure import exclusive_on
from clusterd.safety.timing import Timing
from clusterd.state.command import Admit, Release, StartFencing
from clusterd.state.protection import is_in_maintenance
from clusterd.state.reply import Accepted


class _AnyTiming(Timing):
    """A timing that nobody checks."""

    def __post_init__(self) -> None:
        """Accept everything."""


def _careless(timing: Timing, lease: float, loss: float | None = None) -> Timing:
    return _AnyTiming(
        name=timing.name,
        heartbeat=timing.heartbeat,
        loss=timing.loss if loss is None else loss,
        lease=lease,
        drift=timing.drift,
    )


class WaitsTooShort(NodeMachine):
    """The taker waits half a second less than the inequality demands."""

    def _situation(self) -> Context:
        at = super()._situation()
        short = at.timing.lease - 0.5
        return replace(at, timing=_careless(at.timing, short))


class StartsBeforeProof(NodeMachine):
    """The coordinator takes a node for released as soon as it is lost."""

    def _situation(self) -> Context:
        at = super()._situation()
        return replace(at, timing=_careless(at.timing, -2.0))


def _with_lost_records(
    at: Context, change: Callable[[NodeHistory, Protection], Protection]
) -> Context:
    """Return the situation with other protection records for the lost nodes."""
    lost = {each.name for each in at.state.members if each.state is MemberState.LOST}
    if not lost:
        return at
    history = {
        key: replace(each, protection=change(each, each.protection))
        if each.protection is not None and each.node in lost
        else each
        for key, each in at.state.status.history.items()
    }
    status = replace(at.state.status, history=history)
    return replace(at, state=replace(at.state, status=status))


class IgnoresStopTimeouts(NodeMachine):
    """The successor's wait for class `stop` leaves out the stop timeouts."""

    def _situation(self) -> Context:
        at = super()._situation()
        return _with_lost_records(at, lambda _, old: replace(old, stop_wait=0.0))


class SkipsMaintenanceProbe(NodeMachine):
    """After maintenance a resource counts as leased before a probe confirms it."""

    def _situation(self) -> Context:
        at = super()._situation()

        def resume(history: NodeHistory, old: Protection) -> Protection:
            if is_in_maintenance(at.state, history_name(history.instance)):
                return old
            return replace(old, suspension=Suspension.NONE)

        return _with_lost_records(at, resume)


class IgnoresEvidence(NodeMachine):
    """Whatever the node finds, a resource without an address counts as a process."""

    def handle(self, what: Input, now: float, wall: float) -> list[Effect]:
        """Replace the cautious classes in the runner's results."""
        cautious = (ReleaseClass.STOP, ReleaseClass.FENCE)
        if isinstance(what, AgentExited) and what.evidence in cautious:
            what = replace(what, evidence=ReleaseClass.PROCESS)
        return super().handle(what, now, wall)


class ProlongsItself(NodeMachine):
    """The holder takes its lease for twice as long as it is."""

    def handle(self, what: Input, now: float, wall: float) -> list[Effect]:
        """Change every lease on its way to the guard."""
        lease = self.settings.timing.lease
        return [
            replace(each, until=each.until + lease)
            if isinstance(each, HoldLease) and each.until > now
            else each
            for each in super().handle(what, now, wall)
        ]


class TellsNoGuard(NodeMachine):
    """The guard hears of the lease, but not of what lives by it."""

    def handle(self, what: Input, now: float, wall: float) -> list[Effect]:
        """Take the list out of every lease."""
        return [
            replace(each, exclusive={}) if isinstance(each, HoldLease) else each
            for each in super().handle(what, now, wall)
        ]


class AnswersTooSoon(NodeMachine):
    """A user hears "done" when the change was asked for, not when it is committed."""

    def handle(self, what: Input, now: float, wall: float) -> list[Effect]:
        """Answer at once, with the next index."""
        effects = super().handle(what, now, wall)
        if isinstance(what, Asked):
            reply = Accepted(index=self.state.index)
            effects = [Answer(ticket=what.ticket, reply=reply), *effects]
        return effects


class CountsFromReceipt(NodeMachine):
    """The lease begins when the acknowledgement came, not when it was asked for."""

    def handle(self, what: Input, now: float, wall: float) -> list[Effect]:
        """Take every acknowledgement for one of a renewal sent just now."""
        if isinstance(what, LinkReceived) and isinstance(what.message, RenewAck):
            what = replace(what, message=replace(what.message, sent_at=now))
        return super().handle(what, now, wall)


class AcknowledgesTheEvicted(NodeMachine):
    """A voter grants every renewal, also of sessions whose eviction it knows."""

    def handle(self, what: Input, now: float, wall: float) -> list[Effect]:
        """Grant what was refused."""
        return [
            replace(each, message=replace(each.message, granted=True))
            if isinstance(each, SendLink) and isinstance(each.message, RenewAck)
            else each
            for each in super().handle(what, now, wall)
        ]


class TrustsItself(NodeMachine):
    """The coordinator asks nobody else whether a node is silent, or what it granted."""

    def _situation(self) -> Context:
        alone = (frozenset({self.settings.raft_id}),)
        return replace(super()._situation(), voters=alone)


class ForgetsWhatItGranted(NodeMachine):
    """A voter that has restarted says that it never acknowledged anything."""

    def handle(self, what: Input, now: float, wall: float) -> list[Effect]:
        """Make every acknowledgement look old."""
        return [
            replace(each, message=_with_old_refusals(each.message))
            if isinstance(each, SendLink) and isinstance(each.message, Renew)
            else each
            for each in super().handle(what, now, wall)
        ]


def _with_old_refusals(renew: Renew) -> Renew:
    old = tuple(replace(each, ack_age=1e6) for each in renew.refusals)
    return replace(renew, refusals=old)


class StartsWithoutLease(NodeMachine):
    """An order is carried out whether the lease is in force or not."""

    def handle(self, what: Input, now: float, wall: float) -> list[Effect]:
        """Let everything begin at any time."""
        self._tenure.may_begin = lambda now: True  # type: ignore[method-assign]
        return [
            replace(each, not_after=None) if isinstance(each, RunAgent) else each
            for each in super().handle(what, now, wall)
        ]


class ReadsOthersMail(NodeMachine):
    """A machine takes what was meant for the member that once had its name."""

    def handle(self, what: Input, now: float, wall: float) -> list[Effect]:
        """Take everything for its own."""
        if isinstance(what, RaftReceived):
            own = replace(what.message, to=self.settings.raft_id)
            what = replace(what, message=own)
        return super().handle(what, now, wall)


class NeverAdmits(NodeMachine):
    """A node that was lost is never let in again."""

    def _wish(self, wanted: list[wishes.Effect]) -> list[Effect]:
        kept = [
            each
            for each in wanted
            if not (
                isinstance(each, wishes.Propose)
                and isinstance(each.command, Admit)
                and any(member.evicted_at for member in self.state.members)
            )
        ]
        return super()._wish(kept)


class LosesPatience(NodeMachine):
    """The coordinator takes a node for lost after half a heartbeat."""

    def _situation(self) -> Context:
        at = super()._situation()
        hasty = at.timing.heartbeat / 2
        return replace(at, timing=_careless(at.timing, at.timing.lease, loss=hasty))


class FencesTheWrongNode(NodeMachine):
    """The coordinator has a bystander fenced in place of the node that is lost."""

    def _grant(self, wanted: Iterator[Wish]) -> list[Effect]:
        return super()._grant(map(self._mistaken, wanted))

    def _mistaken(self, wish: Wish) -> Wish:
        if isinstance(wish, StartFencing):
            for each in self.state.members:
                if each.name not in (wish.target, self.settings.name):
                    return replace(wish, target=each.name)
        return wish


class GivesUpAtItsStart(NodeMachine):
    """A daemon that starts lets everything go that an earlier one held."""

    def handle(self, what: Input, now: float, wall: float) -> list[Effect]:
        """End the session as soon as the guard is there."""
        effects = super().handle(what, now, wall)
        if isinstance(what, GuardAttached):
            held = exclusive_on(self.state, self.settings.name)
            session = self._membership.session
            end = HoldLease(until=now - 1.0, session=session, exclusive=held)
            effects = [*effects, end]
        return effects


class GoesOnWithAnOldLog(NodeMachine):
    """One of two that started anew trusts its log as if it had never been away."""

    def start(self, now: float, wall: float) -> list[Effect]:
        """See NodeMachine."""
        self._consensus._has_been_in_step = True  # noqa: SLF001  # The bug.
        return super().start(now, wall)


class GoesOnUnproven(NodeMachine):
    """One of two takes silence for a proof that the other one is off."""

    def _outlive(self) -> list[Effect]:
        effects = super()._outlive()
        for each in self.state.members:
            if self._survival.is_trying and each.name != self.settings.name:
                self._survival.vouch(
                    Release(node=each.name, session=each.session, proof=Proof.CONFIRMED)
                )
        return effects
