"""Report failing, unusable or slow fence devices, and fenced nodes that stayed off."""

from collections.abc import Iterator, Mapping

from clusterd.fencing.configuration import read_fencing_config
from clusterd.fencing.device import HostCheck
from clusterd.fencing.registry import DeviceRegistry
from clusterd.fencing.timeouts import Chain
from clusterd.fencing.traits import AgentTraits
from clusterd.fencing.views import preview_all_targets, slow_devices
from clusterd.model.fence_checks import device_faults
from clusterd.model.fencing import FencingState
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.pair import is_pair
from clusterd.model.result import Outcome
from clusterd.state.documents import ProblemDocument
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import Presence
from clusterd.views.failures import describe_failures, failed_starts, failures
from clusterd.views.problem_document import problem
from clusterd.views.resources import presence_by_node

_USUAL_AGENT = AgentTraits(actions=AgentTraits().actions | {"list"})
"""What a device is assumed to support; the replicated state has no metadata."""


def fencing_problems(state: Replicated) -> Iterator[ProblemDocument]:
    """Yield a warning for each such device and node."""
    for fault in device_faults(state.configuration):
        name, text = fault.device, f"fence device {fault.device} is not used"
        yield problem(
            "fence-device-unusable", "warning", name, text, fault.cause, fault.hint
        )
    yield from _slow_device_problems(state)
    latest = {each.target: each for each in state.fencings if each.stops_resources}
    for node, each in latest.items():
        if (each.state, each.power_on) != (FencingState.SUCCEEDED, FencingState.FAILED):
            continue
        member = state.member(node)
        is_away = member is not None and member.state is not MemberState.ONLINE
        if member is not None and is_away and member.session == each.session:
            yield problem(
                "power-on-failed",
                "warning",
                f"node {node}",
                f"{node} was fenced, but could not be switched on again",
                each.detail,
                "check the machine and switch it on",
                each.ended_wall,
            )


def failing_devices(state: Replicated, now_wall: float) -> dict[ResourceName, str]:
    """Return the enabled fence devices that have failed and now work on no node.

    The values are the recorded failures, with the agent's reasons.
    """
    known, retried = failures(state, now_wall), failed_starts(state)
    found = {}
    for device in state.configuration.enabled_devices():
        if any(e.presence is Presence.ACTIVE for e in presence_by_node(device, state)):
            continue
        own = (e for e in known if history_name(e.count.instance) == device.name)
        if cause := describe_failures(own) or retried.get(device.name):
            found[device.name] = cause
    return found


def device_obstacle(chain: Chain, failing: Mapping[ResourceName, str]) -> str:
    """Describe the `failing` devices that leave a node no fencing level; else ""."""
    levels = [
        [device.name for device in level.tier.devices if device.name in failing]
        for level in chain.tiers
    ]
    if not all(levels):
        return ""
    names = dict.fromkeys(name for level in levels for name in level)
    return "; ".join(f"{name} fails: {failing[name]}" for name in names)


def nodes_with_failing_devices(state: Replicated, now_wall: float) -> list[NodeName]:
    """Return the nodes that cannot be fenced because their devices fail."""
    if not (failing := failing_devices(state, now_wall)):
        return []
    action = state.configuration.properties.default_fence_action
    views = preview_all_targets(_registry(state), action)
    return [each.target for each in views if device_obstacle(each.chain, failing)]


def _registry(state: Replicated) -> DeviceRegistry:
    configuration = state.configuration
    traits = {each.agent: _USUAL_AGENT for each in configuration.enabled_devices()}
    nodes = frozenset(each.name for each in state.members)
    setup = read_fencing_config(
        configuration, traits, nodes=nodes, is_pair=is_pair(state.full_members)
    )
    return DeviceRegistry(setup.configure)


def _slow_device_problems(state: Replicated) -> Iterator[ProblemDocument]:
    configuration = state.configuration
    if not (devices := tuple(configuration.enabled_devices())):
        return
    durations = {each.name: _monitor_duration(state, each.name) for each in devices}
    action = configuration.properties.default_fence_action
    for device, limit in slow_devices(_registry(state), action, durations):
        name, settings = device.name, "pcmk_status_timeout"
        if device.check is HostCheck.DYNAMIC_LIST:
            settings += " and pcmk_list_timeout"
        yield problem(
            "fence-device-slow",
            "warning",
            name,
            f"fence device {name} responds too slowly",
            f"its monitor took {durations[name]:.1f} s, but a query of the device times"
            f" out after {limit:g} s",
            f"raise {settings} of {name}",
        )


def _monitor_duration(state: Replicated, device: ResourceName) -> float:
    """Return the shortest recorded run of a device's `monitor`, which a start also is.

    A monitor is recorded only when its result changes, so one slow run must not count.
    """
    histories = (state.status.of(e, device) for e in state.status.nodes_with(device))
    durations = (
        each.duration
        for history in histories
        if history is not None and history.last and history.last.operation == "start"
        for each in (history.last, *history.monitors.values())
        if each.outcome is Outcome.DONE and not each.is_failure
    )
    return min(durations, default=0.0)
