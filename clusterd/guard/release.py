"""Decide how to stop or kill each resource when the node self-fences; no I/O.

Force comes first and depends on nothing: instances of class `process` are killed at
once, unless the stop of a dependent needs them, or they are replicas. One with data in
memory is disconnected instead. The teardown process then stops every resource through
its agent. The others are killed when their time limit or deferral has passed, or at the
latest when the teardown has ended.

The watchdog is starved while something may be left that should be gone. Without a
watchdog, the guard resets the host itself (docs/decisions/guard-resets-its-host.md).
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Protocol

from clusterd.model.guard_rule import (
    STOP_RETRY_INTERVAL,
    GuardRule,
    ResetRule,
    ResetWaiver,
    StopStep,
)
from clusterd.netlink.addresses import Address
from clusterd.safety.timing import BOUNDS

POLL_INTERVAL = 0.02
"""Seconds between two checks for killed processes and for the end of the teardown."""
KILL_RETRY_INTERVAL = 0.5
"""Seconds until processes that survived SIGKILL are killed again."""
DISCONNECT_WITHIN = 1.0
"""Seconds for which the guard may be busy with the sockets of suspended servers."""
REPLICA_STOP_MAX = 10.0
"""Seconds for the stop of a replica whose data is on disk. The node waits for it."""
RESET_NOTICE = 2.0
"""Seconds before a reset at which the daemon is asked to get a waiver."""
TEARDOWN_MARGIN = 10.0
"""Seconds beyond its timeouts after which the teardown counts as failed."""
CLEANUP_DELAY_MAX = 5.0
"""Seconds for which the stop of a killed resource may wait for the other stops."""

_KILLED = (GuardRule.PROCESS, GuardRule.UNKNOWN)
_MUST_STOP = (GuardRule.STOP, GuardRule.UNKNOWN)
_NEVER = float("inf")


class Host(Protocol):
    """The host operations that a release needs; see `guard.host.LocalHost`."""

    def kill(self, instances: Iterable[str]) -> Sequence[str]:
        """Send SIGKILL without waiting; return those that still had something."""

    def disconnect(self, instances: Collection[str], seconds: float) -> None:
        """Suspend these, close their sockets, and send SIGTERM. Raises OSError."""

    def spare(self, instances: Collection[str]) -> None:
        """Thaw these for their stops, if they are frozen. Raises OSError."""

    def freeze(self, instances: Collection[str], has_time: Callable[[], bool]) -> None:
        """Freeze all processes of these instances. Raises OSError if one may run."""

    def thaw(self, addresses: Iterable[Address]) -> None:
        """Undo `freeze`, and announce these addresses. Raises OSError."""

    def unstopped(self, resources: Iterable[str]) -> Mapping[str, int]:
        """Return the version of the stop record of each resource that has one."""

    def stop_errors(self, resources: Iterable[str]) -> Mapping[str, str]:
        """Return the last error of each of these whose stop has failed."""

    def start_teardown(self, steps: Mapping[str, StopStep], start: float) -> None:
        """Start stopping these, with time limits from `start`. Raises OSError."""

    def is_tearing_down(self) -> bool:
        """Return whether the teardown is still running."""

    def announce_connection(self) -> None:
        """Tell the teardown that the majority responds again."""

    def ends_by_force(self, instance: str) -> bool:
        """Return whether the node has found nothing of it that `kill` leaves."""

    def expect_reset(self, resources: Sequence[str], *, is_class_fence: bool) -> None:
        """Save why the watchdog is starved, without waiting; empty: it is fed again."""

    def reset(self, resources: Sequence[str]) -> None:
        """Reset the host because these have not stopped. Raises OSError."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Unreleased:
    """Resources that may outlive an ended lease; saved for a restarted guard."""

    ended: float
    """When the lease ended (boot-time seconds)."""
    exclusive: Mapping[str, str] = field(default_factory=dict)
    stops: Mapping[str, StopStep] = field(default_factory=dict)
    waiver: ResetWaiver = ResetWaiver.NONE


class SessionRelease:
    """The release of one session. Call `advance` at `deadline` until `is_done`.

    A failed stop keeps it from being done while that can lead to a reset of the host.
    """

    def __init__(
        self,
        host: Host,
        ended: float,
        *,
        has_watchdog: bool,
        clock_lag: Callable[[], float] = float,
    ) -> None:
        self._host = host
        self._clock_lag, self._first_lag = clock_lag, clock_lag()
        self._has_watchdog = has_watchdog
        self.unreleased = Unreleased(ended=ended)
        self._rules: dict[str, str] = {}
        """By resource, where `unreleased` has them by instance."""
        self._killing: dict[str, float] = {}
        """Instances to be killed, and when that was first tried."""
        self._kill_at = 0.0
        self._spared: set[str] = set()
        """Instances that are not killed yet, so that their agents can stop them."""
        self._harmless: set[str] = set()
        """Those of them that no successor waits for: replicas, or disconnected."""
        self._to_spare: set[str] = set()
        """Those that have just become harmless, and may still serve or be frozen."""
        self._disconnected: set[str] = set()
        self._replicas: Collection[str] = ()
        self._needed: set[str] = set()
        """Instances whose addresses the stops may still need."""
        self._is_connection_announced = False
        self._has_stop_error = False
        self._unstopped: Mapping[str, int] = {}
        self._attempted: Mapping[str, int] = {}
        self._is_stopping = False
        self._retry_at = _NEVER
        self._give_up_at = _NEVER
        self._has_failed = False
        self._now = ended
        self.failed_stops: list[str] = []
        """The resources that the last teardown did not stop."""
        self.errors: list[str] = []
        """Messages for the daemon's log."""
        self._reset_delays: dict[str, float] = {}
        """The resources with a reset rule, and the extra seconds that each has got."""
        self._has_tried_reset = False

    def add(
        self,
        left: Unreleased,
        agents: Iterable[str],
        now: float,
        *,
        replicas: Collection[str] = (),
    ) -> None:
        """Release these as well, and kill `agents`, which may yet add an address.

        Naming an instance again kills it again: it may have been started late.
        `replicas` are the resources that no lease has since allowed to be promoted.
        """
        named = {n: r for n, r in left.exclusive.items() if r != GuardRule.SUSPENDED}
        known = self.unreleased
        # A later message must not weaken what the coordinator is waiting for.
        self.unreleased = Unreleased(
            ended=known.ended,
            exclusive={**named, **known.exclusive},
            stops={**left.stops, **known.stops},
            waiver=known.waiver,
        )
        self._add_reset_rules(left.stops, now)
        self._shorten_deferrals(left.stops)
        rules = self.unreleased.exclusive
        self._rules = {_resource(name): rule for name, rule in rules.items()}
        self._needed |= named.keys()
        self._needed = {name for name in self._needed if now < self._deferred_to(name)}
        killed = {n for n, r in named.items() if r in _KILLED or rules[n] in _KILLED}
        self._spared |= {name for name in named if rules[name] == GuardRule.STOP}
        self._replicas = replicas
        self._harmless -= killed
        self._spared |= killed & self._needed
        killed -= self._needed
        self._force([name for name in named if name in killed], now)
        self._kill_soon(tuple(agents), now)

    def waive_reset(self, waiver: ResetWaiver) -> None:
        """Replace the waiver, unless that is final."""
        if self.unreleased.waiver is not ResetWaiver.FINAL:
            self.unreleased = replace(self.unreleased, waiver=waiver)

    def advance(self, now: float) -> None:
        """Kill, start the teardown, retry or reset, as far as each is due."""
        self._now = now
        due = sorted(each for each in self._spared if now >= self._kill_time(each))
        self._kill_soon([each for each in due if self._has_time_limit(each)], now)
        self._force([each for each in due if each in self._spared], now)
        self._kill(now)
        self._spare(now)
        self._tear_down(now)
        self._update_needed(now)
        if self._spared and not self._is_stopping:
            self._kill_soon(sorted(self._spared), now)
            self._kill(now)
        self._reset_if_due(now)
        self._schedule_retry(now)

    def deadline(self) -> float | None:
        """Return when to call `advance` next; None when it is done."""
        if self._is_stopping:
            return self._now + POLL_INTERVAL
        due = min(self._kill_at if self._killing else _NEVER, self._retry_at)
        due = min([due, *(at for at in self._reset_times().values() if at > self._now)])
        return None if due == _NEVER else due

    @property
    def is_done(self) -> bool:
        """Whether this guard has nothing left to kill or stop."""
        return self.deadline() is None

    @property
    def needed(self) -> dict[str, float]:
        """The instances whose addresses are to be kept, and until when at most."""
        return {name: self._deferred_to(name) for name in self._needed}

    @property
    def survivors(self) -> list[str]:
        """The instances that outlived SIGKILL for longer than their class allows."""
        late = self._now - BOUNDS.process
        return [name for name, since in self._killing.items() if since <= late]

    @property
    def needs_reset(self) -> bool:
        """Whether a resource of class `fence` was started here: the host must reset."""
        return any(self._rules[name] == GuardRule.FENCE for name in self._unstopped)

    @property
    def class_fence(self) -> list[str]:
        """The resources that only a reset is certain to end."""
        return [name for name, rule in self._rules.items() if rule == GuardRule.FENCE]

    @property
    def is_overdue(self) -> bool:
        """Whether the watchdog must be starved for now."""
        return bool(self.overdue) or (self._has_failed and self._has_watchdog)

    @property
    def overdue(self) -> list[str]:
        """The resources for which the watchdog must be starved for now."""
        has_failed = self._has_failed and self._has_watchdog
        late = (
            name
            for name in self._unstopped
            if self._rules[name] == GuardRule.UNKNOWN
            or (
                self._rules[name] == GuardRule.STOP
                and (has_failed or self._now >= self._limit(name))
            )
        )
        return list(dict.fromkeys((*map(_resource, self.survivors), *late)))

    @property
    def wants_waiver(self) -> bool:
        """Whether a stop has failed or is late, so that a reset is to be expected."""
        return self._has_stop_error or any(
            name in self.failed_stops or self._now >= at - RESET_NOTICE
            for name, at in self._reset_times().items()
        )

    def _shorten_deferrals(self, steps: Mapping[str, StopStep]) -> None:
        """Follow a later message that ends a deferral: the wait for it may end too."""
        known = self.unreleased.stops
        if shorter := {
            name: replace(known[name], deferral=step.deferral)
            for name, step in steps.items()
            if step.deferral < known[name].deferral
        }:
            self.unreleased = replace(self.unreleased, stops={**known, **shorter})

    def _update_needed(self, now: float) -> None:
        """Give up each address once its dependents and its own agent have stopped."""
        if not self._needed:
            return
        levels = [self._step(name).level for name in self._unstopped]
        lowest = min(levels, default=_NEVER) if self._is_stopping else _NEVER
        self._needed = {
            name
            for name in self._needed
            if now < self._deferred_to(name)
            and (lowest < self._step(name).level or self._is_being_stopped(name))
        }

    def _is_being_stopped(self, instance: str) -> bool:
        return self._is_stopping and _resource(instance) in self._unstopped

    def _add_reset_rules(self, steps: Mapping[str, StopStep], now: float) -> None:
        """Record the resources that can cause a reset.

        If the guard gets to one only after its successor may have started, a reset is
        too late to prevent that. The stop then gets its whole time first.
        """
        stops = dict(self.unreleased.stops)
        for name, step in steps.items():
            if step.reset and name not in self._reset_delays:
                stops[name] = replace(stops[name], reset=step.reset)
                is_late = now > self._limit(name) + BOUNDS.process + BOUNDS.self_reset
                self._reset_delays[name] = (
                    now - self.unreleased.ended if is_late else 0.0
                )
        self.unreleased = replace(self.unreleased, stops=stops)

    def _reset_times(self) -> dict[str, float]:
        """Return when each resource that has not ended causes a reset."""
        if self._has_watchdog or self.unreleased.waiver is ResetWaiver.FINAL:
            return {}
        return {
            name: self._limit(name) + BOUNDS.process + delay
            for name, delay in self._reset_delays.items()
            if name in self._unstopped and not self._is_forced(name)
        }

    def _is_forced(self, name: str) -> bool:
        """Tell whether killing has ended a resource whose stop has not succeeded."""
        if self._step(name).reset is not ResetRule.UNLESS_FORCED:
            return False
        instances = [e for e in self.unreleased.exclusive if _resource(e) == name]
        is_left = any(e in self._spared or e in self._killing for e in instances)
        return not is_left and any(map(self._host.ends_by_force, instances))

    def _reset_if_due(self, now: float) -> None:
        if self.unreleased.waiver or self._has_tried_reset:
            return
        if late := [name for name, at in self._reset_times().items() if now >= at]:
            self._has_tried_reset = True
            try:
                self._host.reset(late)
            except OSError as error:
                self.errors.append(
                    f"{', '.join(late)} may run twice: cannot reset the host: {error}"
                )

    def _step(self, name: str) -> StopStep:
        return self.unreleased.stops.get(_resource(name), StopStep())

    @property
    def _start(self) -> float:
        """When the time limits begin; a slewed clock does not extend them."""
        lag = max(0.0, self._clock_lag() - self._first_lag)
        return self.unreleased.ended - lag + BOUNDS.stop_startup

    def _limit(self, name: str) -> float:
        """Return when the stop must be over."""
        return self._start + self._step(name).within

    def _deferred_to(self, name: str) -> float:
        """Return until when the stops of its dependents may need a resource."""
        deferral = self._step(name).deferral
        return self._start + deferral if deferral else -_NEVER

    def _has_time_limit(self, instance: str) -> bool:
        """Tell whether it is spared for its own stop, not only for its dependents'."""
        is_stop = self.unreleased.exclusive[instance] == GuardRule.STOP
        return is_stop or instance in self._harmless

    def _kill_time(self, instance: str) -> float:
        if not self._has_time_limit(instance):
            return self._deferred_to(instance)
        step = self._step(instance)
        if instance in self._harmless and not step.has_data_in_memory:
            return min(self._limit(instance), self._start + REPLICA_STOP_MAX)
        return self._limit(instance)

    def _force(self, instances: Iterable[str], now: float) -> None:
        """Have these killed now, unless they can be made harmless."""
        for name in instances:
            is_replica = _resource(name) in self._replicas
            can_wait = name not in self._killing and now < self._limit(name)
            if can_wait and (is_replica or self._step(name).has_data_in_memory):
                self._spared.add(name)
                self._harmless.add(name)
                self._to_spare.add(name)
            else:
                self._kill_soon([name], now)

    def _spare(self, now: float) -> None:
        """Disconnect those that may serve, and then thaw them and the replicas."""
        names, self._to_spare = sorted(self._to_spare & self._spared), set()
        if not names:
            return
        serving = [
            each
            for each in names
            if _resource(each) not in self._replicas and each not in self._disconnected
        ]
        disconnect = partial(self._host.disconnect, seconds=DISCONNECT_WITHIN)
        self._call_or_kill(disconnect, serving, now)
        self._disconnected |= self._spared.intersection(serving)
        self._call_or_kill(self._host.spare, self._spared.intersection(names), now)

    def _call_or_kill(
        self,
        call: Callable[[Collection[str]], None],
        names: Collection[str],
        now: float,
    ) -> None:
        try:
            if names:
                call(names)
        except OSError as error:
            resources = ", ".join(sorted(set(map(_resource, names))))
            self.errors.append(f"killing {resources} before its stop: {error}")
            self._kill_soon(names, now)
            self._kill(now)

    def _kill_soon(self, instances: Collection[str], now: float) -> None:
        for name in instances:
            self._killing.setdefault(name, now)
            self._spared.discard(name)
            self._harmless.discard(name)
            self._kill_at = now

    def _kill(self, now: float) -> None:
        if not self._killing or now < self._kill_at:
            return
        alive = self._host.kill(tuple(self._killing))
        self._killing = {name: self._killing[name] for name in alive}
        is_hopeless = len(self.survivors) == len(self._killing)
        self._kill_at = now + (KILL_RETRY_INTERVAL if is_hopeless else POLL_INTERVAL)

    def _tear_down(self, now: float) -> None:
        """Start the teardown for stops that were not tried, or are to be retried."""
        self._is_stopping = self._host.is_tearing_down() and now < self._give_up_at
        self._unstopped = self._host.unstopped(self._rules)
        if self._is_stopping:
            self._follow_repeated_stops()
            return
        is_new = any(self._attempted.get(n) != v for n, v in self._unstopped.items())
        if is_new or (self._unstopped and now >= self._retry_at):
            self._retry_at = _NEVER
            self._is_stopping = self._start_teardown(now)
            if self._is_stopping:
                return
        self.failed_stops = list(self._unstopped)
        self._has_failed = any(self._rules[n] in _MUST_STOP for n in self._unstopped)

    def _follow_repeated_stops(self) -> None:
        """Notice a failure that the teardown keeps repeating, and end that in time."""
        repeated = [e for e in self._unstopped if self._step(e).has_prerequisites]
        if not repeated:
            return
        if self.unreleased.waiver is ResetWaiver.FINAL:
            if not self._is_connection_announced:
                self._is_connection_announced = True
                self._host.announce_connection()
        elif not self._has_stop_error:
            resetting = self._reset_times().keys() & repeated
            self._has_stop_error = bool(self._host.stop_errors(resetting))

    def _schedule_retry(self, now: float) -> None:
        if self._is_stopping:
            return
        may_reset = bool(self._reset_times()) and not self._has_tried_reset
        if may_reset or (self._has_failed and self._has_watchdog):
            self._retry_at = min(self._retry_at, now + STOP_RETRY_INTERVAL)
        else:
            self._retry_at = _NEVER

    def _teardown_step(self, name: str) -> StopStep:
        """Put class `process` last in its level, so that the others get the CPU.

        It serves nobody, and no successor waits for its stop. Half of its timeout
        remains before a resource that it depends on must begin to stop.
        """
        step = self._step(name)
        if self._rules[name] != GuardRule.PROCESS or step.deferral:
            return replace(step, level=2 * step.level)
        delay = min(CLEANUP_DELAY_MAX, step.stop_timeout / 2)
        return replace(step, level=2 * step.level + 1, within=step.within + delay)

    def _start_teardown(self, now: float) -> bool:
        self._attempted, self._is_connection_announced = self._unstopped, False
        steps = {name: self._teardown_step(name) for name in self._unstopped}
        # Each stop may be tried twice. A teardown that takes longer is itself stuck.
        longest = max(max(e.within, e.stop_timeout) for e in steps.values())
        self._give_up_at = now + 2 * longest + TEARDOWN_MARGIN
        try:
            self._host.start_teardown(
                steps, self.unreleased.ended + BOUNDS.stop_startup
            )
        except OSError as error:
            self.errors.append(
                "cannot start the process that stops resources on quorum loss:"
                f" {error.strerror}"
            )
            return False
        return True


def _resource(instance: str) -> str:
    return instance.partition(":")[0]
