"""Check that every node can reach the fence devices of a target (`fencing test`).

The check calls `status`, or `monitor` if that is unsupported, and switches nothing.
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
    timeout_hint,
)
from clusterd.fencing.device import Device
from clusterd.fencing.effects import CallAgent
from clusterd.fencing.registry import DeviceRegistry
from clusterd.fencing.timeouts import response_timeout
from clusterd.fencing.views import TargetView
from clusterd.model.fencing import FenceAction
from clusterd.model.names import NodeName, ResourceName


@dataclass(frozen=True, slots=True, kw_only=True)
class DeviceCheckResult:
    """The result for one device from one node; `text` is the power state or error."""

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
    """Return the calls for the devices of `view`, to be run sequentially.

    `name` is the prefix of the run IDs. The target is not used as a caller, because it
    will be unavailable in a real fencing.
    """
    callers = sorted(each for each in alive if each != view.target)
    found: list[CallAgent] = []
    for device in view.chain.devices:
        for node in callers:
            run = f"{name}.{len(found) + 1}"
            found.append(_call(registry, device, view, node, run))
    return tuple(found)


def check_results(
    calls: tuple[CallAgent, ...], answers: Mapping[str, Answer]
) -> tuple[DeviceCheckResult, ...]:
    """Return the result of each call; a missing result is a failure."""
    return tuple(_result(each, answers.get(each.run)) for each in calls)


def _call(
    registry: DeviceRegistry, device: Device, view: TargetView, node: NodeName, run: str
) -> CallAgent:
    action = (
        FenceAction.STATUS
        if device.supports(FenceAction.STATUS)
        else FenceAction.MONITOR
    )
    asked = view.target if action is FenceAction.STATUS else None
    timeout = device.timeout_of(action)
    return CallAgent(
        run=run,
        node=node,
        device=device.name,
        target=asked,
        instruction=build_instruction(device, action, asked),
        timeout=timeout or response_timeout(device, view.chain, registry.settings),
    )


def _result(call: CallAgent, answer: Answer | None) -> DeviceCheckResult:
    action = call.instruction.action
    if answer is None:
        has_passed, text = False, "no response"
    elif not has_succeeded(action, answer):
        has_passed, text = (
            False,
            describe_failure(answer) + timeout_hint(action, answer),
        )
    else:
        state = power(answer) if action is FenceAction.STATUS else Power.UNKNOWN
        text = "reachable" if state is Power.UNKNOWN else f"reachable, {state.value}"
        has_passed = True
    return DeviceCheckResult(
        device=call.device, node=call.node, has_passed=has_passed, text=text
    )
