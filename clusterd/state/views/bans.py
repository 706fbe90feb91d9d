"""Tell whether location constraints or bans keep a resource off a node.

This is an approximation for the status; the scheduler makes the real decision. Rules
that need more than equality of node attributes match no node here.
"""

import re
from collections.abc import Iterator, Mapping

from clusterd.model.cib import Condition, Expression, Rule
from clusterd.model.constraint import Location, RuledLocation
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.resource import Resource, Role, names_within
from clusterd.model.score import INFINITY
from clusterd.model.status import HoldKind
from clusterd.state.attributes import attributes_of
from clusterd.state.replicated import Replicated


def is_banned(resource: Resource, node: NodeName, state: Replicated) -> bool:
    """Tell whether a location constraint or a ban keeps `resource` off `node`."""
    names = names_within(resource)
    for hold in state.status.holds:
        is_ban = hold.kind is HoldKind.BAN and not hold.is_promotion
        if is_ban and hold.node == node and hold.resource in names:
            return True
    scores = list(_scores(names, node, state))
    if any(score <= -INFINITY for score in scores):
        return True
    is_named = any(score >= 0 for score in scores)
    return not (state.configuration.properties.symmetric or is_named)


def _scores(
    names: frozenset[ResourceName], node: NodeName, state: Replicated
) -> Iterator[int]:
    """Yield the location scores of these resources on a node."""
    for each in state.configuration.constraints:
        match each:
            case Location():
                if each.resource in names and each.node == node:
                    yield each.score
            case RuledLocation() if each.role is not Role.PROMOTED:
                if _applies_to(each, names, state) and _selects(each, node, state):
                    yield each.score or 0


def _applies_to(
    location: RuledLocation, names: frozenset[ResourceName], state: Replicated
) -> bool:
    if location.pattern is not None:
        pattern = location.pattern.removeprefix("!")
        is_inverted = pattern != location.pattern
        return any(bool(re.search(pattern, each)) != is_inverted for each in names)
    named = {location.resource, *(m for each in location.sets for m in each.members)}
    tags = state.configuration.tags
    tagged = {member for tag in tags if tag.name in named for member in tag.members}
    return bool((named | tagged) & names)


def _selects(location: RuledLocation, node: NodeName, state: Replicated) -> bool:
    if location.when is None:
        return location.node == node
    settings = next((e for e in state.configuration.nodes if e.name == node), None)
    configured = {} if settings is None else settings.attributes
    attributes = {**configured, **attributes_of(state.status, node), "#uname": node}
    return _evaluate(location.when, attributes) is True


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
