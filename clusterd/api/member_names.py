"""Match node names in the configuration to cluster nodes, ignoring domain and case.

Pacemaker clusters often use FQDNs, while `init` and `join` default to the short host
name. The parsed configuration gets the members' names; its text stays as written.
"""

import re
from collections import Counter
from collections.abc import Collection, Iterator, Mapping
from dataclasses import fields, is_dataclass, replace
from typing import TypeVar, cast

from clusterd.model.cib import Expression
from clusterd.model.configuration import (
    Configuration,
    FencingLevel,
    NodeKind,
    NodeSettings,
)
from clusterd.model.constraint import Location, RuledLocation
from clusterd.model.names import NodeName, is_same_host, short_name
from clusterd.model.resource import Primitive

T = TypeVar("T")
Renames = Mapping[str, NodeName]
"""Member names by configured name."""

_WORD = re.compile(r"[\w.-]+")
_KEY = re.compile(r"(?<![^\s;])[\w.-]+(?=[:=])")
"""The NODE of a `NODE:VALUE` entry."""


def match_members(
    configuration: Configuration, members: Collection[NodeName]
) -> Renames:
    """Return the configured names that unambiguously stand for another name.

    If the members have short names where the configuration has FQDNs, the nodes that
    have not joined yet are expected to do the same.
    """
    names = set(_configured_names(configuration))
    sharing = Counter(map(short_name, names))
    free = [e for e in sorted(names - set(members)) if sharing[short_name(e)] == 1]
    found: dict[str, NodeName] = {}
    for name in free:
        similar = [each for each in members if is_same_host(name, each)]
        if len(similar) == 1:
            found[name] = similar[0]
    if any("." in name for name in found) and not any("." in e for e in members):
        taken = set(map(short_name, members))
        for name in free:
            if "." in name and short_name(name) not in taken:
                found[name] = NodeName(name.partition(".")[0])
    return found


def _configured_names(configuration: Configuration) -> Iterator[str]:
    yield from (e.name for e in configuration.nodes if e.kind is NodeKind.MEMBER)
    remote = {e.name for e in configuration.nodes if e.kind is not NodeKind.MEMBER}
    for each in (*configuration.constraints, *configuration.fencing_levels):
        if isinstance(each, Location | RuledLocation | FencingLevel) and each.node:
            yield from {each.node} - remote


def rename_nodes(value: T, renames: Renames) -> T:
    """Rename nodes throughout a configuration, or a part of one."""
    if isinstance(value, tuple):
        return cast("T", tuple(rename_nodes(each, renames) for each in value))
    if not is_dataclass(value) or isinstance(value, type):
        return value
    changes = _own_changes(value, renames)
    for each in fields(value):
        old = getattr(value, each.name)
        if each.name not in changes and (new := rename_nodes(old, renames)) != old:
            changes[each.name] = new
    return replace(value, **changes) if changes else value


def _own_changes(part: object, renames: Renames) -> dict[str, object]:
    match part:
        case NodeSettings() if part.name in renames:
            return {"name": renames[part.name]}
        case Location() | RuledLocation() | FencingLevel() if part.node in renames:
            return {"node": renames[str(part.node)]}
        case Expression(attribute="#uname", value=str(value)):
            return {"value": _renamed(value, renames)}
        case Primitive() if part.agent.is_fence:
            return {"params": _fence_parameters(part.params, renames)}
        case _:
            return {}


def _renamed(name: str, renames: Renames) -> str:
    """Rules and fence devices compare node names without regard to case."""
    return next((v for k, v in renames.items() if k.lower() == name.lower()), name)


def _fence_parameters(params: Mapping[str, str], renames: Renames) -> dict[str, str]:
    """Rename the targets, and keep passing the old names to the agent as ports."""
    made = dict(params)
    for key, pattern in (
        ("pcmk_host_list", _WORD),
        ("pcmk_host_map", _KEY),
        ("pcmk_delay_base", _KEY),
    ):
        if key in params:
            made[key] = pattern.sub(lambda m: _renamed(m[0], renames), params[key])
    mapping = made.get("pcmk_host_map", "")
    mapped = {each.lower() for each in _KEY.findall(mapping)}
    ports = [
        f"{new}:{old}"
        for old in _WORD.findall(params.get("pcmk_host_list", ""))
        if (new := _renamed(old, renames)) != old and new.lower() not in mapped
    ]
    if ports:
        made["pcmk_host_map"] = ";".join(filter(None, (mapping, *ports)))
    return made


def remaining_mentions(configuration: Configuration, renames: Renames) -> Iterator[str]:
    """Yield a warning for each place where a renamed configuration needs review."""
    for each in configuration.primitives():
        if not each.agent.is_fence:
            sets = (each.params, *(rule.params for rule in each.rules))
            for key, value in (pair for params in sets for pair in params.items()):
                for name in sorted(renames.keys() & _WORD.findall(value))[:1]:
                    yield (
                        f"`{each.name}`: parameter `{key}` still contains the old node"
                        f" name {name}; if the agent compares it with node names, use"
                        f" {renames[name]}"
                    )
        elif not each.params.keys() & {"pcmk_host_list", "pcmk_host_map"}:
            yield (
                f"fence device `{each.name}` is given the node names that `clusterctl"
                " node list` shows; if the device uses the names in this file, set"
                " pcmk_host_map"
            )
    for level in configuration.fencing_levels:
        if level.pattern:
            yield (
                f"the fencing level pattern `{level.pattern}` is matched against the"
                " node names that `clusterctl node list` shows, not those in this file"
            )
