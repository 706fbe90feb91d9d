"""Tell whether location constraints or bans keep a resource off a node.

This is an approximation for the status; the scheduler makes the real decision. Rules
that need more than equality of node attributes match no node here.
"""

from collections.abc import Mapping
from functools import cached_property

from clusterd.model.cib import Condition, Expression, Rule
from clusterd.model.constraint import Location, RuledLocation
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.remote_placement import labels_of
from clusterd.model.resource import Resource, Role, names_within
from clusterd.model.rule_matching import pattern_matcher
from clusterd.model.score import INFINITY
from clusterd.model.status import HoldKind
from clusterd.state.attributes import attributes_of
from clusterd.state.hosts import selected_nodes
from clusterd.state.replicated import Replicated


def is_banned(resource: Resource, node: NodeName, state: Replicated) -> bool:
    """Tell whether a location constraint or a ban keeps `resource` off `node`.

    A remote member counts as banned unless a constraint selects it.
    """
    return Bans(resource, state).covers(node)


class Bans:
    """The bans and location constraints of one resource, for testing many nodes."""

    def __init__(self, resource: Resource, state: Replicated) -> None:
        self._state = state
        names = names_within(resource)
        self._top = state.configuration.top_of(resource.name) or resource
        self._banned = {
            each.node
            for each in state.status.holds
            if each.kind is HoldKind.BAN
            and not each.is_promotion
            and each.resource in names
        }
        self._allowed: set[NodeName | None] = set()
        self._banning: list[Condition] = []
        self._allowing: list[Condition] = []
        for each in state.configuration.constraints:
            match each:
                case Location() if each.resource in names:
                    self._add(each.score, each.node, None)
                case RuledLocation() if each.role is not Role.PROMOTED:
                    if _applies_to(each, names, state):
                        self._add(each.score or 0, each.node, each.when)

    def _add(self, score: int, node: NodeName | None, when: Condition | None) -> None:
        if -INFINITY < score < 0:
            return
        if when is None:
            (self._banned if score < 0 else self._allowed).add(node)
        else:
            (self._banning if score < 0 else self._allowing).append(when)

    def covers(self, node: NodeName) -> bool:
        """Tell whether the resource is kept off `node`."""
        state = self._state
        if node in self._banned or self._selects(self._banning, node):
            return True
        member = state.member(node)
        if member is not None and member.is_remote:
            return node not in self._selected
        return not (
            state.configuration.properties.symmetric
            or node in self._allowed
            or self._selects(self._allowing, node)
        )

    @cached_property
    def _selected(self) -> frozenset[NodeName]:
        return selected_nodes(self._state, self._top)

    def _selects(self, rules: list[Condition], node: NodeName) -> bool:
        if not rules:
            return False
        configuration, status = self._state.configuration, self._state.status
        labels = labels_of(configuration, status, node)
        attributes = {**labels, **attributes_of(status, node), "#uname": node}
        return any(_evaluate(each, attributes) is True for each in rules)


def _applies_to(
    location: RuledLocation, names: frozenset[ResourceName], state: Replicated
) -> bool:
    if location.pattern is not None:
        try:
            match = pattern_matcher(location.pattern)
        except ValueError:
            return False  # The scheduler ignores the constraint too.
        return any(match(each) is not None for each in names)
    named = {location.resource, *(m for each in location.sets for m in each.members)}
    tags = state.configuration.tags
    tagged = {member for tag in tags if tag.name in named for member in tag.members}
    return bool((named | tagged) & names)


def _evaluate(condition: Condition, attributes: Mapping[str, str]) -> bool | None:
    """Evaluate a condition; None if it needs more than an equality test."""
    match condition:
        case Rule(conditions=parts, boolean_op=joined):
            found = [_evaluate(each, attributes) for each in parts]
            decisive = joined == "or"
            if decisive in found:
                return decisive
            return None if None in found else not decisive
        case Expression(attribute=str(name), operation="defined"):
            return name in attributes
        case Expression(attribute=str(name), operation="not_defined"):
            return name not in attributes
        case Expression(attribute=str(name), operation="eq" | "ne", value=str(value)):
            is_equal = attributes.get(name, "\0").lower() == value.lower()
            return is_equal == (condition.operation == "eq")
        case _:
            return None
