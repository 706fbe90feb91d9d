"""Validate the parameter `ip` of `clusterd:VIP`; OCF metadata has no address type."""

from ipaddress import ip_address

from clusterd.model.agent import AgentName

VIP = AgentName("ocf", "clusterd", "VIP")


def bare_address(value: str) -> str:
    """Return the canonical address in `IP` or `IP/PREFIX`; other text is unchanged."""
    try:
        return str(ip_address(value.partition("/")[0].strip()))
    except ValueError:
        return value


def expected_address(value: str, prefix: str) -> str | None:
    """Return what `ip` should be if `value` is invalid, else None.

    `prefix` is the parameter of that name; empty if it is unset.
    """
    if value.startswith("secret:"):  # Only the node knows the value.
        return None
    text, slash, length = value.strip().partition("/")
    try:
        bits = ip_address(text.strip()).max_prefixlen
    except ValueError:
        return "an IPv4 or IPv6 address"
    if "%" in text:
        return "an address without a zone (use parameter `nic`)"
    if not slash:
        return None
    if length not in map(str, range(1, bits + 1)):
        return f"an address with a prefix length from 1 to {bits}"
    if prefix.strip() not in ("", length):
        return f"consistent with `prefix: {prefix}`"
    return None
