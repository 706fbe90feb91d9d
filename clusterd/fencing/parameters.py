"""Parse the `pcmk_*` parameters of a fence resource into a `Device`."""

import re
from collections.abc import Mapping
from difflib import get_close_matches

from clusterd.fencing.agent_input import agent_parameters
from clusterd.fencing.device import Delay, Device, HostCheck
from clusterd.fencing.traits import AgentTraits
from clusterd.model.fence_hosts import HostMapError, parse_host_list, parse_host_map
from clusterd.model.fencing import FenceAction
from clusterd.model.names import ResourceName

_PREFIX = "pcmk_"
_PLAIN = frozenset(
    {"host_list", "host_map", "host_check", "host_argument"}
    | {"delay_base", "delay_max", "action_limit"}
)
_OF_ACTION = re.compile(r"(off|reboot|on|status|list|monitor)_(action|timeout|retries)")
_TIME = re.compile(r"([0-9]+(?:\.[0-9]+)?)\s*(ms|s|sec|m|min|h)?")
_UNITS = {"ms": 0.001, "m": 60.0, "min": 60.0, "h": 3600.0}
_NETWORK_FENCING = ("network_fencing", "network-fencing")
"""Metadata describes the effect of this option only in prose."""
_FALSE = ("", "0", "false", "no", "off")
_NO_AGENT = AgentTraits()


class DeviceParameterError(ValueError):
    """A fence device has an invalid parameter; `hint` may be empty."""

    def __init__(self, device: str, parameter: str, message: str, hint: str) -> None:
        more = f" ({hint})" if hint else ""
        super().__init__(f"fence device `{device}`: `{parameter}`: {message}{more}")
        self.device = device
        self.parameter = parameter
        self.message = message
        self.hint = hint


def read_device(
    name: ResourceName,
    agent: str,
    params: Mapping[str, str],
    traits: AgentTraits = _NO_AGENT,
    *,
    priority: int = 0,
    provides: str = "",
) -> Device:
    """Build a device from its parameters. Raises DeviceParameterError.

    `priority` and `provides` are meta attributes of the resource. Parameters without
    the `pcmk_` prefix are passed to the agent unchanged.
    """
    reader = _Reader(name, params)
    reader.refuse_unknown()
    hosts = parse_host_list(params.get("pcmk_host_list", ""))
    host_map = reader.host_map()
    actions = traits.actions
    check = reader.check(actions, has_list=bool(hosts or host_map))
    return Device(
        name=name,
        agent=agent,
        params=dict(agent_parameters(params)),
        actions=actions,
        hosts=hosts,
        host_map=host_map,
        check=check,
        check_is_configured="pcmk_host_check" in params,
        host_argument=_host_argument(params, traits),
        delay=reader.delay(),
        priority=priority,
        timeouts=reader.timeouts(),
        tries=reader.tries(),
        action_overrides=reader.action_overrides(),
        unfences=traits.unfences or provides == "unfencing",
        on_target=traits.on_target,
        resets=traits.resets and params.get("method", "cycle").lower() == "cycle",
        blocks_network=any(
            params.get(each, "").lower() not in _FALSE for each in _NETWORK_FENCING
        ),
    )


class _Reader:
    """Parses the parameters of one device; each error names its parameter."""

    def __init__(self, device: ResourceName, params: Mapping[str, str]) -> None:
        self._device = device
        self._params = params

    def refuse_unknown(self) -> None:
        """Reject unknown `pcmk_` names, so that a typo shows before a fencing does."""
        for name in self._params:
            word = name.removeprefix(_PREFIX)
            if word == name or word in _PLAIN or _OF_ACTION.fullmatch(word):
                continue
            near = get_close_matches(word, _PLAIN, n=1)
            hint = f"did you mean `{_PREFIX}{near[0]}`?" if near else ""
            raise DeviceParameterError(self._device, name, "unknown parameter", hint)

    def host_map(self) -> Mapping[str, str]:
        """Read the map from nodes to ports."""
        try:
            return parse_host_map(self._params.get("pcmk_host_map", ""))
        except HostMapError as error:
            hint = "write NODE:PORT;NODE:PORT"
            raise DeviceParameterError(
                self._device, "pcmk_host_map", str(error), hint
            ) from None

    def check(self, actions: frozenset[str], *, has_list: bool) -> HostCheck:
        """Return the configured host check, or the best one the agent supports."""
        text = self._params.get("pcmk_host_check")
        if text is not None:
            try:
                return HostCheck(text)
            except ValueError:
                words = ", ".join(each.value for each in HostCheck)
                raise DeviceParameterError(
                    self._device, "pcmk_host_check", f"invalid value `{text}`", words
                ) from None
        if has_list:
            return HostCheck.STATIC_LIST
        if "list" in actions:
            return HostCheck.DYNAMIC_LIST
        return HostCheck.STATUS if "status" in actions else HostCheck.NONE

    def delay(self) -> Delay:
        """Read the delays; the base may be a map from nodes to times."""
        text = self._params.get("pcmk_delay_base", "0")
        longest = self._seconds("pcmk_delay_max", self._params.get("pcmk_delay_max"))
        if not re.search(r"[:=]", text):
            base = self._seconds("pcmk_delay_base", text)
            return Delay(base=base, maximum=longest)
        try:
            entries = parse_host_map(text)
        except HostMapError as error:
            raise DeviceParameterError(
                self._device, "pcmk_delay_base", str(error), "5s, or NODE:5s;NODE:0"
            ) from None
        per_node = {
            node: self._seconds("pcmk_delay_base", each)
            for node, each in entries.items()
        }
        return Delay(maximum=longest, per_node=per_node)

    def timeouts(self) -> Mapping[FenceAction, float]:
        """Read the `pcmk_*_timeout` parameters."""
        found = self._of_actions("timeout")
        return {a: self._seconds(name, text) for a, (name, text) in found.items()}

    def tries(self) -> Mapping[FenceAction, int]:
        """Read the `pcmk_*_retries` parameters."""
        found: dict[FenceAction, int] = {}
        for action, (name, text) in self._of_actions("retries").items():
            if not (text.isascii() and text.isdigit() and 0 < len(text) < 4):
                hint = "use a number of attempts from 1 to 999"
                raise DeviceParameterError(
                    self._device, name, f"`{text}` is not a valid number", hint
                )
            found[action] = int(text)
        return found

    def action_overrides(self) -> Mapping[FenceAction, str]:
        """Read the `pcmk_*_action` parameters."""
        return {a: text.lower() for a, (_, text) in self._of_actions("action").items()}

    def _of_actions(self, what: str) -> Mapping[FenceAction, tuple[str, str]]:
        names = ((each, f"{_PREFIX}{each.value}_{what}") for each in FenceAction)
        return {
            each: (name, self._params[name])
            for each, name in names
            if name in self._params
        }

    def _seconds(self, name: str, text: str | None) -> float:
        if text is None:
            return 0.0
        found = _TIME.fullmatch(text.strip().lower())
        if found is None:
            hint = "for example 30s"
            raise DeviceParameterError(
                self._device, name, f"`{text}` is not a duration", hint
            )
        return float(found[1]) * _UNITS.get(found[2] or "s", 1.0)


def _host_argument(params: Mapping[str, str], traits: AgentTraits) -> str | None:
    configured = params.get("pcmk_host_argument")
    if configured is None:
        return traits.host_argument
    return None if configured == "none" else configured
