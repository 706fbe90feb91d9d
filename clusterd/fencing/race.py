"""Time the `off` of a node whose target may be fencing it too, so that one survives.

A delay separates the two calls only if both nodes begin to count together. They do at
the loss of contact, but not when their devices return after a network outage. Then each
waits for contact, and switches only in its own slots of the wall clock.
"""

from dataclasses import dataclass

DEFAULT_DELAY = 5.0
"""The seconds that protect one node of a pair without a configured delay."""
LATE_ANSWER = 3.0
"""A `status` that takes more seconds may have waited for the network."""
CONTACT_WAIT = 10.0
"""Seconds in which the path between the nodes may follow the paths to the devices."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Race:
    """This node's side of a fence race."""

    slot: int
    """0 on one node and 1 on the other."""
    slot_length: float
    """Seconds, the same on both nodes; more than a device needs to cut the power."""
    wall_offset: float
    """The wall clock minus the fencer's clock."""
    default_delay: float = 0.0
    has_failed: bool = False
    """An earlier fencing in this race has failed."""

    def turn_after_outage(self, now: float, delay: float) -> float:
        """Return when to switch off, if the device has answered again at `now`."""
        period = 2 * self.slot_length
        # The extra period keeps the undelayed node first, whichever slot it has.
        earliest = now + CONTACT_WAIT + (delay + period if delay else 0.0)
        start = self.slot * self.slot_length - self.wall_offset
        return earliest + (start - earliest) % period
