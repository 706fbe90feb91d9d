"""Convert virtual routes, rules and MAC addresses to `ip` commands for `Script`."""

import re
import shlex
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from clusterd.config.import_report import ImportReport, Place
from clusterd.config.keepalived.addresses import NAME_MAX, Address, interface_name
from clusterd.config.keepalived.syntax import Statement, refuse_placeholder
from clusterd.config.keepalived.values import read_integer, read_word

_PROTOCOL = "18"
"""keepalived marks its routes with it, so those that it leaves behind are replaced."""
_MAC = re.compile(r"([0-9a-f]{1,2}:){4,5}[0-9a-f]{1,2}", re.IGNORECASE)
_PARENT_SYSCTLS = {"arp_ignore": 1, "arp_announce": 2}
"""The parent must neither answer nor ask for the address with its own MAC address."""
_MACVLAN_SYSCTLS = {"arp_ignore": 1, "accept_local": 1, "rp_filter": 2}


@dataclass(frozen=True, slots=True)
class NetworkCommands:
    """Shell commands that add something, also if it exists, and remove it."""

    place: Place
    add: str
    remove: str
    tracked: str = ""
    """The interface whose loss is a FAULT, if any."""


@dataclass(frozen=True, slots=True)
class VirtualMac:
    """A macvlan interface."""

    name: str
    commands: NetworkCommands


def read_routes(instance: Statement, report: ImportReport) -> Iterator[NetworkCommands]:
    """Yield the routes and rules of an instance. Raises KeepalivedError."""
    for kind in ("route", "rule"):
        for entry in instance.take_entries(f"virtual_{kind}s"):
            text = " ".join(entry.words)
            refuse_placeholder(entry.place, text)
            if not re.search(r"\d|default", text):
                report.left_behind(entry.place, f"`{text}` is not a {kind}")
                continue
            yield _route(entry, kind)
            report.changed(
                entry.place,
                f"`ip {kind}` adds this {kind} after the addresses; nothing restores it"
                " if it is deleted",
            )


def _route(entry: Statement, kind: str) -> NetworkCommands:
    words = [{"gw": "via", "default6": "default"}.get(e, e) for e in entry.words]
    is_ipv6 = {"inet6", "default6"} & {*entry.words} or any(":" in e for e in words)
    verb = "append" if "append" in words else "add" if "add" in words else "prepend"
    own = ("no_track", "inet", "inet6", "append", "add", "prepend")
    words = [each for each in words if each not in own]
    device = words[words.index("dev") + 1] if "dev" in words[:-1] else ""
    hops = ""
    if "or" in words[2:-1]:  # `via A or B`
        at = words.index("or", 2)
        first, second = shlex.quote(words[at - 1]), shlex.quote(words[at + 1])
        hops = f" nexthop via {first} nexthop via {second}"
        del words[at - 2 : at + 2]
        if device:  # The kernel finds it for each gateway.
            words = [each for each in words if each not in ("dev", device)]
    ip = f"ip{' -6' if is_ipv6 else ''} {kind}"
    mark = "" if {"proto", "protocol"} & {*words} else f"protocol {_PROTOCOL} "
    if kind == "rule":
        what = mark + shlex.join(words)
        return NetworkCommands(
            entry.place, f"{ip} del {what}; {ip} add {what}", f"{ip} del {what}"
        )
    what = mark + shlex.join(words) + hops
    add = f"{ip} {verb} {what} || {ip} replace {what}"
    tracked = "" if "no_track" in entry.words else device
    return NetworkCommands(entry.place, add, f"{ip} del {what}", tracked)


def read_virtual_mac(
    instance: Statement,
    settings: Statement,
    parent: str,
    addresses: Sequence[Address],
    report: ImportReport,
) -> VirtualMac | None:
    """Read `use_vmac`; `settings` is `global_defs`. Raises KeepalivedError."""
    statement = instance.take("use_vmac")
    if statement is None:
        return None
    place = statement.place
    number = read_integer(instance.take("virtual_router_id"), 1, 255, report)
    prefix = read_word(settings.take("vmac_prefix"), report) or "vrrp"
    name, mac = f"{prefix}.{number}", "00:00:5e:00:01"
    if addresses and ":" in addresses[0].ip:
        mac = "00:00:5e:00:02"
    for word in statement.values:
        name, mac = (name, word) if _MAC.fullmatch(word) else (word, mac)
    name = interface_name(place, name, report)
    if not (parent and number and 0 < len(name) <= NAME_MAX):
        text = "`use_vmac` needs an `interface`, a `virtual_router_id` and a valid name"
        report.left_behind(place, text)
        return None
    if mac.count(":") == 4:
        mac += f":{number:02x}"
    steps = [
        f"{{ ip link show {name} || ip link add {name} link {parent} address {mac}"
        " type macvlan mode private; }",
        "cd /proc/sys/net/ipv4/conf",
        *(f"echo {v} >{parent}/{key}" for key, v in _PARENT_SYSCTLS.items()),
        *(f"echo {v} >{name}/{key}" for key, v in _MACVLAN_SYSCTLS.items()),
        # A node that sent IPv6 solicitations from it would attract the traffic.
        f"{{ ip link set {name} addrgenmode none; ip link set {name} up; }}",
    ]
    report.changed(
        place,
        f"`use_vmac`: a script creates the macvlan `{name}` with {mac} on every node,"
        f" and sets `arp_ignore` and `arp_announce` on `{parent}`",
    )
    return VirtualMac(
        name, NetworkCommands(place, " && ".join(steps), f"ip link del {name}")
    )
