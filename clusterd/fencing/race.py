"""Time the `off` of a node whose target may be fencing it too, so that one survives.

A delay separates the two calls only if both nodes begin to count together. They do at
the loss of contact, but not when their devices return after a network outage. Then each
waits for contact, and switches only in its own slots of the wall clock.
"""

from dataclasses import dataclass

DEFAULT_DELAY = 5.0
"""The seconds that protect one node of a pair without a configured delay."""
_PROMPT_SHARE = 0.6
"""The part of the delay that `status` may take; the rest is left for the `off`."""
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
    began: float
    """When the race began, on the fencer's clock."""
    default_delay: float = 0.0
    is_out_of_step: bool = False
    """The race did not begin with a loss of contact, or an attempt has failed."""

    @property
    def prompt_answer(self) -> float:
        """The seconds after which a `status` may have waited for the network."""
        return _PROMPT_SHARE * self.slot_length

    def turn_after_outage(self, now: float, delay: float) -> float:
        """Return when to switch off, if the device has answered again at `now`."""
        period = 2 * self.slot_length
        # The other node may have had no outage, and then switches outside its slots.
        earliest = max(now + CONTACT_WAIT, self.began + self.prompt_answer + period)
        # The extra period keeps the undelayed node first, whichever slot it has.
        earliest += delay + period if delay else 0.0
        start = self.slot * self.slot_length - self.wall_offset
        return earliest + (start - earliest) % period
