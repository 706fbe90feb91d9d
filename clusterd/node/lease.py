"""This node's lease: the deadline until which it may run single-instance resources."""

from collections.abc import Mapping
from dataclasses import replace

from clusterd.membership.renewals import Renewals
from clusterd.model.activity import is_known_unpromoted
from clusterd.model.exclusive import asks_to_stop
from clusterd.model.format_changes import ORDERED_RELEASE_FORMAT
from clusterd.model.guard_rule import GuardRule, ResetWaiver, StopStep
from clusterd.model.membership import Member, MemberState, ResetAbility, machine_boot_id
from clusterd.model.names import (
    InstanceName,
    NodeName,
    ResourceName,
    history_name,
    instance_name,
)
from clusterd.model.promotion import has_one_primary
from clusterd.model.protection import Protection
from clusterd.model.release_class import has_data_in_memory
from clusterd.model.resource import Clone, Release
from clusterd.model.status import NodeHistory
from clusterd.model.stop_plan import stop_plan, stops_before_any
from clusterd.node.effects import HoldLease
from clusterd.node.inputs import GuardAttached, GuardFrozen
from clusterd.node.operations import LEASED_ACTIONS
from clusterd.safety.lease import Voters, lease_base
from clusterd.safety.timing import FROZEN_MAX, Timing
from clusterd.state.command import ConfirmDeferrals
from clusterd.state.deferrals import missing_confirmation, required_stops
from clusterd.state.held_resources import (
    guard_rules,
    is_self_reset_on,
    leased_resources,
    reset_rule_on,
    unfreezable_resources,
)
from clusterd.state.replicated import Replicated


def exclusive_on(state: Replicated, node: NodeName) -> dict[InstanceName, str]:
    """Return the guard's rule for every exclusive instance that may be on `node`."""
    return {
        instance: rule.value
        for name, rule in guard_rules(state, node).items()
        for instance in _instances(state, node, name)
    }


def stops_on(
    state: Replicated, node: NodeName, *, can_reset: bool = False
) -> dict[ResourceName, StopStep]:
    """Return how `node` stops its exclusive resources when it loses its lease.

    The recorded time limit overrides the configured one: the coordinator waits for it.
    """
    plan = stop_plan(state.configuration)
    steps: dict[ResourceName, StopStep] = {}
    resets = can_reset and is_self_reset_on(state)
    rules, member = guard_rules(state, node), state.member(node)
    is_ordered = member is not None and state.format >= ORDERED_RELEASE_FORMAT
    required = required_stops(state, member) if member and is_ordered else {}
    for name, rule in rules.items():
        steps[name] = plan.get(name, StopStep())
        history = state.status.of(node, name)
        if history is not None and history.protection is not None:
            within = history.protection.stop_within
            # A resource that was removed from the configuration keeps its time.
            step = plan.get(name, StopStep(stop_timeout=within))
            steps[name] = _as_recorded(step, history.protection)
            # An agent that is still bringing it up must be killed at once.
            is_coming = any(e.operation in LEASED_ACTIONS for e in history.pending)
            if rule is not GuardRule.UNKNOWN and not is_coming:
                steps[name] = _deferred(steps[name], history.protection)
        steps[name] = replace(
            steps[name],
            is_replica=rule is GuardRule.PROCESS and _is_replica(state, name, history),
            has_data_in_memory=has_data_in_memory(state.configuration.primitive(name)),
        )
        if name in required and stops_before_any(state.configuration, name, rules):
            steps[name] = replace(steps[name], has_prerequisites=True)
        if resets and (reset := reset_rule_on(state, node, name, rule)):
            steps[name] = replace(steps[name], reset=reset)
    return steps


def _is_replica(
    state: Replicated, name: ResourceName, history: NodeHistory | None
) -> bool:
    """Tell whether this is an unpromoted instance, of which any number may run."""
    top = state.configuration.top_of(name)
    return (
        isinstance(top, Clone)
        and has_one_primary(top)
        and not top.copies
        and history is not None
        and is_known_unpromoted(history)
        and not any(each.operation in LEASED_ACTIONS for each in history.pending)
    )


def _as_recorded(step: StopStep, protection: Protection) -> StopStep:
    """Fit a step into the recorded limit, which lags behind a raised timeout."""
    within = protection.stop_within
    own = step.stop_timeout + step.demote_timeout
    if protection.release is Release.PROCESS:  # No successor waits for its stop.
        return replace(step, within=max(within, step.within))
    if protection.release is not Release.STOP or own <= within:
        return replace(step, within=within)
    share = within / own
    return replace(
        step,
        stop_timeout=step.stop_timeout * share,
        demote_timeout=step.demote_timeout * share,
        within=within,
    )


def _deferred(step: StopStep, protection: Protection) -> StopStep:
    """Add the deferral to a step, whose stop then need not begin before its end."""
    if not (deferral := protection.deferral):
        return step
    if protection.release is Release.STOP:  # The coordinator waits for `within`.
        return replace(step, deferral=deferral)
    within = deferral + step.stop_timeout + step.demote_timeout
    return replace(step, deferral=deferral, within=max(step.within, within))


def _instances(
    state: Replicated, node: NodeName, name: ResourceName
) -> tuple[InstanceName, ...]:
    """Return all instance names under which a resource may be running.

    A clone instance may have been started under another number than its current one, or
    before it was removed from the configuration.
    """
    history = state.status.of(node, name)
    names = [] if history is None else [history.instance]
    if history is not None and history.started is not None:
        names.append(history.started.instance)
    top = state.configuration.top_of(name)
    if isinstance(top, Clone) and not top.copies:
        count = len(state.full_members)
        names += [instance_name(name, number) for number in range(count)]
    else:
        names.append(InstanceName(name))
    return tuple(dict.fromkeys(names))


_CLOSED = frozenset({MemberState.LOST, MemberState.OFFLINE})
_FREEZE_REPORTED_WITHIN = 1.0
"""Seconds after the lease after which a guard that has not frozen must be releasing."""
_PERMISSION_MIN = 1.0
"""The least seconds for which the permission to freeze is given."""


class LeaseHolder:
    """Computes the lease, sends it to the guard, and releases ended sessions.

    `forfeited` is the newest session in which this node starts no more exclusive
    resources. `released` is the newest session known to hold none. A session goes from
    one to the other through a release query to the guard: the guard's own release at
    expiry may have missed a start that was still on its way to the runner.

    `until` is on the node's steady clock, and minus infinity while there is no lease.

    When half of the lease has passed without a renewal, the guard gets the permission
    to freeze the resources instead. The session outlives its lease only while that
    permission is renewed; see docs/decisions/guard-freezes-processes.md.
    """

    def __init__(self, node: NodeName, timing: Timing, now: float) -> None:
        self._node = node
        self.length = timing.lease
        """Seconds for which a renewal is valid. A granted lease is never shortened."""
        self._session = 0
        self.forfeited = 0
        self.released = 0
        self.is_guarded = False
        """The guard has reported its forfeited session. Until then there is no
        lease, because the guard may already have ended this session."""
        self._sent_exclusive: Mapping[InstanceName, str] = {}
        self._exclusive: Mapping[InstanceName, str] = {}
        self._stops: Mapping[ResourceName, StopStep] = {}
        self._sent_stops: Mapping[ResourceName, StopStep] = self._stops
        self._ids: Mapping[NodeName, int] = {}
        self._seen: Replicated | None = None
        self._own: list[NodeHistory] = []
        self._boot = ""
        self._is_boot_known = False
        """Whether the log has admitted this machine since its last boot."""
        self.until = float("-inf")
        self._start_deadline = now + timing.lease
        """After this time the runner rejects every exclusive start sent so far.
        The initial value covers starts sent by a previous daemon."""
        self._first_query_at = 0.0
        """When this session's first release query was sent; 0 if none was."""
        self._next_query_at = 0.0
        self._needs_quorum: bool | None = None
        self._can_freeze = False
        self._can_reset = False
        self._waiver = ResetWaiver.NONE
        self._is_freezable = False
        self._freeze_until = 0.0
        """The end of the guard's permission to freeze; 0 if it has none."""
        self.is_frozen = False
        """The guard has reported a freeze, and neither a thaw nor a release."""
        self.confirmation: ConfirmDeferrals | None = None
        """What to tell the log of the deferrals that `renew` has given the guard."""

    def is_over(self, now: float) -> bool:
        """Return whether the current session can never hold a resource again.

        This includes the exact moment of expiry, when the guard starts to release.
        """
        has_ended = float("-inf") < self.until <= now and not self._may_resume(now)
        return has_ended or 0 < self._session <= self.forfeited

    def _may_resume(self, now: float) -> bool:
        limit = FROZEN_MAX if self.is_frozen else _FREEZE_REPORTED_WITHIN
        return self._is_freezable and now < min(self._freeze_until, self.until + limit)

    @property
    def paused(self) -> frozenset[ResourceName]:
        """The resources whose monitors must wait: they are frozen, or may be soon."""
        if not self._freeze_until and not self.is_frozen:
            return frozenset()
        return frozenset(history_name(e) for e in self._exclusive if self.is_leased(e))

    def is_valid(self, now: float) -> bool:
        """Return whether the lease is valid."""
        return now < self.until and not self.is_frozen

    def covers(self, sent_at: float) -> bool:
        """Return whether a renewal sent at that time could not extend the lease."""
        return sent_at + self.length <= self.until

    def may_start(self, now: float) -> bool:
        """Return whether an exclusive resource may start.

        It may not after a reboot that is not yet in the log: other nodes treat the
        reboot as proof that nothing of this session runs here.
        """
        return self._is_boot_known and self.is_valid(now)

    def forfeit(self, session: int) -> None:
        """Start no more exclusive resources in this session or any earlier one."""
        self.forfeited = max(self.forfeited, session)

    def on_guard_attached(self, guard: GuardAttached, own: Member | None) -> None:
        """Record the guard's state; forfeit the session if the guard became weaker.

        Other nodes compute their wait from the capabilities in the log (`own`), so a
        guard with fewer capabilities must not serve this session.
        """
        self.is_guarded = True
        self._can_freeze = guard.can_freeze
        self._can_reset = guard.reset_ability is ResetAbility.READY
        self._seen = None
        if self.is_frozen:  # Its report of the thaw may have been lost.
            self.forfeit(self._session)
        self.forfeit(guard.forfeited)
        if own is not None and (
            own.has_filter > guard.has_filter
            or (own.watchdog and not 0 < guard.watchdog <= own.watchdog)
        ):
            self.forfeit(own.session)

    def on_guard_frozen(self, report: GuardFrozen, now: float) -> None:
        """Record a freeze or thaw. The guard's deadline is a little before ours."""
        if report.session != self._session or self._session <= self.forfeited:
            return
        self.is_frozen = report.is_frozen
        if report.is_frozen and self.until > float("-inf"):
            self.until = min(self.until, now)
            self._freeze_until = self._freeze_until or now + _PERMISSION_MIN / 2

    def allow_for_earlier_starts(self, until: float) -> None:
        """Set the latest deadline of a start that a previous daemon can have sent."""
        self._start_deadline = until

    def reserve_start_deadline(self) -> float:
        """Return and record the latest time at which a start sent now may begin."""
        self._start_deadline = max(self._start_deadline, self.until)
        return self.until

    def renew(
        self,
        renewals: Renewals,
        voters: Voters,
        state: Replicated,
        now: float,
        *,
        alone: bool = False,
    ) -> list[HoldLease]:
        """Extend the lease from the voters' acknowledgements.

        `alone`: its own acknowledgement is enough for safety (`no_quorum.pair`).
        An expired lease is extended only if the guard has frozen the resources; the
        guard enforces the same rule.
        """
        self._refresh(state, renewals.boot)
        if renewals.session != self._session:
            self._session = renewals.session
            self._drop_lease()
            self._sent_exclusive = {}
            self._first_query_at = self._next_query_at = 0.0
        waiver = self._reset_waiver(state, alone=alone)
        if waiver is not self._waiver:
            self._waiver = waiver
            self._sent_stops, self._next_query_at = {}, 0.0  # Tell the guard at once.
        if self.is_over(now) or self._is_closed(state):
            self.forfeit(self._session)
        if self._session <= self.forfeited or not self.is_guarded:
            self._drop_lease()
            return self._release_session(state, renewals.boot, now)
        ids = self._ids
        acked = {ids[n]: at for n, at in renewals.acked.items() if n in ids}
        if alone and self._is_boot_known and not self._is_quorum_required(state):
            voters = (frozenset({ids[self._node]}),)
        base = lease_base(voters, acked)
        if base is None and self.until == float("-inf"):
            return []
        until = self.until if base is None else max(self.until, base + self.length)
        resumes = False
        if float("-inf") < self.until <= now:
            resumes = self.is_frozen and until > now + self.length / 2
            until = until if resumes else self.until
        exclusive = self._exclusive
        if self._boot and not self._is_boot_known:
            # The reboot stopped these and none can start yet. If the guard knew of
            # them, it would needlessly reset the machine when the session ends.
            exclusive = {n: r for n, r in exclusive.items() if r != GuardRule.FENCE}
        freeze_until = self._permission(until, now)
        is_same = exclusive == self._sent_exclusive and self._stops is self._sent_stops
        if (until, freeze_until) == (self.until, self._freeze_until) and is_same:
            return []
        self.until, self._freeze_until = until, freeze_until
        self._sent_exclusive, self._sent_stops = exclusive, self._stops
        return [
            HoldLease(
                until=until,
                session=self._session,
                exclusive=exclusive,
                stops=self._stops,
                freeze_until=freeze_until,
                resumes=resumes,
                waiver=waiver,
            )
        ]

    @property
    def postpones_reset(self) -> bool:
        """Whether the guard was told that nothing is committed without this node."""
        return self._waiver is ResetWaiver.TEMPORARY

    def _reset_waiver(self, state: Replicated, *, alone: bool) -> ResetWaiver:
        """Return for how long no other node starts our class `stop` by time."""
        own = state.member(self._node)
        if not self._can_reset or own is None:
            return ResetWaiver.NONE
        if state.destroyed_by or own.overdue_session == self._session > 0:
            return ResetWaiver.FINAL
        is_released = own.state is MemberState.OFFLINE or Release.STOP in own.cleared
        return ResetWaiver.TEMPORARY if alone and not is_released else ResetWaiver.NONE

    def _is_quorum_required(self, state: Replicated) -> bool:
        if self._needs_quorum is None:
            self._needs_quorum = asks_to_stop(
                state.configuration, leased_resources(state, self._node)
            )
        return self._needs_quorum

    def _permission(self, until: float, now: float) -> float:
        """Return until when the guard may keep the resources frozen; 0 if not."""
        is_first = self.until == float("-inf")
        if is_first or not self._is_freezable or until - now > self.length / 2:
            return 0.0
        ahead = max(self.length, _PERMISSION_MIN)
        if self._freeze_until - now > 0.75 * ahead:
            return self._freeze_until
        return now + ahead

    def _drop_lease(self) -> None:
        self.until, self._freeze_until, self.is_frozen = float("-inf"), 0.0, False

    @property
    def is_releasing(self) -> bool:
        """Whether the session has ended and the guard has not finished releasing."""
        return self.released < self._session <= self.forfeited

    def is_leased(self, instance: InstanceName) -> bool:
        """Return whether this instance is released when the lease ends."""
        return self._exclusive.get(instance) not in (None, GuardRule.SUSPENDED)

    def is_suspended(self, instance: InstanceName) -> bool:
        """Return whether maintenance has taken this instance out of the lease."""
        return self._exclusive.get(instance) == GuardRule.SUSPENDED

    def on_guard_released(self, session: int, asked: float) -> None:
        """Record the guard's report that it has released `session`."""
        self.forfeit(session)
        if 0 < self._first_query_at <= asked:
            self.released = max(self.released, session)

    def _is_closed(self, state: Replicated) -> bool:
        """Return whether the log has ended this session."""
        member = state.member(self._node)
        return member is not None and member.state in _CLOSED

    def _release_session(
        self, state: Replicated, boot: str, now: float
    ) -> list[HoldLease]:
        """Tell the guard to release a forfeited session.

        This is sent at once, and again as a release query when no start can still be on
        its way to the runner.
        """
        if (
            self._session <= self.released
            or not self.is_guarded
            or now < self._next_query_at
        ):
            return []
        member = state.member(self._node)
        # A restarted runner has lost the requests sent to its predecessor.
        is_same_runner = member is not None and member.boot == boot
        is_last = now >= self._start_deadline or not is_same_runner
        if is_last:
            self._first_query_at = self._first_query_at or now
            self._next_query_at = now + self.length / 2  # The guard may be frozen.
        else:
            self._next_query_at = self._start_deadline
        return [
            HoldLease(
                until=now - 1.0,
                session=self._session,
                exclusive=self._exclusive,
                stops=self._stops,
                asked=now if is_last else 0.0,
                waiver=self._waiver,
            )
        ]

    def _refresh(self, state: Replicated, boot: str) -> None:
        """Update the values derived from the state; most renewals change nothing."""
        seen = self._seen
        if seen is state and boot == self._boot:
            return
        self._seen, self._boot = state, boot
        member = state.member(self._node)
        known = member.boot if member is not None else ""
        self._is_boot_known = bool(boot) and machine_boot_id(boot) == machine_boot_id(
            known
        )
        if seen is None or seen.members is not state.members:
            self._ids = {each.name: each.raft_id for each in state.full_members}
        # Most state changes concern other nodes and need no recomputation.
        own = list(state.status.histories_on(self._node))
        if (
            seen is None
            or seen.members is not state.members
            or seen.configuration is not state.configuration
            or own != self._own
        ):
            self._own = own
            self._exclusive = exclusive_on(state, self._node)
            self._needs_quorum = None
            self._is_freezable = (
                self._can_freeze
                and not state.is_remote(self._node)
                and not unfreezable_resources(state, self._node)
            )
            stops = stops_on(state, self._node, can_reset=self._can_reset)
            if stops != self._stops:
                self._stops = stops
            self.confirmation = missing_confirmation(state, member) if member else None
