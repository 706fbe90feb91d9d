"""Group resources that constraints connect, which must be scheduled together."""

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import chain

from clusterd.model.cib import (
    Block,
    Cib,
    CibBundle,
    CibClone,
    CibConstraint,
    CibGroup,
    CibPrimitive,
    CibResource,
    Expression,
    Rule,
    primitives_within,
)

_FAILURES = ("fail-count-", "last-failure-")
_SIDES = ("rsc", "with-rsc", "first", "then")


class FullDecisionRequiredError(Exception):
    """A change's effects cannot be bounded, so all resources must be recomputed."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Dependencies:
    """The top-level resources and their connected components."""

    top_of: dict[str, str]
    """Maps every resource id to the id of its top-level resource."""
    component_of: dict[str, frozenset[str]]
    """Maps a top-level id to its connected component; unconnected ones are absent."""
    fencing: frozenset[str]
    """Top-level resources with fence devices, which affect every resource."""

    def with_connected(self, tops: set[str]) -> set[str]:
        """Return `tops` and all resources connected to them."""
        alone: frozenset[str] = frozenset()
        return tops.union(*(self.component_of.get(top, alone) for top in tops))


def find_dependencies(cib: Cib) -> Dependencies:
    """Compute the connected components. Raises FullDecisionRequiredError."""
    top_of: dict[str, str] = {}
    fencing: set[str] = set()
    for resource in cib.resources:
        for each in ids_within(resource):
            if each in top_of or ":" in each:
                raise FullDecisionRequiredError
            top_of[each] = resource.id
        if any(each.standard == "stonith" for each in primitives_within(resource)):
            fencing.add(resource.id)
    return Dependencies(
        top_of=top_of,
        component_of=_components(cib, top_of),
        fencing=frozenset(fencing),
    )


def _components(cib: Cib, top_of: dict[str, str]) -> dict[str, frozenset[str]]:
    component_of: dict[str, frozenset[str]] = {}
    for constraint in cib.constraints:
        tops = tops_of(constraint, top_of)
        existing = [component_of[top] for top in tops if top in component_of]
        if len(tops) == 1 or any(tops <= component for component in existing):
            continue
        component = tops.union(*existing)
        component_of.update(dict.fromkeys(component, component))
    return component_of


def tops_of(constraint: CibConstraint, top_of: dict[str, str]) -> frozenset[str]:
    """Return the top-level ids that a constraint names.

    Raises FullDecisionRequiredError for a pattern, tag, template or unknown id.
    """
    named = [constraint.attributes.get(side) for side in _SIDES]
    members = chain.from_iterable(each.members for each in constraint.sets)
    try:
        tops = {top_of[name] for name in chain(filter(None, named), members)}
    except KeyError as unknown:
        raise FullDecisionRequiredError from unknown
    if not tops:
        raise FullDecisionRequiredError
    return frozenset(tops)


def ids_within(resource: CibResource) -> Iterator[str]:
    """Yield the ids in a resource's subtree; a bundle requires a full decision."""
    yield resource.id
    match resource:
        case CibGroup(members=members):
            for each in members:
                yield each.id
        case CibClone(child=child, copies=copies) if child is not None:
            yield from ids_within(child)
            yield from (each.id for each in copies)
        case CibBundle():
            raise FullDecisionRequiredError
        case _:
            pass


def tests_fail_counts(rules: Iterator[Rule]) -> bool:
    """Return whether any rule tests a fail-count or last-failure attribute."""
    return any(
        _of_failures(rule.score_attribute)
        or any(_condition_looks(each) for each in rule.conditions)
        for rule in rules
    )


def _condition_looks(condition: object) -> bool:
    match condition:
        case Expression(attribute=attribute):
            return _of_failures(attribute)
        case Rule():
            return tests_fail_counts(iter((condition,)))
        case _:
            return False


def _of_failures(attribute: str | None) -> bool:
    """Return whether it is a failure attribute, or could be after `%N` expansion."""
    return attribute is not None and (
        attribute.startswith(_FAILURES) or "%" in attribute
    )


def failed_resource(attribute: str) -> str | None:
    """Return the history name whose failures a node attribute counts, if it does."""
    for prefix in _FAILURES:
        if attribute.startswith(prefix):
            return attribute.removeprefix(prefix).partition("#")[0]
    return None


def rules_of_resource(resource: CibResource) -> Iterator[Rule]:
    """Yield all rules written in a resource."""
    bodies: list[CibResource] = [resource, *primitives_within(resource)]
    if isinstance(resource, CibClone) and resource.child is not None:
        bodies.append(resource.child)
    for body in bodies:
        yield from rules_of(body.meta, body.params)
        if isinstance(body, CibPrimitive):
            yield from rules_of(body.utilization)
            for op in body.operations:
                yield from rules_of(op.meta, op.params)


def rules_of(*blocks: tuple[Block, ...]) -> Iterator[Rule]:
    """Yield the rules of blocks."""
    for block in chain.from_iterable(blocks):
        yield from block.rules


def rules_of_cluster(cib: Cib) -> Iterator[Rule]:
    """Yield the rules that are written outside resources and constraints."""
    yield from rules_of(cib.options, cib.rsc_defaults, cib.op_defaults)
    for node in cib.nodes:
        yield from rules_of(node.attributes, node.utilization)
    for state in cib.node_states:
        yield from rules_of(state.transient, state.transient_utilization)


def rules_of_constraint(constraint: CibConstraint) -> Iterator[Rule]:
    """Yield the rule of a location, and a node attribute as if it were tested."""
    if constraint.rule is not None:
        yield constraint.rule
    attribute = constraint.attributes.get("node-attribute")
    if attribute is not None:
        yield Rule(score_attribute=attribute)
