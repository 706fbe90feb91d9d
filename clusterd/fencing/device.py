"""The model of a fence device: actions, targets, delays, timeouts and retries."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import Enum

from clusterd.model.fencing import FenceAction
from clusterd.model.names import NodeName, ResourceName


class HostCheck(Enum):
    """How to determine whether a device can fence a node (`pcmk_host_check`)."""

    STATIC_LIST = "static-list"
    DYNAMIC_LIST = "dynamic-list"
    STATUS = "status"
    NONE = "none"
    """The device can fence every node."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Delay:
    """The delay in seconds before `off` or `reboot`.

    It is `base` plus a random part, up to `maximum` in total; a `maximum` of 0 means no
    random part. `per_node` overrides `base` by lower-case target name.
    """

    base: float = 0.0
    maximum: float = 0.0
    per_node: Mapping[str, float] = field(default_factory=dict)

    def base_of(self, target: NodeName) -> float:
        """Return the fixed part of the delay for this target."""
        base = self.per_node.get(target.lower(), self.base)
        return min(base, self.maximum) if self.maximum else base

    def longest(self, target: NodeName) -> float:
        """Return the maximum delay for this target."""
        return max(self.base_of(target), self.maximum)


@dataclass(frozen=True, slots=True, kw_only=True)
class Device:
    """A configured fence device.

    `params` are passed to the agent unchanged. `hosts` and the keys of `host_map` are
    lower case. `actions` come from the agent's metadata. `timeouts` are the configured
    ones in seconds; `fencing.timeouts` derives the rest. `tries` limits the calls per
    action (default 2). `action_overrides` holds the `pcmk_*_action` replacements.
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
    """The node needs `on` before it joins, to regain storage or network access."""
    on_target: bool = False
    """`on` has to be called on the target itself."""
    verify: bool = True
    """After `off`, require that `status` reports the target as off."""
    is_auxiliary: bool = False
    """It does not isolate the target, so a level needs another device beside it."""
    resets: bool = False
    """Its `reboot` is a reset, for which `off` and `on` are no substitute."""
    blocks_network: bool = False
    """It reports "off" once the target's network is blocked. The agent itself lifts the
    block after the target has stopped; an `on` would do so at once."""

    def supports(self, action: FenceAction) -> bool:
        """Return whether the agent supports the action or its override."""
        return self.action_overrides.get(action, action.value) in self.actions

    @property
    def can_verify(self) -> bool:
        """Whether `status` can confirm that the target is off."""
        return self.verify and self.supports(FenceAction.STATUS)

    def effective_action(self, action: FenceAction) -> FenceAction:
        """Return the action that fences the target for a request of `action`.

        A reboot begins with `off`, which can be verified. The agent's own `reboot` is
        left for devices that cannot do that or whose `reboot` means something else, and
        for explicit overrides.
        """
        if action is not FenceAction.REBOOT:
            return action
        wanted = self.action_overrides.get(action, "reboot")
        if wanted == "off" or not self.supports(action):
            return FenceAction.OFF
        is_split = (
            wanted == "reboot"
            and self.supports(FenceAction.OFF)
            and self.action_overrides.get(FenceAction.OFF) != "reboot"
            and self.can_verify
            and not (self.resets or self.blocks_network)
        )
        return FenceAction.OFF if is_split else action

    @property
    def powers_on(self) -> bool:
        """Whether a reboot ends with `on`, if it began with `off`.

        An agent without `reboot` may be a fabric agent, whose `on` would give a
        running node its access back.
        """
        return (
            not (self.unfences or self.on_target or self.blocks_network)
            and self.supports(FenceAction.ON)
            and self.supports(FenceAction.REBOOT)
            and self.action_overrides.get(FenceAction.REBOOT) != "off"
        )

    def tries_of(self, action: FenceAction) -> int:
        """Return how often an action may be called for one request."""
        return max(1, self.tries.get(action, 2))

    def timeout_of(self, action: FenceAction) -> float | None:
        """Return the configured timeout of an action, or None."""
        return self.timeouts.get(action)

    def alias(self, target: NodeName) -> str:
        """Return the device's name for the target: its port, plug or node name."""
        return self.host_map.get(target.lower(), target)

    def lists(self, target: NodeName) -> bool:
        """Return whether the configured host list or map contains the target."""
        name = target.lower()
        return name in self.hosts or name in self.host_map
