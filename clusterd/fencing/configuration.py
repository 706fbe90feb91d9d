"""Extract fence devices, topology and settings from the cluster configuration."""

from collections.abc import Mapping
from dataclasses import dataclass, replace

from clusterd.fencing.device import Device
from clusterd.fencing.inputs import Configure
from clusterd.fencing.parameters import DeviceParameterError, read_device
from clusterd.fencing.race import DEFAULT_DELAY
from clusterd.fencing.settings import Settings
from clusterd.fencing.topology import Level, Topology
from clusterd.fencing.traits import AgentTraits
from clusterd.model.agent import AgentName
from clusterd.model.configuration import Configuration, FencingLevel
from clusterd.model.fence_checks import (
    DeviceFault,
    device_faults,
    is_auxiliary,
    own_fault,
)
from clusterd.model.inheritance import plain_params
from clusterd.model.names import NodeName
from clusterd.model.resource import Primitive

_NO_AGENT = AgentTraits()


@dataclass(frozen=True, slots=True, kw_only=True)
class FencingConfig:
    """The usable fencing configuration, and why parts of it were left out."""

    configure: Configure
    errors: tuple[str, ...] = ()
    """Invalid parameters and levels."""
    faults: tuple[DeviceFault, ...] = ()

    @property
    def messages(self) -> tuple[str, ...]:
        """The errors and faults, with their hints."""
        return (*self.errors, *(f"{e.text} ({e.hint})" for e in self.faults))


def read_fencing_config(
    configuration: Configuration,
    traits: Mapping[AgentName, AgentTraits],
    *,
    nodes: frozenset[NodeName],
    is_pair: bool = False,
) -> FencingConfig:
    """Read devices, levels and settings. Disabled and unusable devices are left out."""
    devices: list[Device] = []
    errors: list[str] = []
    for primitive in configuration.enabled_devices():
        try:
            params = plain_params(configuration, primitive)
            device = _device(replace(primitive, params=params), traits)
        except DeviceParameterError as error:
            errors.append(str(error))
            continue
        if own_fault(configuration, primitive) is None:
            devices.append(replace(device, is_auxiliary=is_auxiliary(primitive)))
    levels: list[Level] = []
    for each in configuration.fencing_levels:
        try:
            levels.append(_level(each))
        except ValueError as error:
            errors.append(str(error))
    properties = configuration.properties
    delay = properties.priority_fencing_delay
    is_unset = is_pair and delay is None
    lacks_delay = is_unset and not any(
        e.delay.longest(n) for e in devices for n in nodes
    )
    settings = Settings(
        enabled=properties.fencing is not False,
        timeout=properties.fencing_timeout or Settings().timeout,
        is_pair=is_pair,
        priority_delay=(is_pair and delay) or 0.0,  # Otherwise only a majority fences.
        default_delay=DEFAULT_DELAY * lacks_delay,
    )
    attributes = {each.name: each.attributes for each in configuration.nodes}
    configure = Configure(
        devices=tuple(devices),
        topology=Topology(tuple(levels), attributes),
        settings=settings,
        nodes=nodes,
    )
    faults = tuple(device_faults(configuration))
    return FencingConfig(configure=configure, errors=tuple(errors), faults=faults)


def _device(primitive: Primitive, traits: Mapping[AgentName, AgentTraits]) -> Device:
    return read_device(
        primitive.name,
        primitive.agent.type,
        primitive.params,
        traits.get(primitive.agent, _NO_AGENT),
        priority=primitive.meta.priority or 0,
        provides=primitive.meta.extra.get("provides", ""),
    )


def _level(level: FencingLevel) -> Level:
    return Level(
        index=level.level,
        devices=level.devices,
        node=level.node,
        pattern=level.pattern,
        attribute=level.attribute,
        value=level.value,
    )
