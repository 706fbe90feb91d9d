"""The self-fencing state machine: stop resources when the node's lease expires.

It does no I/O itself. Requests arrive as dataclasses, responses are JSON objects, and
events for the daemon are collected in `events`.
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Protocol

from clusterd.guard.addresses import AddressRefusedError, expectations_of
from clusterd.guard.release import KILL_RETRY_INTERVAL, Host, SessionRelease, Unreleased
from clusterd.guard.state_file import GuardState
from clusterd.host.helpers.guard_protocol import (
    PROTOCOL,
    Attach,
    End,
    Enforcement,
    Expect,
    Hold,
    JsonObject,
    Lease,
    Release,
    Request,
    StatusRequest,
    has_same_resources,
)
from clusterd.model.guard_rule import GuardRule, ResetWaiver
from clusterd.safety.timing import BOUNDS

_NAMES_MAX = 20
"""Resource names in one event."""

_FREEZABLE = (GuardRule.KERNEL, GuardRule.PROCESS, GuardRule.SUSPENDED)
_FREEZE_WITHIN = BOUNDS.process / 2
"""Seconds after the lease in which freezing must succeed, leaving time for a kill."""

_OK: JsonObject = {"ok": True}


class StateStore(Protocol):
    """The part of `clusterd.guard.state_file.StateFile` that the enforcer uses."""

    def save(self, state: GuardState) -> None:
        """Save the guard's state."""

    def save_deadline(self, until: float) -> None:
        """Save the lease's expiry time."""


class AddressHolder(Protocol):
    """The part of `guard.addresses.LeasedAddresses` that the enforcer uses."""

    @property
    def held(self) -> tuple[Hold, ...]:
        """The addresses under the lease."""

    @property
    def expected(self) -> Mapping[str, str]:
        """The addresses that third-party agents may add, with their instances."""

    def holds(self, wanted: Hold) -> bool:
        """Return whether `hold` would change nothing."""

    def adopt(
        self, held: Iterable[Hold], expected: Mapping[str, str], until: float
    ) -> None:
        """Continue to hold what a previous guard held."""

    def check(self, wanted: Hold, until: float) -> None:
        """Raise AddressRefusedError when `wanted` may not be held now."""

    def expect(self, request: Expect, until: float) -> None:
        """Let an agent add or remove an address. Raises AddressRefusedError."""

    def release_expected(self) -> None:
        """Release all expected addresses."""

    def hold(self, wanted: Hold, until: float) -> None:
        """Add an address, or take over one that is up. Raises AddressRefusedError."""

    def release(self, ip: str, nic: str = "") -> None:
        """Remove an address if it is present. Raises OSError."""

    def suspend(self, instances: Collection[str]) -> None:
        """Make the addresses of these instances permanent, and stop managing them."""

    def renew(self, until: float) -> tuple[Hold, ...]:
        """Extend all addresses to `until`; return those that were lost."""

    def final_renewal_time(self, until: float) -> float | None:
        """Return when lifetimes must be renewed once more."""

    def prepare_to_keep(self, *, is_needed: bool) -> None:
        """Say whether `release_all` may be asked to keep an address."""

    def release_all(self, needed: Mapping[str, float] = {}) -> tuple[Hold, ...]:
        """Remove every address; return those that could not be removed.

        Those of the `needed` instances are only cut off, at most until the given times.
        """


@dataclass(slots=True)
class Statistics:
    """Counters and worst-case latencies of the guard, in seconds."""

    renewals: int = 0
    late_renewals: int = 0
    """Renewals that arrived after the previous lease had expired."""
    releases: int = 0
    worst_delay: float = 0.0
    """From the daemon's send to our read, or from a deadline to our action."""
    worst_renewal: float = 0.0
    """The longest time that a renewal took."""


class LeaseEnforcer:
    """Keeps addresses up during the lease and releases everything at its end."""

    def __init__(
        self,
        *,
        addresses: AddressHolder,
        store: StateStore,
        enforcement: Enforcement,
        host: Host,
        clock: Callable[[], float],
        watchdog: float = 0.0,
        clock_lag: Callable[[], float] = float,
        can_reset: bool = False,
    ) -> None:
        self._can_reset = can_reset
        self._addresses = addresses
        self._store = store
        self._enforcement = enforcement
        self._host = host
        self._clock = clock
        self._clock_lag = clock_lag
        self.watchdog = watchdog
        """The watchdog timeout in seconds; 0 if there is no watchdog."""
        self._leased: Mapping[str, str] = {}
        """The instances in the last lease that was valid when it was sent.

        Only these can have been started.
        """
        self._needs_reset = False
        """The lease ended with a class `fence` resource: starve the watchdog."""
        self._lease = Lease(until=0.0, session=0)
        self._replicas: frozenset[str] = frozenset()
        """The resources that the last valid lease did not allow to be promoted."""
        self._forfeited = 0
        self._released = 0
        self._asked = 0.0
        self._in_force = False
        self._frozen: tuple[Hold, ...] | None = None
        """While the session is frozen: the addresses that a thaw brings back."""
        self._final_renewal_at: float | None = None
        self._release: SessionRelease | None = None
        """The release of the last session, kept until a new session begins."""
        self._is_release_reported = True
        """Whether `released` was sent since a release was last requested."""
        self._stuck_addresses: Sequence[str] = ()
        self._needed: Mapping[str, float] = {}
        """What `release_all` was last told to keep."""
        self._reported_stuck: Sequence[str] = ()
        self._retry_at = 0.0
        self._is_waiver_requested = False
        self._starved_for: tuple[list[str], bool] | None = None
        self._statistics = Statistics()
        self.events: list[JsonObject] = []

    def resume(self, state: GuardState) -> None:
        """Continue from a previous guard's state, with the same deadline."""
        self._lease = replace(state.lease, freeze_until=0.0)
        self._forfeited, self._released = state.forfeited, state.released
        self._in_force = state.lease.session > state.forfeited
        self._leased = state.lease.exclusive if self._in_force else {}
        self._needs_reset = state.needs_reset
        self._prepare_to_keep()
        self._addresses.adopt(state.held, state.expected, self._until)
        if state.unreleased is not None and not self._in_force:
            self._release_resources(state.unreleased)
        self.tick()

    def deadline(self) -> float | None:
        """Return when `tick` must be called next (boot-time seconds)."""
        if self._frozen is not None:
            return self._lease.freeze_until
        if self._in_force:
            final = self._final_renewal_at
            return self._lease.until if final is None else final
        due = None if self._release is None else self._release.deadline()
        if self._stuck_addresses:
            return min(due or self._retry_at, self._retry_at)
        return due

    def tick(self) -> None:
        """Expire the lease, renew lifetimes or continue a release, if due."""
        now = self._clock()
        if self._in_force:
            self._check_lease(now)
        elif (due := self.deadline()) is not None and now >= due:
            # A firewall's flush may have removed the filter of a needed address.
            if (self._stuck_addresses or self._needed) and now >= self._retry_at:
                self._remove_addresses()
            self._advance()
        if self.watchdog:
            self._explain_starving()

    def _explain_starving(self) -> None:
        """Keep the saved reason for a reset by the watchdog up to date."""
        release = self._release
        if self._needs_reset and self._starved_for and self._starved_for[1]:
            return
        names = [] if release is None else release.overdue
        if self._needs_reset and release is not None:
            names = release.class_fence
        reason = names, self._needs_reset and bool(names)
        if reason != self._starved_for:
            self._starved_for = reason
            self._host.expect_reset(names, is_class_fence=reason[1])

    @property
    def is_overdue(self) -> bool:
        """Whether the watchdog must be starved because a resource may be active."""
        release = self._release
        return self._needs_reset or (release is not None and release.is_overdue)

    @property
    def is_holding(self) -> bool:
        """Whether anything runs under the lease or is still being released."""
        if not self._in_force:
            return not self._is_release_reported
        return any(r != GuardRule.SUSPENDED for r in self._lease.exclusive.values())

    @property
    def is_releasing(self) -> bool:
        """Whether a release is in progress and is not stuck."""
        return not self._is_release_reported and not self._reported_stuck

    @property
    def is_frozen(self) -> bool:
        """Whether the lease has ended, and the resources await a thaw or a kill."""
        return self._frozen is not None

    def attached_event(self) -> JsonObject:
        """Return the `attached` event for a daemon that has just connected."""
        return {
            "event": "attached",
            "enforcement": self._enforcement.value,
            "forfeited": self._forfeited,
            "released": self._released,
            "watchdog": self.watchdog,
            "protocol": PROTOCOL,
            "can_freeze": True,
            "can_reset": self._can_reset,
        }

    def handle(self, request: Request) -> JsonObject | None:
        """Execute a request; return the response, if it has one."""
        match request:
            case Attach():
                return self.attached_event()
            case End():
                self._lease = replace(self._lease, waiver=ResetWaiver.FINAL)
                self._end_session()
                self._addresses.release_expected()
                self._try_save(self._save_state)
                return None
            case Lease():
                self._renew(request)
                return None
            case Hold() | Expect():
                return self._hold(request)
            case Release():
                return self._release_address(request)
            case StatusRequest():
                return self._status(request.resource)

    def track_lease(self, lease: Lease) -> None:
        """Record what a lease allowed to start, even if a newer one follows it.

        The daemon starts resources without waiting for the guard. A lease that had
        expired when it was sent only requests a release, so nothing was started under
        it.
        """
        sent = self._clock() if lease.sent is None else lease.sent
        if lease.until <= sent:
            return
        replicas = frozenset(n for n, step in lease.stops.items() if step.is_replica)
        if lease.session > self._forfeited:
            self._leased, self._replicas = lease.exclusive, replicas
            return
        self._replicas &= replicas
        if GuardRule.FENCE in lease.exclusive.values():
            self._needs_reset = True

    def report_lost(self, lost: Iterable[Hold]) -> None:
        """Report addresses that disappeared without the guard removing them."""
        gone = list(lost)
        self.events += [
            {"event": "lost", "resource": each.resource, "address": each.address.ip}
            for each in gone
        ]
        if gone:
            self._try_save(self._save_state)

    @property
    def _until(self) -> float:
        return self._lease.until if self._in_force else 0.0

    def _check_lease(self, now: float) -> None:
        if now >= self._lease.until:
            if self._frozen is None:
                self._observe_delay(now - self._lease.until)
            self._expire(self._lease.until)
        elif self._final_renewal_at is not None and now >= self._final_renewal_at:
            self._renew_kernel_timers()

    def _renew(self, lease: Lease) -> None:
        now = self._clock()
        if lease.sent is not None:
            self._observe_delay(now - lease.sent)
        if lease.session < self._lease.session and self._in_force:
            # From a daemon whose log lags; these resources belong to the new session.
            return
        self._asked = lease.asked
        if lease.session > self._lease.session and self._in_force:
            # The old session's resources may already run on another node.
            self._end_session()
        if not self._is_release_reported:
            # The release in progress would kill or stop what a new session starts.
            self._forfeited = max(self._forfeited, lease.session)
        if lease.session <= self._forfeited:
            # The daemon starts resources without waiting for us. If we were frozen,
            # this lease may name some that the first release missed.
            self.track_lease(lease)
            if lease.session < self._forfeited and self._release is not None:
                # From a daemon whose log lags; its waiver is that of an older session.
                lease = replace(lease, waiver=self._release.unreleased.waiver)
            self._release_resources(_to_unreleased(lease, self._clock()))
            return
        if not self._in_force:
            self._addresses.release_expected()
            self._release = None
        self.track_lease(lease)
        now = self._clock()
        before, was_in_force = self._lease, self._in_force
        is_new_session = lease.session != before.session
        changed = is_new_session or not has_same_resources(lease, before)
        was_late = was_in_force and now >= before.until
        if lease.until <= now and was_in_force:
            lease = _merge_running_resources(lease, self._leased, before)
        self._lease = lease
        self._in_force = True
        if lease.until <= now:
            if was_in_force:
                self._expire(min(now, before.until))
            else:
                self._end_session(now)
            return
        self._statistics.renewals += 1
        self._statistics.late_renewals += was_late
        if self._frozen is not None:
            self._thaw()
            if not self._in_force:
                return
            changed = True
        if changed:
            self._suspend()
            self._prepare_to_keep()
        self._renew_kernel_timers()
        self._try_save(self._save_deadline)
        if changed or lease.waiver is not before.waiver:
            self._try_save(self._save_state)

    def _expire(self, ended: float) -> None:
        """Freeze the resources of a lease that has ended, or else release them."""
        may_freeze = self._clock() < self._lease.freeze_until
        if not may_freeze or (self._frozen is None and not self._freeze(ended)):
            self._end_session(ended)

    def _freeze(self, ended: float) -> bool:
        """Remove the addresses and freeze the processes; tell whether that worked."""
        rules, held = self._lease.exclusive, self._addresses.held
        if self._addresses.expected or any(e not in _FREEZABLE for e in rules.values()):
            return False
        if self._addresses.release_all():
            return False
        processes = [name for name, rule in rules.items() if rule == GuardRule.PROCESS]
        try:
            self._host.freeze(processes, lambda: self._clock() < ended + _FREEZE_WITHIN)
        except OSError as error:
            text = f"the resources cannot be frozen, so they are stopped: {error}"
            self.events.append({"event": "trouble", "text": text})
            return False
        self._frozen = held
        self.events.append({"event": "frozen", "session": self._lease.session})
        return True

    def _thaw(self) -> None:
        """Bring back what was frozen under a valid lease, or end the session."""
        held, self._frozen = self._frozen or (), None
        try:
            self._try_save(self._save_deadline)
            self._save_state(*held)  # As in `_hold`.
            for each in held:
                self._addresses.check(each, self._lease.until)
                self._addresses.hold(each, self._lease.until)
            if self._clock() >= self._lease.until:
                self._end_session()
                return
            self._host.thaw(each.address for each in held)
        except (AddressRefusedError, OSError) as error:
            text = f"the resources cannot be thawed, so they are stopped: {error}"
            self.events.append({"event": "trouble", "text": text})
            self._end_session()
        else:
            self.events.append({"event": "thawed", "session": self._lease.session})

    def _suspend(self) -> None:
        """Take the addresses of resources in maintenance out of the lease."""
        rules = self._lease.exclusive
        names = {each.resource for each in self._addresses.held}
        if suspended := {n for n in names if rules.get(n) == GuardRule.SUSPENDED}:
            self._addresses.suspend(suspended)
            self._try_save(self._save_state)

    def _prepare_to_keep(self) -> None:
        steps = self._lease.stops.values()
        self._addresses.prepare_to_keep(is_needed=any(e.deferral for e in steps))

    def _renew_kernel_timers(self) -> None:
        """Extend the kernel's timers; end the session if that finished too late."""
        started = self._clock()
        self.report_lost(self._addresses.renew(self._lease.until))
        now = self._clock()
        spent = now - started
        self._statistics.worst_renewal = max(self._statistics.worst_renewal, spent)
        if now >= self._lease.until:
            self._end_session()
        else:
            self._final_renewal_at = self._addresses.final_renewal_time(
                self._lease.until
            )

    def _hold(self, wanted: Hold | Expect) -> JsonObject:
        if wanted.session is not None and wanted.session != self._lease.session:
            # The agent hung since an earlier session; the address may have moved.
            reason = (
                "this start operation began before the node rejoined the"
                " cluster; another node may have the address by now"
            )
            return {"ok": False, "reason": reason}
        try:
            if isinstance(wanted, Expect):
                self._addresses.expect(wanted, self._until)
                self._save_state()
            else:
                self._addresses.check(wanted, self._until)
                if self._addresses.holds(wanted):
                    return _OK
                # Save first: a restarted guard would miss an unsaved address.
                self._save_state(wanted)
                self._addresses.hold(wanted, self._until)
                self._suspend()
        except AddressRefusedError as refusal:
            self._try_save(self._save_state)
            return {"ok": False, "reason": str(refusal)}
        except OSError as error:
            return {
                "ok": False,
                "reason": (
                    "the self-fencing process cannot write its state file:"
                    f" {error.strerror}"
                ),
            }
        return _OK

    def _release_address(self, unwanted: Release) -> JsonObject:
        if self._frozen is not None:
            self._frozen = tuple(e for e in self._frozen if e.address.ip != unwanted.ip)
        try:
            self._addresses.release(unwanted.ip, unwanted.nic)
        except OSError as error:
            return {"ok": False, "reason": f"{unwanted.ip}: {error.strerror}"}
        finally:
            self._try_save(self._save_state)
        return _OK

    def _end_session(self, ended: float | None = None) -> None:
        """End the session and start releasing its resources."""
        lease = self._lease
        self._in_force = False
        if self._frozen is not None:
            ended = self._clock()  # Nobody waits for these stops; give them their time.
        self._final_renewal_at = self._frozen = None
        if GuardRule.FENCE in self._leased.values():
            self._needs_reset = True
        self._leased = {}
        self._forfeited = max(self._forfeited, lease.session)
        self._statistics.releases += 1
        self._lease = replace(lease, exclusive={}, stops={})
        if ended is None:
            ended = min(self._clock(), lease.until)
        self._release_resources(_to_unreleased(lease, ended))

    def _release_resources(self, left: Unreleased) -> None:
        """Cut off the addresses, then kill and stop these resources."""
        if self._release is None:
            has_watchdog = bool(self.watchdog)
            self._release = SessionRelease(
                self._host,
                left.ended,
                has_watchdog=has_watchdog,
                clock_lag=self._clock_lag,
            )
        agents = self._addresses.expected.values()
        self._release.add(left, agents, self._clock(), replicas=self._replicas)
        self._remove_addresses()
        self._release.waive_reset(left.waiver)
        self._is_release_reported = self._is_waiver_requested = False
        self._advance()
        if not self._is_release_reported:
            self._try_save(self._save_state)

    def _remove_addresses(self) -> None:
        assert self._release is not None, "a release is in progress"
        self._needed = self._release.needed
        stuck = self._addresses.release_all(self._needed)
        self._stuck_addresses = [each.resource for each in stuck]
        self._retry_at = self._clock() + KILL_RETRY_INTERVAL

    def _advance(self) -> None:
        """Continue the release; tell the daemon when it is done or stuck."""
        release = self._release
        assert release is not None, "a release is in progress"
        release.advance(self._clock())
        if release.needed.keys() != self._needed.keys():
            self._remove_addresses()
        if release.needs_reset and not self._needs_reset:
            self._needs_reset = True
            self._try_save(self._save_state)
        self.events += [{"event": "trouble", "text": each} for each in release.errors]
        release.errors.clear()
        if not self._is_waiver_requested and release.wants_waiver:
            self._is_waiver_requested = True
            self.events.append({"event": "overdue", "session": self._forfeited})
        stuck = [*self._stuck_addresses, *release.survivors, *release.failed_stops]
        if stuck and stuck != self._reported_stuck:
            self.events.append({"event": "stuck", "resources": stuck[:_NAMES_MAX]})
        self._reported_stuck = stuck
        if release.is_done and not self._stuck_addresses:
            self._is_release_reported = True
            self._released = self._forfeited
            echo = {"asked": self._asked} if self._asked else {}
            released = {"event": "released", "at": self._clock(), **echo}
            left = {"left": stuck[:_NAMES_MAX]} if stuck else {}
            self.events.append({**released, "session": self._released, **left})
            self._try_save(self._save_state)

    def _save_state(self, *wanted: Hold) -> None:
        held = {each.address.key: each for each in (*self._addresses.held, *wanted)}
        known = self._addresses.expected
        added = {key for each in wanted for key in expectations_of(each, known)}
        expected = {key: name for key, name in known.items() if key not in added}
        release = None if self._is_release_reported else self._release
        self._store.save(
            GuardState(
                held=tuple(held.values()),
                expected=expected,
                lease=self._lease,
                forfeited=self._forfeited,
                released=self._released,
                unreleased=None if release is None else release.unreleased,
                needs_reset=self._needs_reset and bool(self.watchdog),
                watchdog=self.watchdog,
            )
        )

    def _save_deadline(self) -> None:
        self._store.save_deadline(self._lease.until)

    def _try_save(self, save: Callable[[], None]) -> None:
        """Save state after the fact; a full disk is reported but not fatal."""
        try:
            save()
        except OSError as error:
            text = (
                "the self-fencing process cannot write the state file that it needs"
                f" after a restart: {error.strerror}"
            )
            self.events.append({"event": "trouble", "text": text})

    def _observe_delay(self, delay: float) -> None:
        self._statistics.worst_delay = max(self._statistics.worst_delay, delay)

    def _status(self, only: str) -> JsonObject:
        statistics = self._statistics
        surviving = () if self._is_release_reported else self._reported_stuck
        rules = self._lease.exclusive
        return {
            "ok": True,
            "enforcement": self._enforcement.value,
            "in_force": self._in_force and self._frozen is None,
            "frozen": self._frozen is not None,
            "session": self._lease.session,
            "released": self._released,
            "until": self._lease.until,
            "remaining": self._lease.until - self._clock(),
            "held": [
                {
                    "resource": each.resource,
                    "address": each.address.ip,
                    "prefix": each.address.prefix,
                    "nic": each.address.nic,
                }
                for each in self._addresses.held
                if only in ("", each.resource)
            ],
            "exclusive": {n: r for n, r in rules.items() if only in ("", n)},
            "surviving": list(surviving),
            "renewals": statistics.renewals,
            "late_renewals": statistics.late_renewals,
            "releases": statistics.releases,
            "worst_delay_s": statistics.worst_delay,
            "worst_renewal_s": statistics.worst_renewal,
        }


def _merge_running_resources(
    lease: Lease, leased: Mapping[str, str], before: Lease
) -> Lease:
    """Return an expired lease that also names what ran under the last valid one.

    If we were frozen, the log may by now have forgotten what runs here.
    """
    ran = {n: r for n, r in leased.items() if r != GuardRule.SUSPENDED}
    return replace(
        lease,
        exclusive={**lease.exclusive, **ran},
        stops={**lease.stops, **before.stops},
    )


def _to_unreleased(lease: Lease, ended: float) -> Unreleased:
    return Unreleased(
        ended=ended, exclusive=lease.exclusive, stops=lease.stops, waiver=lease.waiver
    )
