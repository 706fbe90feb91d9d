"""Build the `name=value` lines that a fence agent reads on standard input."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from clusterd.fencing.device import Device
from clusterd.model.fencing import FenceAction
from clusterd.model.names import NodeName

_CLUSTER_ONLY = frozenset(
    {"action", "provides", "stonith-timeout", "fencing-timeout", "crm_feature_set"}
)
_CLUSTER_PREFIXES = ("pcmk_", "CRM_meta_")
_PLAIN = frozenset(
    {"action", "nodename", "plug", "port", "ip", "ipaddr", "ipport", "ssl"}
    | {"username", "login", "quiet", "verbose", "method", "lanplus", "devices"}
)
"""Parameters that are safe to show; any other may be a secret."""


@dataclass(frozen=True, slots=True)
class Option:
    """One `name=value` line. Its `repr` hides values that may be secret."""

    name: str
    value: str = field(repr=False)

    def __repr__(self) -> str:
        """Return the line with its value hidden unless it is known to be harmless."""
        return f"{self.name}={self.value if self.name in _PLAIN else '***'}"


@dataclass(frozen=True, slots=True, kw_only=True)
class Instruction:
    """The input of one agent call: the agent's file name and its options."""

    agent: str
    action: FenceAction
    options: tuple[Option, ...]

    def secrets(self) -> frozenset[str]:
        """Return the values that must not be seen in output or logs."""
        values = (each.value for each in self.options if each.name not in _PLAIN)
        return frozenset(each for each in values if len(each) > 3)


class InstructionError(ValueError):
    """A parameter that cannot be written as a line; its value is not shown."""


def encode(instruction: Instruction) -> bytes:
    """Return the bytes for standard input. Raises InstructionError.

    A line break in a value could inject another option, such as `action=on`.
    """
    for each in instruction.options:
        if any(sign in each.name + each.value for sign in "\n\r\0"):
            raise InstructionError(
                f"the value of fence agent parameter `{each.name}` contains a line"
                " break"
            )
    lines = (f"{each.name}={each.value}\n" for each in instruction.options)
    return "".join(lines).encode()


def build_instruction(
    device: Device, action: FenceAction, target: NodeName | None
) -> Instruction:
    """Build the agent input for `action`; `target` is None for list and monitor.

    The order is: action, target node name, the device's name for the target, then the
    configured parameters.
    """
    options = [Option("action", device.action_overrides.get(action, action.value))]
    if target is not None:
        options.append(Option("nodename", target))
        options += _host_option(device, target)
    names = {each.name for each in options}
    for name, value in device.params.items():
        if name not in names and not _is_for_cluster(name):
            options.append(Option(name, value))
    return Instruction(agent=device.agent, action=action, options=tuple(options))


def _host_option(device: Device, target: NodeName) -> tuple[Option, ...]:
    name = device.host_argument
    if name is None:
        return ()
    fixed = device.params.get(name)
    if fixed is not None and fixed != "dynamic":
        return ()
    return (Option(name, device.alias(target)),)


def _is_for_cluster(name: str) -> bool:
    return name in _CLUSTER_ONLY or name.startswith(_CLUSTER_PREFIXES)


def agent_parameters(params: Mapping[str, str]) -> Mapping[str, str]:
    """Return the parameters that concern the agent, without the cluster's own."""
    return {name: text for name, text in params.items() if not _is_for_cluster(name)}
