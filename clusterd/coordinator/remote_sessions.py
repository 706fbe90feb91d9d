"""Evict, release and admit remote members without delaying the full members.

The rules are those of `coordinator.membership`. They are not evaluated for every remote
member at every heartbeat, but in a sweep of small steps that skips the healthy ones.
"""

import math
from collections import deque

from clusterd.coordinator.membership import (
    Context,
    due_command,
    has_unrecorded_watchdog,
)
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName
from clusterd.state.command import Admit, ChangeSessions, Clear, Evict, Release

SWEEP_INTERVAL = 0.5
STEP_INTERVAL = 0.02
"""Seconds between the starts of two sweeps, and between two steps of one."""
STEP_SIZE = 20
"""Members examined in one step, whose changes become one log entry."""
COMMIT_TIMEOUT = 1.0
"""Seconds that a step waits for the entry of the previous one."""


class RemoteSweep:
    """Chooses the remote members to examine next, and batches their session changes."""

    def __init__(self) -> None:
        self._queue: deque[NodeName] = deque()
        self._sweep_at = -math.inf
        self._step_at = -math.inf
        self._admitted_at: dict[NodeName, float] = {}

    def deadline(self) -> float | None:
        """Return when the sweep in progress continues; a new one waits for a tick."""
        return self._step_at if self._queue else None

    def on_committed(self, now: float) -> None:
        """Continue after the entry of the previous step was applied."""
        self._step_at = min(self._step_at, now + STEP_INTERVAL)

    def next_members(self, context: Context, *, skips_healthy: bool) -> list[Member]:
        """Return the members to examine in this step; usually none."""
        now, state = context.now, context.state
        if now < self._step_at:
            return []
        if not self._queue and now >= self._sweep_at:
            self._sweep_at = now + SWEEP_INTERVAL
            missed = context.membership.remotes_missed_by_others(now)
            self._queue.extend(
                each.name
                for each in state.remotes
                if not skips_healthy
                or each.name in missed
                or _is_suspect(context, each)
            )
        if not self._queue:
            return []
        self._step_at = now + STEP_INTERVAL
        names = [self._queue.popleft() for _ in range(min(STEP_SIZE, len(self._queue)))]
        return [e for name in names if (e := state.member(name)) and e.is_remote]

    def due_changes(
        self, context: Context, members: list[Member]
    ) -> ChangeSessions | None:
        """Return the command to propose for these members, if any."""
        due = [
            command
            for each in members
            if (command := due_command(context, each)) is not None
            and (not isinstance(command, Admit) or self._may_admit(context, each))
        ]
        if not due:
            return None
        self._step_at = context.now + COMMIT_TIMEOUT
        return ChangeSessions(
            evicts=tuple(each for each in due if isinstance(each, Evict)),
            clears=tuple(each for each in due if isinstance(each, Clear)),
            releases=tuple(each for each in due if isinstance(each, Release)),
            admits=tuple(each for each in due if isinstance(each, Admit)),
        )

    def _may_admit(self, context: Context, member: Member) -> bool:
        """Limit the admissions of one member, which its heartbeats can provoke."""
        last = self._admitted_at.get(member.name, -math.inf)
        if context.now - last < context.timing_of(member).loss:
            return False
        self._admitted_at[member.name] = context.now
        return True


def _is_suspect(context: Context, member: Member) -> bool:
    """Tell whether anything that this node knows could lead to a command."""
    peer = context.membership.peers.get(member.name)
    is_silent = context.now - peer.heard_at > context.remote_timing.loss
    if member.state is not MemberState.ONLINE:
        is_outside = member.state is not MemberState.LOST
        return not (is_outside and is_silent) or bool(
            context.state.fencing_of(member.name)
        )
    return (
        is_silent
        or peer.forfeited >= member.session
        or peer.stale_since is not None
        or peer.boot != member.boot
        or has_unrecorded_watchdog(context, member)
    )
