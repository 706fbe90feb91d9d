"""Fencing delays, which keep two partitions from fencing each other at once."""

from collections.abc import Mapping

from clusterd.fencing.device import Device
from clusterd.model.fencing import FenceAction
from clusterd.model.names import NodeName
from clusterd.model.random_source import RandomSource

_MILLISECONDS = 1000


def delay_of(
    device: Device, action: FenceAction, target: NodeName, rng: RandomSource
) -> float:
    """Return the seconds to wait; only off and reboot are ever delayed."""
    if action not in (FenceAction.OFF, FenceAction.REBOOT):
        return 0.0
    base = device.delay.base_of(target)
    spread = device.delay.longest(target) - base
    if spread <= 0:
        return base
    return base + rng(int(spread * _MILLISECONDS) + 1) / _MILLISECONDS


def longest_delay(device: Device, action: FenceAction, target: NodeName) -> float:
    """Return the maximum of `delay_of`."""
    if action not in (FenceAction.OFF, FenceAction.REBOOT):
        return 0.0
    return device.delay.longest(target)


def priority_delay(
    target: NodeName, importance: Mapping[NodeName, int], seconds: float
) -> float:
    """Return the `priority-fencing-delay` to apply before fencing `target`.

    The node with the highest resource priority is fenced later, so it wins the race.
    Ties go to the first name, because equal delays would fence both nodes.
    """
    first = min(importance, key=lambda node: (-importance[node], node))
    return seconds if target == first else 0.0
