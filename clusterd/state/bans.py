"""Tell whether location constraints or bans keep a resource off a node.

This is an approximation for the status and for preconditions; the scheduler makes the
real decision. A rule that node attributes do not decide, such as a date, matches no
node here.
"""

from collections.abc import Iterator
from functools import cached_property, partial

from clusterd.model.attribute import AttributeKind
from clusterd.model.configuration import Configuration
from clusterd.model.identity_cache import IdentityCache
from clusterd.model.locations import (
    AllowedNodes,
    promotion_targets,
    read_score,
    targets_by_resource,
)
from clusterd.model.names import NodeName
from clusterd.model.remote_placement import is_interpreted, labels_of
from clusterd.model.resource import Resource, names_within
from clusterd.model.rule_matching import RuleFacts, evaluate
from clusterd.model.score import INFINITY
from clusterd.model.status import HoldKind
from clusterd.state.attributes import attributes_of
from clusterd.state.hosts import selected_nodes
from clusterd.state.replicated import Replicated

_PROMOTED = ("Promoted", "Master")


def is_banned(resource: Resource, node: NodeName, state: Replicated) -> bool:
    """Tell whether a location constraint or a ban keeps `resource` off `node`.

    A remote member counts as banned unless a constraint selects it.
    """
    return Bans(resource, state).covers(node)


def is_promotion_banned(clone: Resource, node: NodeName, state: Replicated) -> bool:
    """Tell whether the operator keeps only the promoted role of `clone` off `node`."""
    names = names_within(clone)
    return any(
        each.is_promotion and each.node == node and each.resource in names
        for each in state.status.holds
    ) or _promotion_locations(clone, state).forbids(node)


def promotion_constraints(
    clone: Resource, node: NodeName, state: Replicated
) -> Iterator[tuple[str, int]]:
    """Yield the id and score of each constraint that affects a promotion on `node`.

    These are the configured ones and those that tools have created.
    """
    yield from _promotion_locations(clone, state).scores(node)
    names = names_within(clone)
    for hold in state.status.holds:
        if (found := hold.constraint) is None or hold.resource not in names:
            continue
        role, text = found.get("role"), found.get("score")
        applies = found.get("node") == node
        if (rule := found.rule) is not None:
            role, text = rule.role or role, rule.score
            applies = bool(evaluate(rule, node_facts(state, node)))
        score = read_score(text or "") or 0
        if applies and (role in _PROMOTED or score <= -INFINITY):
            yield found.id, score


def node_attributes(state: Replicated, node: NodeName) -> dict[str, str]:
    """Return a node's attributes, except those that depend on the date."""
    rules = [r for e in state.configuration.nodes if e.name == node for r in e.rules]
    found = dict(node_facts(state, node).attributes)
    for rule in reversed(rules):
        if rule.when is None:
            found.update(rule.attributes)
    return found | attributes_of(state.status, node, AttributeKind.TRANSIENT)


def _promotion_locations(clone: Resource, state: Replicated) -> AllowedNodes:
    targets = promotion_targets(state.configuration).get(clone.name, ())
    return AllowedNodes(state.configuration, targets, partial(node_facts, state))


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
        targets = targets_by_resource(state.configuration).get(self._top.name, ())
        self._nodes = AllowedNodes(
            state.configuration, targets, partial(node_facts, state)
        )

    def covers(self, node: NodeName) -> bool:
        """Tell whether the resource is kept off `node`."""
        allowed = node not in self._banned and self._nodes.allows(node)
        if self._state.is_remote(node):
            return allowed is False or node not in self._selected
        return not allowed

    @cached_property
    def _selected(self) -> frozenset[NodeName]:
        return selected_nodes(self._state, self._top)


def node_facts(state: Replicated, node: NodeName) -> RuleFacts:
    """Return a node's attributes; those that the scheduler derives are unknown."""
    configuration, status = state.configuration, state.status

    def is_undefined(name: str) -> bool:
        is_derived = is_interpreted(name) and not name.startswith("#health")
        return not is_derived and name not in _set_by_rules(configuration)

    attributes = {
        **labels_of(configuration, status, node),
        **attributes_of(status, node, AttributeKind.TRANSIENT),
        "#uname": node,
        "#id": node,
        "#kind": "remote" if state.is_remote(node) else "cluster",
    }
    return RuleFacts(attributes=attributes, is_undefined=is_undefined)


@IdentityCache
def _set_by_rules(configuration: Configuration) -> set[str]:
    rules = (rule for node in configuration.nodes for rule in node.rules)
    return {name for rule in rules for name in rule.attributes}
