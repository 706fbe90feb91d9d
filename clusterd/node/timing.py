"""Follow the cluster's timing profile on this node, and confirm its changes."""

from dataclasses import dataclass

from clusterd.node.state_machine import StateMachine
from clusterd.safety.timing import Timing
from clusterd.safety.timing_change import ClusterTiming, envelope
from clusterd.state.command import ConfirmTiming, SetTiming
from clusterd.state.timing import cluster_timing

CONFIRM_RESEND = 5.0
"""Seconds after which an uncommitted confirmation is proposed again."""


@dataclass(frozen=True, slots=True, kw_only=True)
class LocalTiming:
    """The profiles between which this node's timers lie; equal outside a change."""

    profile: Timing
    """The profile that was set last."""
    in_force: Timing
    """The timing for heartbeats, loss detection and takeover waits."""
    fastest: Timing
    slowest: Timing
    lease: float
    """The length of this node's own leases in seconds."""


class TimingFollower:
    """Derives this node's timing from its log; see `safety.timing_change`.

    After a restart, the saved commit index may lie before a change that this node has
    confirmed. So changes in the restored log count even before they are applied.
    """

    def __init__(
        self, initial: Timing, state_machine: StateMachine, now: float
    ) -> None:
        """Use `initial`, from the node's identity, until the log sets a profile."""
        self._initial = initial
        self._state_machine = state_machine
        self._unapplied = self._unapplied_profiles()
        self._seen: ClusterTiming | None = state_machine.state.timing
        self._applied_at = now
        """When this daemon applied the latest change."""
        self._confirm_at = now
        self.current = self._derive()

    def update(self, now: float) -> bool:
        """Follow the applied state; return whether `current` has changed."""
        timing, seen = self._state_machine.state.timing, self._seen
        if timing is seen and not self._unapplied:
            return False
        if timing is not None and (not seen or timing.changed_at != seen.changed_at):
            self._applied_at = self._confirm_at = now
        self._seen = timing
        if self._unapplied:
            self._unapplied = self._unapplied_profiles()
        before, self.current = self.current, self._derive()
        return self.current != before

    @property
    def is_changing(self) -> bool:
        """Whether the applied state has a change in progress."""
        return self._seen is not None and bool(self._seen.previous)

    def confirmation(
        self, raft_id: int, base: float | None, now: float, wall: float
    ) -> ConfirmTiming | None:
        """Return this node's confirmation of the change, if it is due.

        `base` is the start of its present lease. It is not enough that the older leases
        have expired: a successor counts the new wait from the last acknowledgement.
        """
        timing = self._seen
        if timing is None or base is None or now < self._confirm_at:
            return None
        older_until = self._applied_at + timing.in_force.lease
        if raft_id in timing.confirmed or base + timing.profile.lease < older_until:
            return None
        self._confirm_at = now + CONFIRM_RESEND
        return ConfirmTiming(raft_id=raft_id, changed_at=timing.changed_at, wall=wall)

    def _unapplied_profiles(self) -> list[Timing]:
        commands = self._state_machine.commands()
        return [each.profile for each in commands if isinstance(each, SetTiming)]

    def _derive(self) -> LocalTiming:
        timing = cluster_timing(self._state_machine.state, self._initial)
        held = (timing.profile, *self._unapplied)
        profiles = (*held, *timing.previous)
        return LocalTiming(
            profile=held[-1],
            in_force=envelope(timing.profile, profiles),
            fastest=min(profiles, key=lambda each: each.heartbeat),
            slowest=max(profiles, key=lambda each: each.heartbeat),
            lease=min(each.lease for each in held),
        )
