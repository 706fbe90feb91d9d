"""Count the self-resets that each resource has caused, so that a loop ends."""

from collections import Counter
from collections.abc import Iterable
from dataclasses import dataclass

from clusterd.model.names import NodeName, ResourceName

RESETS_MAX = 2
"""A resource that causes so many resets within `RESET_WINDOW` is not started again."""
RESET_WINDOW = 3600.0
"""Seconds."""
SAME_OUTAGE = 10.0
"""Resets within so many seconds count as one: no failover lay between them."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SelfReset:
    """A node has reset itself because a resource did not stop (log format 6)."""

    resource: ResourceName
    node: NodeName
    wall: float
    error: str = ""
    """How its last stop ended; empty if none did."""


def limited_resources(resets: Iterable[SelfReset]) -> list[ResourceName]:
    """Return the resources that are not started until a cleanup."""
    counts = Counter(each.resource for each in resets)
    return [name for name, count in counts.items() if count >= RESETS_MAX]


def with_reset(resets: tuple[SelfReset, ...], new: SelfReset) -> tuple[SelfReset, ...]:
    """Add a reset, and drop those of its resource that no longer count."""
    own = [each for each in resets if each.resource == new.resource]
    if any(abs(new.wall - each.wall) < SAME_OUTAGE for each in own):
        return resets
    if len(own) < RESETS_MAX:
        own = [each for each in own if abs(new.wall - each.wall) < RESET_WINDOW]
    others = (each for each in resets if each.resource != new.resource)
    return (*others, *[*own, new][-RESETS_MAX:])
