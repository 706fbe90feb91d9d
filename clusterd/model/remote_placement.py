"""Decide which resources may run on a remote member: placement there is opt-in.

A remote member receives the parameters and secrets of what may run on it, and may be
compromised. A resource is therefore placed and probed there only if a configured
location constraint with a score of at least 0 selects the node, by name or by labels.
Labels are the attributes under `nodes:` and the permanent node attributes; a remote
member can set neither. The scheduler, the view of a remote member, its secrets and the
log's last check all use this module.

The functions do not check that `node` is a remote member.
"""

import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from enum import IntEnum

from clusterd.model.attribute import AttributeKind, NodeAttribute
from clusterd.model.cib import Condition, DateExpression, Expression, Rule
from clusterd.model.configuration import Configuration, NodeKind
from clusterd.model.constraint import Colocation, RuledLocation, SetColocation
from clusterd.model.identity_cache import IdentityCache
from clusterd.model.inheritance import ancestry
from clusterd.model.locations import LocationTarget, attribute_score, location_targets
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.resource import Role, Ruled, primitives_of
from clusterd.model.rule_matching import (
    attribute_passes,
    expressions_in,
    with_submatches,
)
from clusterd.model.status import Status

_Labels = tuple[tuple[str, str], ...]
"""Names and values; a later value overrides an earlier one."""

_RESULTS_MAX = 10_000
_HEALTH = "#health"
_COLOURS = ("red", "yellow", "green")
_INTERPRETED = re.compile(
    r"#.*|standby|maintenance|shutdown|terminate|site-name|resource-discovery-enabled"
    r"|fail-count-.*|last-failure-.*",
    re.DOTALL,
)
"""The attribute names that have a meaning for the scheduler."""


class _Match(IntEnum):
    """The result of a location rule for a remote member."""

    FAILS = 0
    PASSES = 1
    """True, but not because of a label: `ne`, `not_defined` or a date."""
    SELECTS = 2


@dataclass(frozen=True, slots=True, kw_only=True)
class _Index:
    """The parts of a configuration that decide placement on remote members."""

    labels: Mapping[NodeName, _Labels]
    by_name: Mapping[str, set[ResourceName]]
    """The top-level resources that select a node, by its lower-case name."""
    selectors: tuple[LocationTarget, ...]
    """The location rules with a score of at least 0."""
    excluded: Mapping[ResourceName, str]
    """The top-level resources that never run there, each with the reason."""
    tests_names: bool
    """A selector tests the node's name, so equal labels do not imply equal results."""
    selected: dict[tuple[_Labels, str], frozenset[ResourceName]]
    """The results of the selectors so far, by labels and, if tested, name."""


class RemotePlacement:
    """The resources that may run on each remote member, for asking about many."""

    def __init__(self, configuration: Configuration, status: Status) -> None:
        self._index = _index(configuration)
        self._permanent = _permanent_labels(status.attributes)

    def resources_on(self, node: NodeName) -> frozenset[ResourceName]:
        """Return the top-level resources that may run on `node`."""
        index = self._index
        labels = index.labels.get(node, ()) + self._permanent.get(node, ())
        key = (labels, node if index.tests_names else "")
        found = index.selected.get(key)
        if found is None:
            if len(index.selected) >= _RESULTS_MAX:
                index.selected.clear()
            values = dict(labels)
            found = index.selected[key] = frozenset(
                e.top for e in index.selectors if _selects(e, node, values)
            )
        named = index.by_name.get(node.lower())
        return found.union(named) if named else found


def resources_on(
    configuration: Configuration, status: Status, node: NodeName
) -> frozenset[ResourceName]:
    """Return the top-level resources that may run on remote member `node`.

    A constraint on any part of a group or clone counts for all of it.
    """
    return RemotePlacement(configuration, status).resources_on(node)


def may_run_on(
    configuration: Configuration, status: Status, node: NodeName, name: ResourceName
) -> bool:
    """Tell whether resource `name`, of any kind, may run on remote member `node`."""
    top = configuration.top_of(name)
    return top is not None and top.name in resources_on(configuration, status, node)


def placement_refusal(
    configuration: Configuration, status: Status, node: NodeName, name: ResourceName
) -> tuple[str, str] | None:
    """Return why `name` may not run on remote member `node`, and a hint; else None."""
    if may_run_on(configuration, status, node, name):
        return None
    top = configuration.top_of(name)
    if top is None:
        return f"{name} is not configured", ""
    what, hint = describe_exclusion(configuration, node, top.name)
    return f"{node} is {what}", hint


def describe_exclusion(
    configuration: Configuration, node: NodeName, top: ResourceName
) -> tuple[str, str]:
    """Describe a remote member as a node where `top` may not run, and give a hint."""
    if kind := _index(configuration).excluded.get(top):
        return f"a remote member, and {kind} run only on full members", ""
    return (
        f"a remote member, and no location constraint of {top} selects it by name or"
        " label",
        f"clusterctl constraint location {top} prefers {node}=0",
    )


def labels_of(
    configuration: Configuration, status: Status, node: NodeName
) -> dict[str, str]:
    """Return the attributes of `node` that an administrator has set."""
    configured = _index(configuration).labels.get(node, ())
    return dict(configured + _permanent_labels(status.attributes).get(node, ()))


def attribute_refusal(
    configuration: Configuration, status: Status, name: str, value: str | None
) -> str | None:
    """Return why a remote member may not set this transient attribute, or None.

    It may set attributes that only repel resources, such as `ping` or `#health-disk`,
    and the promotion scores of its instances. It may always delete one (`value` None).
    Private attributes are hidden from the scheduler and need no check.
    """
    if value is None:
        return None
    if name.startswith(_HEALTH):
        if value.lower() not in (*_COLOURS, "0") and not value.startswith("-"):
            return f"{name} must be red, yellow, green or a score of at most 0"
    elif is_interpreted(name):
        return f"{name} is reserved for the scheduler"
    if name in _permanent_names(status.attributes):
        return f"{name} is a node label"
    use = _reserved_names(configuration).get(name)
    return use and f"{name} is {use}"


def is_interpreted(name: str) -> bool:
    """Tell whether the scheduler reads this attribute even if no rule names it."""
    return _INTERPRETED.fullmatch(name) is not None


def attribute_tests(configuration: Configuration) -> Iterator[Expression]:
    """Yield the tests of node attributes in all locations and rules."""
    for rule in _rules(configuration):
        yield from expressions_in(rule.when)
    for each in configuration.constraints:
        if not isinstance(each, RuledLocation):
            continue
        yield from expressions_in(each.when)
        if each.score_attribute:
            yield Expression(attribute=each.score_attribute, operation="defined")


def _selects(
    selector: LocationTarget, node: NodeName, labels: Mapping[str, str]
) -> bool:
    if selector.score_attribute is not None:
        score = attribute_score(labels, selector.score_attribute)
        if score is None or score < 0:
            return False
    return _match(selector.when, node, labels, selector.submatches) is _Match.SELECTS


def _match(
    condition: Condition | None,
    node: NodeName,
    labels: Mapping[str, str],
    submatches: tuple[str, ...],
) -> _Match:
    """Evaluate a condition on labels alone, and independently of the time.

    A test that the labels do not decide fails, unless it is a date.
    """
    match condition:
        case Expression(operation=operation):
            name = with_submatches(condition.attribute or "", submatches)
            builtin = {"#uname": node, "#id": node, "#kind": NodeKind.REMOTE.value}
            if not attribute_passes(condition, builtin.get(name, labels.get(name))):
                return _Match.FAILS
            # `rack ne a4` and `defined #uname` hold for nodes that nobody thought of.
            is_vague = operation in ("ne", "not_defined") or (
                name in builtin and operation != "eq"
            )
            return _Match.PASSES if is_vague else _Match.SELECTS
        case DateExpression():
            return _Match.PASSES
        case Rule(conditions=conditions, boolean_op=operator):
            parts = [_match(each, node, labels, submatches) for each in conditions]
            if operator != "or" and _Match.FAILS in parts:
                return _Match.FAILS
            return max(parts, default=_Match.PASSES)
        case _:
            return _Match.FAILS


@IdentityCache
def _index(configuration: Configuration) -> _Index:
    excluded = dict(_excluded(configuration))
    by_name: dict[str, set[ResourceName]] = {}
    selectors: list[LocationTarget] = []
    for each in _positive_locations(configuration):
        if each.top in excluded:
            continue
        if each.location.node is not None:
            by_name.setdefault(each.location.node.lower(), set()).add(each.top)
        else:
            selectors.append(each)
    return _Index(
        labels={e.name: tuple(e.attributes.items()) for e in configuration.nodes},
        by_name=by_name,
        selectors=tuple(selectors),
        excluded=excluded,
        tests_names=any(
            name in ("#uname", "#id")
            for each in selectors
            for name in _tested(each.when, each.submatches)
        ),
        selected={},
    )


def _excluded(configuration: Configuration) -> Iterator[tuple[ResourceName, str]]:
    for top in configuration.resources:
        if any(each.agent.is_fence for each in primitives_of(top)):
            yield top.name, "fence devices"
    for balancer in configuration.load_balancers:
        yield balancer.name, "load balancers"
        yield balancer.proxy_clone, "load balancers"


def _positive_locations(configuration: Configuration) -> Iterator[LocationTarget]:
    """Yield each location that can attract a resource."""
    targets = location_targets(configuration)
    return (e for e in targets if e.score >= 0 and e.role is not Role.STOPPED)


@IdentityCache
def _permanent_labels(
    attributes: tuple[NodeAttribute, ...],
) -> Mapping[NodeName, _Labels]:
    found: dict[NodeName, _Labels] = {}
    for each in attributes:
        if each.kind is AttributeKind.PERMANENT and each.value is not None:
            found[each.node] = (*found.get(each.node, ()), (each.name, each.value))
    return found


@IdentityCache
def _permanent_names(attributes: tuple[NodeAttribute, ...]) -> frozenset[str]:
    return frozenset(e.name for e in attributes if e.kind is AttributeKind.PERMANENT)


@IdentityCache
def _reserved_names(configuration: Configuration) -> Mapping[str, str]:
    """Return the attribute names that could attract or misdirect, each with its use."""
    found: dict[str, str] = {}

    def reserve(names: Iterable[str | None], use: str) -> None:
        found.update((name, use) for name in names if name)

    for rule in _rules(configuration):
        reserve(_tested(rule.when, ()), "used by a rule for parameters or options")
    for target in _positive_locations(configuration):
        use = (
            f"used by location constraint {target.location.name} to attract a resource"
        )
        reserve([*_tested(target.when, target.submatches), target.score_attribute], use)
    for each in configuration.constraints:
        if isinstance(each, Colocation | SetColocation):
            reserve([each.node_attribute], f"used by colocation {each.name}")
    levels = configuration.fencing_levels
    reserve((each.attribute for each in levels), "used by a fencing level")
    for balancer in configuration.load_balancers:
        names = (e.node_attribute for pool in balancer.pools for e in pool.members)
        reserve(names, f"used by load balancer {balancer.name} as a member address")
    for node in configuration.nodes:
        reserve(node.attributes, "a node label")
        reserve((name for e in node.rules for name in e.attributes), "a node label")
    return found


def _rules(configuration: Configuration) -> Iterator[Ruled]:
    yield from configuration.resource_default_rules
    yield from configuration.operation_defaults.rules
    for primitive in configuration.primitives():
        for each in (*ancestry(configuration, primitive), *primitive.operations):
            yield from each.rules


def _tested(condition: Condition | None, submatches: tuple[str, ...]) -> Iterator[str]:
    """Yield the names of the attributes that a condition tests."""
    for each in expressions_in(condition):
        yield with_submatches(each.attribute or "", submatches)
