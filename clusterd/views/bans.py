"""Tell whether location constraints or bans keep a resource off a node.

This is an approximation for the status and for preconditions; the scheduler makes the
real decision. A rule that node attributes do not decide, such as a date, matches no
node here.
"""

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


def is_banned(resource: Resource, node: NodeName, state: Replicated) -> bool:
    """Tell whether a location constraint or a ban keeps `resource` off `node`.

    A remote member counts as banned unless a constraint selects it.
    """
    return Bans(resource, state).covers(node)


def is_promotion_banned(clone: Resource, node: NodeName, state: Replicated) -> bool:
    """Tell whether the operator keeps only the promoted role of `clone` off `node`."""
    names, configuration = names_within(clone), state.configuration
    return any(
        each.is_promotion and each.node == node and each.resource in names
        for each in state.status.holds
    ) or AllowedNodes(
        configuration,
        promotion_targets(configuration).get(clone.name, ()),
        partial(_facts, state),
    ).forbids(node)


def banning_constraint(resource: Resource, node: NodeName, state: Replicated) -> str:
    """Return the id of a tool's constraint that keeps any role off `node`, or ""."""
    names = names_within(resource)
    for hold in state.status.holds:
        if (found := hold.constraint) is None or hold.resource not in names:
            continue
        if (rule := found.rule) is None:
            score, applies = found.get("score"), found.get("node") == node
        else:
            score, applies = rule.score, bool(evaluate(rule, _facts(state, node)))
        if applies and (read_score(score or "") or 0) <= -INFINITY:
            return found.id
    return ""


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
        self._nodes = AllowedNodes(state.configuration, targets, partial(_facts, state))

    def covers(self, node: NodeName) -> bool:
        """Tell whether the resource is kept off `node`."""
        allowed = node not in self._banned and self._nodes.allows(node)
        if self._state.is_remote(node):
            return allowed is False or node not in self._selected
        return not allowed

    @cached_property
    def _selected(self) -> frozenset[NodeName]:
        return selected_nodes(self._state, self._top)


def _facts(state: Replicated, node: NodeName) -> RuleFacts:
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
