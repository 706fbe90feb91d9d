"""A fence device: what it can do, to whom, how late and how often."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum

from clusterd.model.fencing import FenceAction
from clusterd.model.names import NodeName, ResourceName


class HostCheck(Enum):
    """How one learns whether a device can fence a node."""

    STATIC_LIST = "static-list"
    DYNAMIC_LIST = "dynamic-list"
    STATUS = "status"
    NONE = "none"
    """It fences everybody."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Delay:
    """Seconds before an off or a reboot, so that two halves do not shoot at once.

    The wait is `base` plus a random part; together at most `maximum`. A `maximum`
    of 0 is no random part. `per_node`: a base of its own for that target (lower case).
    """

    base: float = 0.0
    maximum: float = 0.0
    per_node: Mapping[str, float] = field(default_factory=dict)

    def base_of(self, target: NodeName) -> float:
        """Return the certain part for this target."""
        base = self.per_node.get(target.lower(), self.base)
        return min(base, self.maximum) if self.maximum else base

    def longest(self, target: NodeName) -> float:
        """Return what the wait can come to at most."""
        return max(self.base_of(target), self.maximum)


@dataclass(frozen=True, slots=True, kw_only=True)
class Device:
    """One configured fence device.

    `params` go to the agent as they are. `hosts` and the keys of `host_map` are
    lower case. `actions` is what the agent says it can. `timeouts` in seconds, as
    configured (what is missing is derived: chain.py). `tries`: at most so many
    calls of an action, 2 where nothing is said. `words`: what the agent is told
    instead of the name of an action.
    """

    name: ResourceName
    agent: str
    params: Mapping[str, str] = field(default_factory=dict)
    actions: frozenset[str] = frozenset({"on", "off", "reboot", "status", "monitor"})
    hosts: frozenset[str] = frozenset()
    host_map: Mapping[str, str] = field(default_factory=dict)
    check: HostCheck = HostCheck.NONE
    check_is_configured: bool = False
    host_argument: str | None = "plug"
    delay: Delay = Delay()
    priority: int = 0
    timeouts: Mapping[FenceAction, float] = field(default_factory=dict)
    tries: Mapping[FenceAction, int] = field(default_factory=dict)
    action_overrides: Mapping[FenceAction, str] = field(default_factory=dict)
    unfences: bool = False
    """`on` gives a node back what `off` took (storage, ports): needed at join."""
    on_target: bool = False
    """`on` has to be called on the target itself."""
    verify: bool = True
    """After `off`, ask for the status and believe nothing but "off"."""

    def supports(self, action: FenceAction) -> bool:
        """Tell whether the agent knows the action, or the word put in its place."""
        return self.action_overrides.get(action, action.value) in self.actions

    def effective_action(self, action: FenceAction) -> FenceAction:
        """Return what is really done: agents without reboot switch off instead."""
        if action is not FenceAction.REBOOT:
            return action
        if self.action_overrides.get(action) == "off" or not self.supports(action):
            return FenceAction.OFF
        return action

    def tries_of(self, action: FenceAction) -> int:
        """Return how often an action may be called for one request."""
        return max(1, self.tries.get(action, 2))

    def timeout_of(self, action: FenceAction) -> float | None:
        """Return the configured limit; a reboot done as off has that of off."""
        found = self.timeouts.get(action)
        if found is None and action is FenceAction.REBOOT and not self.supports(action):
            return self.timeouts.get(FenceAction.OFF)
        return found

    def alias(self, target: NodeName) -> str:
        """Return what the device calls the target: its port, plug or name."""
        return self.host_map.get(target.lower(), target)

    def lists(self, target: NodeName) -> bool:
        """Tell whether the configured list or map names the target."""
        name = target.lower()
        return name in self.hosts or name in self.host_map
