"""Measure the time in which this node hears a majority of the voters.

The silence of another node is counted on this clock. While an observer hears nobody,
the fault may be its own or that of the whole network, and says nothing about the node.
"""

import math

GRACE_HEARTBEATS = 3
"""Heartbeat intervals for which a majority counts as heard after its last renewals."""


class ContactClock:
    """A clock in seconds that stands still while no majority is heard."""

    def __init__(self, now: float) -> None:
        self._elapsed = 0.0
        self._since = now
        self._until = -math.inf

    def read(self, now: float) -> float:
        """Return the total time of contact up to `now`."""
        return self._elapsed + max(0.0, min(now, self._until) - self._since)

    def run_until(self, until: float, now: float) -> None:
        """Count the time from `now` to `until` as contact."""
        self._elapsed, self._since, self._until = self.read(now), now, until
