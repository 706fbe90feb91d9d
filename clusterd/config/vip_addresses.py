"""Validate the parameter `ip` of `clusterd:VIP`; OCF metadata has no address type."""

from ipaddress import ip_address

from clusterd.config.diagnostic import Code
from clusterd.config.report import Report
from clusterd.model.agent import VIP
from clusterd.model.configuration import Configuration
from clusterd.model.inheritance import possible_params


def check_vip_addresses(configuration: Configuration, report: Report) -> None:
    """Refuse a VIP's own invalid address, and warn of one that it inherits."""
    for vip in configuration.primitives():
        if vip.agent != VIP:
            continue
        own = vip.params.get("ip")
        prefix = vip.params.get("prefix", "")
        if own is not None and (expected := expected_address(own, prefix)):
            report.refuse_if_new(
                Code.BAD_PARAMETER,
                f"`ip`: `{own[:60]}` is not {expected}",
                report.span_of("resources", vip.name, "params", "ip"),
            )
        possible = possible_params(configuration, vip)
        for value in dict.fromkeys(each["ip"] for each in possible if "ip" in each):
            if value != own and (expected := expected_address(value, "")):
                report.warn(
                    Code.BAD_PARAMETER,
                    f"parameter `ip` of `{vip.name}` is not {expected}; the value is"
                    " set by a rule or inherited from a group or clone",
                    report.span_of("resources", vip.name),
                )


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
        return "an address without a `%interface` suffix (use parameter `nic`)"
    if not slash:
        return None
    if length not in map(str, range(1, bits + 1)):
        return f"an address with a prefix length from 1 to {bits}"
    if prefix.strip() not in ("", length):
        return f"consistent with `prefix: {prefix}`"
    return None
