"""Work out how each node would be fenced, to display it and find configuration errors.

Used by `fencing status`, dry runs and configuration validation.
"""

from collections.abc import Container, Iterator, Mapping
from dataclasses import dataclass

from clusterd.fencing.device import Device, HostCheck
from clusterd.fencing.inputs import Configure
from clusterd.fencing.registry import DeviceRegistry
from clusterd.fencing.request import Origin, Request
from clusterd.fencing.timeouts import Chain, query_timeout, response_timeout
from clusterd.model.fencing import FenceAction
from clusterd.model.names import NodeName, ResourceName


@dataclass(frozen=True, slots=True, kw_only=True)
class TargetView:
    """How one node would be fenced; `problem`: why that would fail, with a hint."""

    target: NodeName
    chain: Chain
    problem: str | None


def preview_all_targets(
    registry: DeviceRegistry, action: FenceAction
) -> tuple[TargetView, ...]:
    """Return how each node would be fenced."""
    return tuple(
        preview_target(registry, target, action) for target in sorted(registry.nodes)
    )


def preview_target(
    registry: DeviceRegistry,
    target: NodeName,
    action: FenceAction,
    *,
    only: str | None = None,
) -> TargetView:
    """Return how a node would be fenced: `fencing test NODE --dry-run`."""
    request = Request(
        number="",
        target=target,
        action=action,
        requested_by="",
        reason="dry run",
        origin=Origin.OPERATOR,
        delay=registry.settings.priority_delay,
        only=only,
    )
    problem = registry.check_request(request)
    chain = registry.preview_chain(request)
    if problem is None and not chain.tiers:
        problem = registry.explain_no_device(request)
    return TargetView(target=target, chain=chain, problem=problem or chain.overrun)


def slow_devices(
    registry: DeviceRegistry,
    action: FenceAction,
    durations: Mapping[ResourceName, float],
) -> list[tuple[Device, float]]:
    """Return each device whose monitor took longer than a query may, with the limit."""
    settings, queries = registry.settings, (FenceAction.STATUS, FenceAction.LIST)
    if all(
        durations.get(device.name, 0.0) <= query_timeout(device, each, settings)
        for device in registry.devices
        for each in queries
    ):
        return []  # No limit is lower, so the chains of all nodes are not needed.
    found = {}
    for view in preview_all_targets(registry, action):
        for device in view.chain.devices:
            limit = response_timeout(device, view.chain, settings)
            if device.check is HostCheck.DYNAMIC_LIST and device.check_is_configured:
                limit = min(limit, query_timeout(device, FenceAction.LIST, settings))
            if durations.get(device.name, 0.0) > limit:
                found[device.name] = (device, limit)
    return list(found.values())


def configuration_errors(
    configure: Configure, action: FenceAction, unusable: Container[ResourceName] = ()
) -> tuple[str, ...]:
    """Return the errors for which `validate` and `apply` reject a configuration.

    These are levels with an unknown device and chains that exceed `fencing-timeout`.
    The `unusable` devices are reported elsewhere.
    """
    registry = DeviceRegistry(configure)
    found = [
        f"fencing level {level.index} names `{name}`, which is not a fence device"
        for level in configure.topology.levels
        for name in level.devices
        if registry.device(name) is None and name not in unusable
    ]
    alike: dict[str, list[str]] = {}
    for view in preview_all_targets(registry, action):
        overrun = view.chain.overrun
        if overrun is not None:
            kind = overrun.replace(view.target, "")
            alike.setdefault(kind, []).append(overrun)
    for overruns in alike.values():
        more = (
            f" ({len(overruns) - 1} more nodes affected)" if len(overruns) > 1 else ""
        )
        found.append(overruns[0] + more)
    return tuple(dict.fromkeys(found))


def race_margin(registry: DeviceRegistry) -> float:
    """Return the longest delay that protects a node in a fence race."""
    delays = (
        e.delay.longest(node) for e in registry.devices for node in registry.nodes
    )
    settings = registry.settings
    return max([settings.priority_delay, settings.default_delay, *delays])


def configuration_warnings(registry: DeviceRegistry) -> tuple[str, ...]:
    """Return warnings about settings that are valid but risky."""
    found = [
        f"fence device {each.name} lists `{node}` in pcmk_host_list or pcmk_host_map,"
        " but there is no such cluster node"
        for each in registry.devices
        for node in sorted({*each.hosts, *each.host_map})
        if node not in {name.lower() for name in registry.nodes}
    ]
    found += _device_warnings(registry)
    if registry.settings.is_pair and registry.devices and not race_margin(registry):
        found.append(
            "two nodes without a fencing delay can fence each other at the same time,"
            " and then both stay off; unset priority-fencing-delay, or set"
            " pcmk_delay_base on one device"
        )
    return tuple(found)


def _device_warnings(registry: DeviceRegistry) -> Iterator[str]:
    in_levels = {name for each in registry.topology.levels for name in each.devices}
    for each in registry.devices:
        if each.is_auxiliary and each.name not in in_levels:
            yield f"fence device {each.name} fences no node until it is in a level"
        if each.is_auxiliary or each.unfences:
            continue
        if each.effective_action(FenceAction.REBOOT) is FenceAction.REBOOT:
            yield (
                f"fence device {each.name} is trusted without verification: a reboot"
                " does not consist of `off` and `status`"
            )
        elif each.supports(FenceAction.REBOOT) and not each.supports(FenceAction.ON):
            yield f"fence device {each.name} has no `on`, so a fenced node stays off"
