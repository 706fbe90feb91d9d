"""Time the holds that expire on this node's steady clock, not on any wall clock.

A hold has its start and its end by the wall clock of the node that accepted it. Each
node counts that duration from when it applies the hold, so that it can coordinate
later. A node that was down or catching up then has only the wall clock.
"""

from dataclasses import replace

from clusterd.model.status import Hold
from clusterd.state.replicated import Replicated

TOLERANCE = 2.0
"""Seconds by which the wall clock may be off before an end is corrected."""


class HoldClock:
    """The ends of the holds that this node has seen begin."""

    def __init__(self) -> None:
        self._ends: dict[Hold, float] = {}
        """On the steady clock."""
        self._corrected: dict[Hold, float] = {}
        """On this node's wall clock; kept, so that a plan's input stays the same."""

    def begin(self, hold: Hold, now: float) -> None:
        """Record a hold that has just been committed."""
        if hold.until_wall is not None and hold.since_wall:
            self._ends[hold] = now + hold.until_wall - hold.since_wall

    def retain(self, state: Replicated) -> None:
        """Forget the holds that have ended."""
        if self._ends:
            holds = [each for each in state.status.holds if each.until_wall is not None]
            self._ends = {e: self._ends[e] for e in holds if e in self._ends}
            self._corrected = {
                e: end for e, end in self._corrected.items() if e in self._ends
            }

    def corrected(self, state: Replicated, now: float, wall: float) -> Replicated:
        """Return the state in which the holds end on time by this node's wall clock."""
        for hold, end in self._ends.items():
            right = wall + end - now
            if (
                abs(self._corrected.get(hold, hold.until_wall or 0.0) - right)
                > TOLERANCE
            ):
                self._corrected[hold] = right
        if not self._corrected:
            return state
        holds = tuple(
            replace(each, until_wall=self._corrected.get(each, each.until_wall))
            if each.until_wall is not None
            else each
            for each in state.status.holds
        )
        return replace(state, status=replace(state.status, holds=holds))
