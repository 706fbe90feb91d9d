"""Parse `pcmk_host_list`, `pcmk_host_map` and the output of an agent's `list`."""

import re
from collections.abc import Mapping
from contextlib import suppress

_SEPARATORS = re.compile(r"[,;\s]+")
_MAP_ENTRY = re.compile(r"(?:\\[ \t]|[^;\s])+")
_ESCAPE = re.compile(r"\\([ \t])")
_ENTRY = re.compile(r"[A-Za-z0-9_.-]+")
_NO_HOSTS = frozenset({"on", "off"})
ENTRIES_MAX = 10_000


class HostMapError(ValueError):
    """A host map is invalid; the message is shown to the user."""


def parse_host_list(text: str) -> frozenset[str]:
    """Read `node1, node2;node3`, in lower case."""
    return frozenset(each.lower() for each in _SEPARATORS.split(text) if each)


def parse_host_map(text: str) -> Mapping[str, str]:
    """Read `node1:1;node2:2,3` (`=` serves as well). Raises HostMapError.

    A space in a port is escaped with a backslash.
    """
    found: dict[str, str] = {}
    for entry in _MAP_ENTRY.findall(text):
        parts = re.split(r"[:=]", entry, maxsplit=1)
        if len(parts) != 2 or not all(parts):
            raise HostMapError(f"entry `{entry}` does not have the form NODE:PORT")
        name = parts[0].lower()
        if name in found:
            raise HostMapError(f"`{parts[0]}` is listed twice")
        found[name] = _ESCAPE.sub(r"\1", parts[1])
    return found


def listed_hosts(params: Mapping[str, str]) -> frozenset[str]:
    """Return the nodes in a device's host list and host map, in lower case."""
    listed = parse_host_list(params.get("pcmk_host_list", ""))
    with suppress(HostMapError):
        listed = listed.union(parse_host_map(params.get("pcmk_host_map", "")))
    return listed


def may_target(params: Mapping[str, str], node: str) -> bool:
    """Tell whether a device's static list has `node`, or it has no such list."""
    listed = listed_hosts(params)
    is_static = params.get("pcmk_host_check", "static-list") == "static-list"
    return not (listed and is_static) or node.lower() in listed


def parse_listing(text: str) -> frozenset[str]:
    """Parse the output of `list` into lower-case names and ports.

    Agents print `port,alias`, sometimes followed by a state or mixed with errors.
    """
    found: set[str] = set()
    for line in text.splitlines():
        lowered = line.lower()
        if "invalid" in lowered or "variable" in lowered:
            continue
        for word in _SEPARATORS.split(lowered):
            if _ENTRY.fullmatch(word) and word not in _NO_HOSTS:
                found.add(word)
        if len(found) >= ENTRIES_MAX:
            break
    return frozenset(found)
