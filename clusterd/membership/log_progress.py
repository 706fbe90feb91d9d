"""Detect, on the Raft leader, a member whose log replication has stalled.

Heartbeats do not show this: they are small, and use a connection in either direction.
Such a member keeps its lease, but runs no operation and reports no result.
"""

import math
from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class _Progress:
    """The last index that a follower has acknowledged, and when it last kept up."""

    match: int
    at: float


class LogProgress:
    """Measures for how long each follower has been stalled. Times are in seconds.

    A follower keeps up when it responds with all applied entries, or with more than
    before. So one that is catching up is not stalled, however far behind it is.
    """

    def __init__(self, now: float) -> None:
        """Begin a term as leader or follower; nothing of earlier terms counts."""
        self._followers: dict[int, _Progress] = {}
        self._watched_since = now
        self._watched_at = now
        self.snapshot_time = 0.0
        """The time that a snapshot may take, in which no progress is visible."""

    def note_leading(self, now: float, gap: float) -> None:
        """Record that this leader runs; after a pause of `gap` it counts from zero."""
        if now - self._watched_at > gap:
            self._watched_since = now
        self._watched_at = now

    def record(self, raft_id: int, match: int, applied: int, now: float) -> None:
        """Record a response of a follower whose log is durable up to `match`."""
        before = self._followers.get(raft_id)
        if match >= applied or match > (before.match if before else 0):
            self._followers[raft_id] = _Progress(match, now)

    @property
    def watched_for(self) -> float:
        """The time for which this node has led without a pause."""
        return self._watched_at - self._watched_since

    def stall(self, raft_id: int) -> float:
        """Return for how long a follower had not kept up at the last `note_leading`."""
        known = self._followers.get(raft_id)
        age = self._watched_at - known.at if known else math.inf
        return max(0.0, min(age, self.watched_for) - self.snapshot_time)

    def has_reached(self, raft_id: int, index: int, since: float) -> bool:
        """Tell whether a follower has entry `index`, and has kept up after `since`."""
        known = self._followers.get(raft_id)
        return known is not None and known.match >= index and known.at >= since
