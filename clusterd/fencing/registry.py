"""The configured fence devices, and the selection of devices for a request."""

from collections.abc import Sequence

from clusterd.fencing.device import Device
from clusterd.fencing.inputs import Configure
from clusterd.fencing.request import Origin, Request
from clusterd.fencing.settings import Settings
from clusterd.fencing.target_cache import Query, TargetCache
from clusterd.fencing.timeouts import Chain, derive_chain
from clusterd.fencing.topology import Tier, Topology, tiers
from clusterd.model.names import NodeName, ResourceName


class DeviceRegistry:
    """The current devices, topology and settings, with the cached target lists."""

    def __init__(self, wanted: Configure | None = None) -> None:
        self._config = Configure()
        self._devices: dict[ResourceName, Device] = {}
        self.target_cache = TargetCache()
        if wanted is not None:
            self.configure(wanted)

    @property
    def settings(self) -> Settings:
        """The current fencing settings."""
        return self._config.settings

    @property
    def nodes(self) -> frozenset[NodeName]:
        """Every node that may be a target."""
        return self._config.nodes

    @property
    def topology(self) -> Topology:
        """The current fencing topology."""
        return self._config.topology

    @property
    def devices(self) -> tuple[Device, ...]:
        """All devices."""
        return tuple(self._devices.values())

    def device(self, name: ResourceName) -> Device | None:
        """Return the device of that name."""
        return self._devices.get(name)

    def configure(self, event: Configure) -> bool:
        """Set the configuration; return whether devices or topology changed."""
        before, old = self._config, self._devices
        self._config = event
        self._devices = {each.name: each for each in event.devices}
        for name, device in old.items():
            if self._devices.get(name) != device:
                self.target_cache.forget(name)
        return self._devices != old or event.topology != before.topology

    def check_request(self, request: Request) -> str | None:
        """Return why the request cannot succeed, with a hint, or None."""
        if request.target not in self._config.nodes:
            return (
                f"unknown node `{request.target}`; cluster nodes:"
                f" {', '.join(sorted(self._config.nodes)) or 'none'}"
            )
        if not self.settings.enabled and request.origin is Origin.CLUSTER:
            return "fencing is disabled by the cluster property `fencing`"
        if request.only is not None and request.only not in self._devices:
            return (
                f"unknown fence device `{request.only}`; configured devices: "
                f"{', '.join(sorted(self._devices)) or 'none'}"
            )
        return None

    def needed_queries(self, request: Request, now: float) -> list[Query]:
        """Return the `list` and `status` queries needed to choose devices."""
        found = []
        for device in self._relevant(request):
            query = self.target_cache.needed_query(
                device, request.target, now, self.settings.cache
            )
            if query is not None:
                found.append(query)
        return found

    def chain(self, request: Request, statuses: frozenset[ResourceName]) -> Chain:
        """Return the levels to try with their timeouts; none if no device can."""
        return derive_chain(
            request.target,
            request.chain_action,
            self._tiers(request, statuses),
            self.settings,
            delay=request.delay,
        )

    def preview_chain(self, request: Request) -> Chain:
        """Like `chain`, but assume that unqueried devices can fence the target."""
        found = tiers(
            request.target,
            request.chain_action,
            self._relevant(request),
            self.topology if request.only is None else Topology(),
            lambda device: self._may_fence(device, request.target),
        )
        return derive_chain(
            request.target,
            request.chain_action,
            found,
            self.settings,
            delay=request.delay,
        )

    def requires_unfencing(self, target: NodeName) -> bool:
        """Return whether a device must unfence the node before it can join."""
        return any(
            each.unfences and self._may_fence(each, target) for each in self.devices
        )

    def explain_no_device(self, request: Request) -> str:
        """Explain why no device can perform the request, with a hint."""
        target = request.target
        if not self._devices:
            return (
                f"no fence device is configured; if {target} is certainly off, "
                f"run `clusterctl node confirm-off {target}`"
            )
        if levels := self.topology.levels_of(target):
            named = "; ".join(
                f"level {e.index}: {', '.join(e.devices)}" for e in levels
            )
            return (
                f"no fencing level can perform `{request.action.value}` on {target}"
                f" ({named}); check pcmk_host_list and pcmk_host_map of these devices"
            )
        return (
            f"no fence device can perform `{request.action.value}` on {target}; check"
            f" pcmk_host_list and pcmk_host_map of {', '.join(sorted(self._devices))}"
        )

    def _tiers(
        self, request: Request, statuses: frozenset[ResourceName]
    ) -> Sequence[Tier]:
        topology = self.topology if request.only is None else Topology()
        return tiers(
            request.target,
            request.chain_action,
            self._relevant(request),
            topology,
            lambda device: self._can_fence(device, request.target, statuses),
        )

    def _relevant(self, request: Request) -> list[Device]:
        """Return the devices that could take part in the request."""
        if request.only is not None:
            return [each for each in self.devices if each.name == request.only]
        levels = self.topology.levels_of(request.target)
        named = {name for level in levels for name in level.devices}
        return [
            each
            for each in self.devices
            if not levels or each.name in named or each.unfences
        ]

    def _may_fence(self, device: Device, target: NodeName) -> bool:
        unasked = self.target_cache.needs_query(device)
        return unasked or self._can_fence(device, target, frozenset())

    def _can_fence(
        self, device: Device, target: NodeName, statuses: frozenset[ResourceName]
    ) -> bool:
        return self.target_cache.can_fence(device, target, statuses)
