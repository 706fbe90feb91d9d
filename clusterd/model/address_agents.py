"""List the resource agents that manage an IP address, and their address parameters."""

_THIRD_PARTY_PARAMETERS = {"IPaddr": "ip", "IPaddr2": "ip", "IPv6addr": "ipv6addr"}


def address_parameter(provider: str, agent_type: str) -> str:
    """Return the parameter that names the agent's address; "" if it holds none.

    For any other agent, `ip` may be the node's own address.
    """
    if (provider, agent_type) == ("clusterd", "VIP"):
        return "ip"
    return _THIRD_PARTY_PARAMETERS.get(agent_type, "")
