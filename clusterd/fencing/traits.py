"""Extract a fence agent's capabilities from its metadata."""

from dataclasses import dataclass

from clusterd.model.agent import LINUX_HA_BRIDGE, AgentMetadata


@dataclass(frozen=True, slots=True, kw_only=True)
class AgentTraits:
    """The capabilities of a fence agent.

    `unfences` and `on_target` come from the attributes of its `on` action.
    """

    actions: frozenset[str] = frozenset({"on", "off", "reboot", "status", "monitor"})
    host_argument: str | None = "plug"
    unfences: bool = False
    on_target: bool = False
    resets: bool = False
    """By default, its `reboot` is a reset instead of `off` and `on`."""


def traits_of(metadata: AgentMetadata) -> AgentTraits:
    """Read the capabilities from an agent's metadata.

    `enable` and `disable` are aliases of `on` and `off`. The target is passed as
    `plug`, or else `port`, if the agent has such a parameter.

    An agent whose `method` defaults to `cycle` resets, and its `off` may be a clean
    shutdown. That of a BMC (`port_as_ip`) does not count: its `off` cuts the power, and
    its cycle can return before that.
    """
    words = {"enable": "on", "disable": "off"}
    actions = {words.get(e.name.lower(), e.name.lower()) for e in metadata.operations}
    if metadata.name == LINUX_HA_BRIDGE:
        actions.discard("status")  # It reports the device's health, not the power.
    names = [each.name for each in metadata.parameters]
    switch_on = [e for e in metadata.operations if words.get(e.name, e.name) == "on"]
    argument = next((each for each in ("plug", "port") if each in names), None)
    method = next((e.default for e in metadata.parameters if e.name == "method"), None)
    return AgentTraits(
        actions=frozenset(actions),
        host_argument=argument,
        unfences=any(each.automatic for each in switch_on),
        on_target=any(each.on_target for each in switch_on),
        resets=method == "cycle" and "port_as_ip" not in names,
    )
