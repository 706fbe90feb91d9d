"""Fencing topology: which devices fence a node, and in which order."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field

from clusterd.fencing.device import Device
from clusterd.model.fencing import FenceAction
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.patterns import compile_pattern

LEVEL_MIN, LEVEL_MAX = 1, 9


@dataclass(frozen=True, slots=True, kw_only=True)
class Level:
    """A fencing level: all its devices must succeed, or the next level is tried.

    It applies to `node`, to names that match `pattern` (unanchored, as in Pacemaker),
    or to nodes whose `attribute` is `value`. Exactly one of the three is set.
    """

    index: int
    devices: tuple[ResourceName, ...]
    node: NodeName | None = None
    pattern: str | None = None
    attribute: str | None = None
    value: str | None = None

    def __post_init__(self) -> None:
        """Validate the index, the devices and the target."""
        if not LEVEL_MIN <= self.index <= LEVEL_MAX:
            raise ValueError(
                f"fencing level {self.index} is not between {LEVEL_MIN} and {LEVEL_MAX}"
            )
        if not self.devices:
            raise ValueError(f"fencing level {self.index} has no fence device")
        if sum(each is not None for each in (self.node, self.pattern, self.value)) != 1:
            raise ValueError(
                "a fencing level needs exactly one target: a node, a pattern or an"
                " attribute value"
            )


@dataclass(frozen=True, slots=True)
class Topology:
    """All fencing levels, and the node attributes that they match on."""

    levels: tuple[Level, ...] = ()
    attributes: Mapping[NodeName, Mapping[str, str]] = field(default_factory=dict)

    def levels_of(self, target: NodeName) -> tuple[Level, ...]:
        """Return the levels of a node, sorted by index.

        Levels for the exact name take precedence over patterns, and patterns over
        attributes. The three kinds are never mixed.
        """
        for concerns in (_by_name, _by_pattern, self._by_attribute):
            found = [each for each in self.levels if concerns(each, target)]
            if found:
                return tuple(sorted(found, key=lambda each: each.index))
        return ()

    def _by_attribute(self, level: Level, target: NodeName) -> bool:
        if level.attribute is None or level.value is None:
            return False
        return self.attributes.get(target, {}).get(level.attribute) == level.value


def _by_name(level: Level, target: NodeName) -> bool:
    return level.node is not None and level.node.lower() == target.lower()


def _by_pattern(level: Level, target: NodeName) -> bool:
    if level.pattern is None:
        return False
    try:
        return compile_pattern(level.pattern).search(target) is not None
    except ValueError:  # An invalid pattern never matches.
        return False


@dataclass(frozen=True, slots=True, kw_only=True)
class Tier:
    """Devices that must all succeed; `index` is the level, 0 without topology."""

    index: int
    devices: tuple[Device, ...]


def tiers(
    target: NodeName,
    action: FenceAction,
    devices: Sequence[Device],
    topology: Topology,
    can_fence: Callable[[Device], bool],
) -> tuple[Tier, ...]:
    """Return the tiers to try for the target, in order; empty if no device can.

    A level is used only if all its devices exist, can fence the target and support the
    action. Without topology, each capable device is an alternative, by descending
    priority. Auxiliary devices alone are no tier. Unfencing needs all unfencing devices
    to succeed.
    """
    able = {
        each.name: each
        for each in devices
        if can_fence(each) and _can_perform(each, action)
    }
    if action is FenceAction.ON and any(each.unfences for each in able.values()):
        unfencing = [each for each in able.values() if each.unfences]
        return (Tier(index=0, devices=tuple(sorted(unfencing, key=_rank))),)
    levels = topology.levels_of(target)
    found = [
        Tier(index=level.index, devices=tuple(able[name] for name in level.devices))
        for level in levels
        if all(name in able for name in level.devices)
    ]
    if not levels:
        found = [Tier(index=0, devices=(e,)) for e in sorted(able.values(), key=_rank)]
    return tuple(e for e in found if not all(each.is_auxiliary for each in e.devices))


def _can_perform(device: Device, action: FenceAction) -> bool:
    return device.supports(device.effective_action(action))


def _rank(device: Device) -> tuple[int, str]:
    return -device.priority, device.name
