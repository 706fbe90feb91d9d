"""Find fence devices that cannot select their target or whose success proves nothing.

`config apply` and `config import` refuse such a device. A cluster that has stored one
reports it, and behaves as if it were not configured.
"""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from itertools import combinations, starmap

from clusterd.model.agent import LINUX_HA_BRIDGE, AgentMetadata
from clusterd.model.configuration import Configuration
from clusterd.model.fence_hosts import listed_hosts
from clusterd.model.inheritance import plain_params
from clusterd.model.names import ResourceName, is_same_host
from clusterd.model.resource import Primitive

_POWER = "use a power fence device such as fence_ipmilan"
_POWER_OR_WATCHDOG = f"{_POWER}, or remove it and start clusterd with --watchdog"
_SBD = (
    "it only writes a message for the sbd daemon, which does not run under clusterd,"
    " and reports success while the node keeps running"
)
_SSH = "it asks the node to reset itself, which a hung or unreachable node does not do"
_NO_PROOF = {
    "fence_watchdog": "a watchdog is not a fence device",
    "fence_sbd": _SBD,
    "external/sbd": _SBD,
    "ssh": _SSH,
    "external/ssh": _SSH,
    "suicide": _SSH,
    "null": "it reports success without doing anything",
}
"""Agents and Linux-HA plugins whose success says nothing about the target."""

_AUXILIARY = re.compile(r"fence_(heuristics_\w+|compute|evacuate|dummy)")
"""Agents that do not isolate a node, but may accompany one that does."""
_BMC = re.compile(
    r"fence_(ipmilan(plus)?|redfish|idrac|drac|imm|amt(_ws)?|alom|rsa|rsb"
    r"|ilo[2-5]?(_ssh)?|ilo_mp)"
)
"""Agents for the management controller of one machine, which its address selects."""
_KEY_ARGUMENTS = {"fence_scsi": ("key",), "fence_mpath": ("plug", "port", "key")}
"""Agents for SCSI reservations, with the parameters that take a node's key."""
_NOT_FENCING = frozenset(
    {"on", "enable", "status", "list", "list-status", "monitor", "diag"}
    | {"metadata", "manpage", "validate-all"}
)
"""Standard actions that succeed while the target keeps running."""


@dataclass(frozen=True, slots=True)
class DeviceFault:
    """Why a device cannot fence any node, and the alternative."""

    device: ResourceName
    cause: str
    hint: str

    @property
    def text(self) -> str:
        """The device and the cause."""
        return f"fence device `{self.device}` cannot be used: {self.cause}"


def ignores_target(metadata: AgentMetadata) -> bool:
    """Tell whether a fence agent's metadata shows no way to select a target.

    With `port_as_ip`, `plug` is only another name for the device's address.
    """
    names = {each.name for each in metadata.parameters}
    has_plug = bool(names & {"plug", "port"}) and "port_as_ip" not in names
    selects = has_plug or "nodename" in names or metadata.supports("list")
    return metadata.name.is_fence and not selects


def is_auxiliary(device: Primitive) -> bool:
    """Tell whether the device counts only in a level with one that isolates nodes."""
    return _AUXILIARY.fullmatch(device.agent.type) is not None


def only_revokes_access(device: Primitive) -> bool:
    """Tell whether its target keeps running, and needs unfencing afterwards."""
    provides = device.meta.extra.get("provides")
    return device.agent.type in _KEY_ARGUMENTS or provides == "unfencing"


def device_faults(configuration: Configuration) -> Iterator[DeviceFault]:
    """Yield the fault of each enabled device that has one."""
    enabled = tuple(configuration.enabled_devices())
    isolating = {each.name for each in enabled if not is_auxiliary(each)}
    for each in enabled:
        if fault := own_fault(configuration, each):
            yield fault
        elif is_auxiliary(each):
            levels = [e for e in configuration.fencing_levels if each.name in e.devices]
            if not isolating or any(isolating.isdisjoint(e.devices) for e in levels):
                cause = f"`{each.agent.type}` succeeds while the node keeps running"
                hint = "use it only in fencing levels that also have a power device"
                yield DeviceFault(each.name, cause, hint)


def own_fault(configuration: Configuration, device: Primitive) -> DeviceFault | None:
    """Return the fault that excludes a device from every fencing level, or None."""
    params = plain_params(configuration, device)
    found = _missing_proof(device, params)
    if found is None and not is_auxiliary(device):
        found = (
            _harmless_action(params)
            or _missing_keys(device, params)
            or _wrong_target(device, params)
        )
    return None if found is None else DeviceFault(device.name, *found)


def _missing_proof(
    device: Primitive, params: Mapping[str, str]
) -> tuple[str, str] | None:
    is_plugin = device.agent == LINUX_HA_BRIDGE
    agent = params.get("plugin", "") if is_plugin else device.agent.type
    if agent not in _NO_PROOF:
        return None
    return f"its agent is {agent}: {_NO_PROOF[agent]}", _POWER_OR_WATCHDOG


def _harmless_action(params: Mapping[str, str]) -> tuple[str, str] | None:
    for name in ("pcmk_off_action", "pcmk_reboot_action"):
        action = params.get(name, "").lower()
        if action in _NOT_FENCING:
            cause = f"`{name}` is {action}, which succeeds while the node keeps running"
            return cause, f"remove {name}"
    is_reset = params.get("pcmk_off_action", "").lower() == "reboot"
    if is_reset and params.get("method", "").lower() == "cycle":
        cause = "a reboot with the method cycle can succeed before the power is off"
        return cause, "remove pcmk_off_action"
    return None


def _missing_keys(
    device: Primitive, params: Mapping[str, str]
) -> tuple[str, str] | None:
    arguments = _KEY_ARGUMENTS.get(device.agent.type)
    if arguments is None or any(_is_fixed(params, each) for each in arguments):
        return None
    is_passed = params.get("pcmk_host_argument", "plug") in arguments
    if is_passed and params.get("pcmk_host_map"):
        return None
    cause = "it has no reservation key for each node, and no Corosync to derive one"
    hint = "set pcmk_host_map to NODE:KEY;NODE:KEY with hexadecimal keys"
    return cause, hint if is_passed else f"{hint}, and pcmk_host_argument to key"


def _wrong_target(
    device: Primitive, params: Mapping[str, str]
) -> tuple[str, str] | None:
    """Find a device that would switch the same machine for different targets."""
    hosts = listed_hosts(params)
    check = params.get("pcmk_host_check")
    hint = "define one device for each node, with that node in pcmk_host_list"
    if fixed := _fixed_parameter(device, params):
        is_one = bool(hosts) and all(starmap(is_same_host, combinations(hosts, 2)))
        if is_one and check in (None, "static-list"):
            return None
        cause = f"`{fixed}` selects one machine, but the device is not limited to one"
        return f"{cause} node, so it would fence the wrong one", hint
    is_bmc = _BMC.fullmatch(device.agent.type) is not None
    if (is_bmc or device.ignores_target) and not hosts and check is None:
        cause = "its agent cannot select a target, so it would fence the wrong node"
        return cause, f"{hint}; if the agent reads nodename, list all nodes there"
    return None


def _fixed_parameter(device: Primitive, params: Mapping[str, str]) -> str:
    """Return the parameter that ties the device to one machine, or ""."""
    argument = params.get("pcmk_host_argument")
    names = ["plug", "port"] if argument is None else [argument]
    names += _KEY_ARGUMENTS.get(device.agent.type, ())[-1:]
    if _BMC.fullmatch(device.agent.type):
        names += ("ip", "ipaddr")
    return next((each for each in names if _is_fixed(params, each)), "")


def _is_fixed(params: Mapping[str, str], name: str) -> bool:
    return params.get(name, "dynamic") != "dynamic"
