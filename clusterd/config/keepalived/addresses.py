"""Convert the entries of `virtual_ipaddress` to parameters of `clusterd:VIP`."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from ipaddress import (
    IPv4Address,
    IPv4Interface,
    IPv6Address,
    IPv6Interface,
    ip_address,
    ip_interface,
)

from clusterd.config.import_report import ImportReport, Place
from clusterd.config.keepalived.syntax import Statement, refuse_placeholder
from clusterd.config.keepalived.values import parse_integer

NAME_MAX = 15
"""Characters in the name of an interface or label."""

_WITH_VALUE = frozenset(
    {
        "dev",
        "label",
        "scope",
        "brd",
        "broadcast",
        "peer",
        "preferred_lft",
        "track_group",
    }
)


@dataclass(frozen=True, slots=True)
class Address:
    """A virtual address. `params` has `nic` only if the entry has `dev`."""

    place: Place
    ip: str
    params: dict[str, str]
    key: str
    """Identifies it on all hosts; instances can have the same link-local address."""


def parse_ip(text: str) -> IPv4Address | IPv6Address | None:
    """Return the address if it is one that a host can have."""
    try:
        ip = ip_address(text)
    except ValueError:
        return None
    return None if "%" in text or ip.is_unspecified or ip.is_multicast else ip


def interface_name(place: Place, text: str, report: ImportReport) -> str:
    """Return the name of an interface; empty if invalid. Raises KeepalivedError."""
    refuse_placeholder(place, text)
    name, _, alias = text.partition(":")
    if not re.fullmatch(r"\w[\w.@+-]{0,126}", name, re.ASCII):
        if text:
            report.left_behind(place, f"`{text}` is not the name of an interface")
        return ""
    if alias:
        report.changed(place, f"`{text}` is a label; the interface is `{name}`")
    return name


def read_addresses(
    entries: Sequence[Statement], instance: str, report: ImportReport
) -> Iterator[Address]:
    """Yield the valid addresses. Raises KeepalivedError."""
    for entry in entries:
        refuse_placeholder(entry.place, " ".join(entry.words))
        rows: list[list[str]] = []
        for word in " ".join(entry.words).replace(",", " ").split():
            is_value = bool(rows) and rows[-1][-1] in _WITH_VALUE
            if not rows or (not is_value and parse_ip(word.partition("/")[0])):
                rows.append([])
            rows[-1].append(word)
        if len(rows) > 1:
            text = "this line has several addresses; keepalived uses only the first"
            report.review(entry.place, f"{text}, but all were imported")
        for row in rows:
            if address := _address(entry.place, row, instance, report):
                yield address


def _address(
    place: Place, words: Sequence[str], instance: str, report: ImportReport
) -> Address | None:
    text, slash, length = words[0].partition("/")
    ip = parse_ip(text)
    if ip is None:
        report.left_behind(place, f"`{words[0]}` is not the IP address of a host")
        return None
    prefix = parse_integer(length, 1, ip.max_prefixlen) or ip.max_prefixlen
    if slash and str(prefix) != length:
        report.changed(place, f"`/{length}` is read as `/{prefix}`, as in keepalived")
    params = {"ip": f"{ip}/{prefix}"}
    if prefix == 128:
        params["preferred"] = "no"
    rest = iter(words[1:])
    for word in rest:
        value = next(rest, "") if word in _WITH_VALUE else ""
        if word == "dev" and (nic := interface_name(place, value, report)):
            params["nic"] = nic
        elif (
            converted := _option(word, value, ip_interface(params["ip"]))
        ) is not None:
            params |= converted
        else:
            option = f"{word} {value}".strip()
            report.left_behind(
                place, f"`{option}` of {ip}: `clusterd:VIP` cannot set this"
            )
    is_scoped = ip.version == 6 and ip.is_link_local
    return Address(place, str(ip), params, f"{ip}%{instance}" if is_scoped else str(ip))


def _option(
    word: str, value: str, address: IPv4Interface | IPv6Interface
) -> dict[str, str] | None:
    match word, value, address.version:
        case "brd" | "broadcast", _, 4 if value in ("+", str(address.network[-1])):
            return {}
        case "label", _, 4 if value.isascii() and 0 < len(value) <= NAME_MAX:
            return {"label": value}
        case "scope", "global", _:
            return {}
        case "scope", "link" | "host", 4:
            return {"scope": value}
        case "noprefixroute", _, _:
            return {"noprefixroute": "yes"}
        case "preferred_lft", "0" | "forever", _:
            return {"preferred": "no" if value == "0" else "yes"}
        case _:
            return None
