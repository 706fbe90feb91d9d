"""A harmless test of whether every node reaches every device of a target.

Devices that were never tried are the commonest gap of clusters with fencing. A
trial calls `status` (or `monitor` where there is none) and switches nothing.
"""

from collections.abc import Mapping
from dataclasses import dataclass

from clusterd.fencing.agent_input import build_instruction
from clusterd.fencing.agent_result import (
    Answer,
    Power,
    describe_failure,
    has_succeeded,
    power,
)
from clusterd.fencing.device import Device
from clusterd.fencing.effects import CallAgent
from clusterd.fencing.registry import DeviceRegistry
from clusterd.fencing.timeouts import query_timeout
from clusterd.fencing.views import TargetView
from clusterd.model.fencing import FenceAction
from clusterd.model.names import NodeName, ResourceName


@dataclass(frozen=True, slots=True, kw_only=True)
class DeviceCheckResult:
    """One device as seen from one node. `text`: the power state, or the complaint."""

    device: ResourceName
    node: NodeName
    has_passed: bool
    text: str


def check_calls(
    registry: DeviceRegistry,
    view: TargetView,
    alive: frozenset[NodeName],
    name: str,
) -> tuple[CallAgent, ...]:
    """Return the calls for the devices of `view`, to be made one after the other.

    `name` begins the id of each call. The target itself is not asked: it will not
    be there when it matters.
    """
    devices = {e.name: e for t in view.chain.tiers for e in t.tier.devices}
    callers = sorted(each for each in alive if each != view.target)
    found: list[CallAgent] = []
    for device in devices.values():
        for node in callers:
            run = f"{name}.{len(found) + 1}"
            found.append(_call(registry, device, view.target, node, run))
    return tuple(found)


def check_results(
    calls: tuple[CallAgent, ...], answers: Mapping[str, Answer]
) -> tuple[DeviceCheckResult, ...]:
    """Return what came of the calls; a missing answer is no success."""
    return tuple(_result(each, answers.get(each.run)) for each in calls)


def _call(
    registry: DeviceRegistry, device: Device, target: NodeName, node: NodeName, run: str
) -> CallAgent:
    action = (
        FenceAction.STATUS
        if device.supports(FenceAction.STATUS)
        else FenceAction.MONITOR
    )
    asked = target if action is FenceAction.STATUS else None
    return CallAgent(
        run=run,
        node=node,
        device=device.name,
        target=asked,
        instruction=build_instruction(device, action, asked),
        timeout=query_timeout(device, action, registry.settings),
    )


def _result(call: CallAgent, answer: Answer | None) -> DeviceCheckResult:
    action = call.instruction.action
    if answer is None:
        has_passed, text = False, "no answer"
    elif not has_succeeded(action, answer):
        has_passed, text = False, describe_failure(answer)
    else:
        state = power(answer) if action is FenceAction.STATUS else Power.UNKNOWN
        text = "reachable" if state is Power.UNKNOWN else f"reachable, {state.value}"
        has_passed = True
    return DeviceCheckResult(
        device=call.device, node=call.node, has_passed=has_passed, text=text
    )
