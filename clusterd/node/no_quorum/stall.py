"""Detect a partner that sends heartbeats, but with which nothing can be committed.

A firewall may pass the datagrams and drop Raft's connections, or the partner's disk may
hang. Such a partner then counts as lost. No way to continue alone depends on silence
for its safety, and the lease is still renewed by the heartbeats.
"""

from collections.abc import Iterator

from clusterd.coordinator.membership import Context, is_reachable
from clusterd.model.format_changes import STALLED_PEER_FORMAT
from clusterd.model.membership import Member
from clusterd.model.note import Level, Note
from clusterd.state.node_priority import preferred_survivor

IDLE_TIMEOUTS = 6
"""Stall timeouts to wait while neither node has anything to execute or to report."""


class StallWatch:
    """Measures for how long the two voters have been unable to commit."""

    def __init__(self) -> None:
        self._blocked_since: float | None = None
        self._stalled_at: float | None = None
        self._has_hung_disk = False
        self._peer_instance = ""
        self.cause = ""
        """Why the partner counts as lost; empty unless it does."""
        self.is_urgent = False
        """An operator has asked for a fencing."""

    @property
    def drops_raft(self) -> bool:
        """Whether to ignore the partner, which would keep a leader in place."""
        return bool(self.cause) and self._has_hung_disk

    def duration(self, now: float) -> float:
        """Return for how many seconds the partner has counted as lost."""
        return 0.0 if self._stalled_at is None else now - self._stalled_at

    def reset(self) -> None:
        """Forget the stall."""
        self._blocked_since = self._stalled_at = None
        self.cause, self.is_urgent = "", False

    def update(
        self, partner: Member, context: Context, *, has_leader: bool
    ) -> Iterator[Note]:
        """Call this at every tick while both nodes vote."""
        if not is_reachable(context, partner):
            return  # A fencing that has just cut its power must not be cancelled.
        membership, timing, now = context.membership, context.timing, context.now
        peer = membership.peers.get(partner.name)
        self._has_hung_disk = peer.write_time > timing.stall_timeout
        # A new daemon counts from its start, and must not lose for that reason.
        is_new, self._peer_instance = (
            peer.newest[0] != self._peer_instance,
            peer.newest[0],
        )
        if (
            is_new
            or context.state.format < STALLED_PEER_FORMAT
            or (has_leader and not self._has_hung_disk)
            or membership.write_time > timing.loss  # This node could not continue.
            or peer.heard_since > (self._blocked_since or now)
        ):
            self.reset()
            return
        self._blocked_since = since = self._blocked_since or now
        holds = context.state.status.holds
        if any(each.is_cluster_maintenance for each in holds) and not self.is_urgent:
            return
        is_idle = membership.is_idle() and membership.confirming_idle(partner.name, now)
        timeouts = IDLE_TIMEOUTS if is_idle and not self.is_urgent else 1
        if self.cause or now - since <= timeouts * timing.stall_timeout:
            return
        self._stalled_at = now
        self.cause = f"{partner.name} sends heartbeats, but " + (
            "cannot write its Raft log"
            if self._has_hung_disk
            else "no Raft leader can be elected with it"
        )
        text = f"{self.cause}; it counts as lost"
        yield Note(name="peer-stalled", level=Level.ERROR, text=text)


def claim_delay(context: Context) -> float:
    """Return the head start of the other node; the two notice a stall seconds apart."""
    is_first = preferred_survivor(context.state) == context.node
    return 0.0 if is_first else context.timing.stall_timeout / 2
