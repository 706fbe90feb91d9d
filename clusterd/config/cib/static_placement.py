"""Tell where the locations of an imported CIB allow a resource, without scheduling.

A rule is evaluated only if node names and labels decide it. The result is None where it
depends on anything else, such as a transient attribute or the date.
"""

from collections.abc import Iterator
from typing import NamedTuple

from clusterd.model.cib import Condition, Expression, Rule
from clusterd.model.configuration import Configuration, NodeKind
from clusterd.model.constraint import Discovery, Location, RuledLocation
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.remote_placement import location_targets
from clusterd.model.resource import Group, Resource, Role
from clusterd.model.rule_matching import ORDERINGS, compares
from clusterd.model.score import INFINITY


class _Entry(NamedTuple):
    location: Location | RuledLocation
    score: int


class StaticPlacement:
    """The location constraints of each top-level resource, and the nodes' labels."""

    def __init__(self, configuration: Configuration) -> None:
        self._is_symmetric = configuration.properties.symmetric
        self._labels = {
            each.name: {
                **each.attributes,
                "#uname": each.name,
                "#kind": "remote" if each.kind is NodeKind.REMOTE else "cluster",
            }
            for each in configuration.nodes
        }
        self._names = {name for each in self._labels.values() for name in each}
        self._entries: dict[ResourceName, list[_Entry]] = {}
        for location in configuration.constraints:
            if not isinstance(location, Location | RuledLocation):
                continue
            for name, score, role, _ in location_targets(configuration, location):
                top = configuration.top_of(name)
                if top is None or role in (Role.PROMOTED, Role.STOPPED):
                    continue
                # The ban of a later group member leaves the earlier ones running.
                later = top.members[1:] if isinstance(top, Group) else ()
                if (score or 0) >= 0 or all(each.name != name for each in later):
                    entry = _Entry(location, score or 0)
                    self._entries.setdefault(top.name, []).append(entry)

    def allows(self, top: Resource, node: NodeName) -> bool | None:
        """Tell whether the resource can ever run on the node; None if that depends."""
        entries = list(self._applying(top, node))
        if any(applies and each.score <= -INFINITY for each, applies in entries):
            return False
        exclusive = [
            e for e in entries if e[0].location.discovery is Discovery.EXCLUSIVE
        ]
        if self._is_symmetric and not exclusive:
            return True
        return _any([applies for e, applies in exclusive or entries if e.score >= 0])

    def prefers(self, top: Resource, node: NodeName) -> bool:
        """Tell whether a location with a positive score applies to the node."""
        return any(e.score > 0 and applies for e, applies in self._applying(top, node))

    def _applying(
        self, top: Resource, node: NodeName
    ) -> Iterator[tuple[_Entry, bool | None]]:
        for entry in self._entries.get(top.name, ()):
            location = entry.location
            if isinstance(location, Location) or location.when is None:
                yield entry, (location.node or "").lower() == node.lower()
            else:
                passes = self._passes(location.when, node)
                yield entry, None if passes and location.score_attribute else passes

    def _passes(self, condition: Condition, node: NodeName) -> bool | None:
        match condition:
            case Rule(conditions=conditions, boolean_op=operator) if conditions:
                parts = [self._passes(each, node) for each in conditions]
                if operator == "or":
                    return _any(parts)
                return False if False in parts else None if None in parts else True
            case Expression(attribute=str(name), operation=str(operation)):
                if name not in self._names or condition.value_source not in (
                    None,
                    "literal",
                ):
                    return None
                actual = self._labels[node].get(name)
                if operation in ORDERINGS:
                    return compares(condition, operation, actual, condition.value)
                return (actual is not None) == (operation == "defined")
            case _:
                return None


def _any(values: list[bool | None]) -> bool | None:
    return True if True in values else None if None in values else False
