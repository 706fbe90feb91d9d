"""Convert configured constraints into CIB constraints.

Scheduler rules: INP-107..116, ORD-1..8.
"""

from collections.abc import Iterator
from dataclasses import replace

from clusterd.model import cib
from clusterd.model.cib import CibConstraint, Rule
from clusterd.model.constraint import (
    Colocation,
    Constraint,
    Location,
    Order,
    OrderKind,
    ResourceSet,
    RuledLocation,
    SetColocation,
    SetOrder,
    Ticket,
)
from clusterd.policy.live.notation import Pair, as_rule, boolean, role, score


def constraint(config: Constraint) -> CibConstraint:
    """Convert one constraint."""
    match config:
        case Location() | RuledLocation():
            return _location(config)
        case Colocation() | SetColocation():
            return _made("rsc_colocation", config, _colocation(config))
        case Order() | SetOrder():
            return _made("rsc_order", config, _order(config))
        case Ticket():
            return _made("rsc_ticket", config, _ticket(config))


def _made(kind: str, config: Constraint, pairs: Iterator[Pair]) -> CibConstraint:
    sets = () if isinstance(config, Location | Colocation | Order) else config.sets
    return CibConstraint(
        kind=kind,
        id=config.name,
        attributes=dict(pairs),
        sets=tuple(
            _set(f"{config.name}-set-{number}", each)
            for number, each in enumerate(sets, 1)
        ),
    )


def _location(config: Location | RuledLocation) -> CibConstraint:
    made = _made("rsc_location", config, _place(config))
    if isinstance(config, Location) or config.when is None:
        return made
    return replace(made, rule=_rule(config, as_rule(config.when)))


def _rule(config: RuledLocation, rule: Rule) -> Rule:
    """Add the location's score and role to its rule (INP-109)."""
    return replace(
        rule,
        id=f"{config.name}-rule",
        score=None if config.score is None else score(config.score),
        score_attribute=config.score_attribute,
        role=None if config.role is None else role(config.role),
    )


def _place(config: Location | RuledLocation) -> Iterator[Pair]:
    if config.resource is not None:
        yield "rsc", config.resource
    if isinstance(config, RuledLocation) and config.pattern is not None:
        yield "rsc-pattern", config.pattern
    if config.node is not None:
        yield "node", config.node
        yield "score", score(config.score or 0)
        if config.role is not None:
            yield "role", role(config.role)
    if config.discovery is not None:
        yield "resource-discovery", config.discovery.value


def _colocation(config: Colocation | SetColocation) -> Iterator[Pair]:
    if isinstance(config, Colocation):
        yield "rsc", config.resource
        yield "with-rsc", config.with_resource
        if config.role is not None:
            yield "rsc-role", role(config.role)
        if config.with_role is not None:
            yield "with-rsc-role", role(config.with_role)
    yield "score", score(config.score)
    if config.node_attribute is not None:
        yield "node-attribute", config.node_attribute
    if config.influence is not None:
        yield "influence", boolean(config.influence)


def _order(config: Order | SetOrder) -> Iterator[Pair]:
    if isinstance(config, Order):
        yield "first", config.first
        yield "first-action", config.first_action
        yield "then", config.then
        yield "then-action", config.then_action
        if not config.require_all:
            yield "require-all", "false"
    yield "kind", config.kind.value.capitalize()
    if config.kind is not OrderKind.SERIALIZE:
        yield "symmetrical", boolean(config.symmetrical)


def _ticket(config: Ticket) -> Iterator[Pair]:
    yield "ticket", config.ticket
    if config.resource is not None:
        yield "rsc", config.resource
    if config.role is not None:
        yield "rsc-role", role(config.role)
    if config.loss_policy is not None:
        yield "loss-policy", config.loss_policy.value


def _set(identity: str, config: ResourceSet) -> cib.ResourceSet:
    return cib.ResourceSet(
        id=config.name or identity,
        members=config.members,
        attributes=dict(_details(config)),
    )


def _details(config: ResourceSet) -> Iterator[Pair]:
    if config.sequential is not None:
        yield "sequential", boolean(config.sequential)
    if not config.require_all:
        yield "require-all", "false"
    if config.symmetrical is not None:
        yield "symmetrical", boolean(config.symmetrical)
    if config.action is not None:
        yield "action", config.action
    if config.role is not None:
        yield "role", role(config.role)
    if config.score is not None:
        yield "score", score(config.score)
    if config.kind is not None:
        yield "kind", config.kind.value.capitalize()
    if config.ordering is not None:
        yield "ordering", config.ordering
