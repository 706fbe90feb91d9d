"""Format configuration settings as YAML keys and values, for export and diffs.

Shared by the writer and `diff`, so a change is shown as a user would write it.
"""

from collections.abc import Mapping
from enum import Enum

from clusterd.config.agent_defaults import CHECK_LEVEL
from clusterd.config.emitter import Tree, quoted
from clusterd.config.field import Field, Kind, Shape
from clusterd.config.mapping_reader import BUILT_IN
from clusterd.config.resource_sets import sets_tree
from clusterd.config.rules import condition_tree
from clusterd.config.schema_resources import OPERATION
from clusterd.config.values import duration_text, flag_text, score_text
from clusterd.model.configuration import NodeSettings, Properties
from clusterd.model.constraint import (
    Colocation,
    Constraint,
    Location,
    Order,
    RuledLocation,
    SetColocation,
    SetOrder,
    Ticket,
)
from clusterd.model.load_balancer import (
    HealthCheck,
    Listener,
    LoadBalancer,
    Pool,
    PoolMember,
)
from clusterd.model.resource import Bundle, Clone, Group, Meta, OperationSpec

Described = (
    Properties | NodeSettings | Meta | OperationSpec | Clone | Group | Bundle
) | (LoadBalancer | Listener | Pool | PoolMember | HealthCheck)

_SCALARS = frozenset(
    {Kind.FLAG, Kind.INTEGER, Kind.DURATION, Kind.SCORE, Kind.WORD}
    | {Kind.TEXT, Kind.NODE}
)

Pairs = list[tuple[str, str]]
"""Keys with their values as text, in the order of the schema."""


def fields_text(shape: Shape, model: Described) -> Pairs:
    """Return the scalar fields of `model` that differ from the schema's default.

    An unset value that overrides a schema default is written as `default`.
    """
    return [
        (field.key, text)
        for field in shape.fields
        if field.kind in _SCALARS and hasattr(model, field.name)
        if (text := _value_text(field, getattr(model, field.name))) is not None
        if text != _default_text(field)
    ]


def _value_text(field: Field, value: object) -> str | None:
    if value is None:
        return BUILT_IN if field.can_unset and field.default else None
    if isinstance(value, Enum):
        return str(value.value)
    if isinstance(value, str):
        return quoted(value) if value or field.required else None
    if isinstance(value, bool):
        return flag_text(value)
    if field.kind is Kind.SCORE and isinstance(value, int):
        return score_text(value)
    if field.kind is Kind.DURATION and isinstance(value, (int, float)):
        return duration_text(value)
    return str(value)


def _default_text(field: Field) -> str | None:
    if field.can_unset:
        # Always written: a later release may choose other defaults.
        return None
    return (
        "0s" if field.default == "0" and field.kind is Kind.DURATION else field.default
    )


def operation_text(operation: OperationSpec) -> Pairs:
    """Return the fields of an operation; the timeout is always included."""
    pairs = [
        (key, BUILT_IN if key == "timeout" and not operation.timeout else text)
        for key, text in fields_text(OPERATION, operation)
    ]
    if operation.name != "monitor" and not operation.interval:
        pairs.remove(("interval", "0s"))
    if depth_of(operation) is not None:
        pairs.append(("depth", operation.params[CHECK_LEVEL]))
    return pairs


def depth_of(operation: OperationSpec) -> int | None:
    """Return OCF_CHECK_LEVEL if it can be written as `depth`."""
    level = operation.params.get(CHECK_LEVEL, "")
    plain = level.isascii() and level.isdigit() and str(int(level)) == level
    return int(level) if plain and int(level) <= 1000 else None


def extra_params(operation: OperationSpec) -> Pairs:
    """Return the parameters of an operation that `depth` does not express."""
    deep = depth_of(operation) is not None
    return [
        (name, value)
        for name, value in operation.params.items()
        if not (deep and name == CHECK_LEVEL)
    ]


def constraint_text(constraint: Constraint) -> Pairs:
    """Return the scalar fields of a constraint, without its name."""
    match constraint:
        case Location() | RuledLocation():
            return _location_text(constraint)
        case Colocation():
            return _colocation_text(constraint)
        case Order():
            return _order_text(constraint)
        case SetColocation(score=score):
            return [("score", score_text(score)), *_colocation_options(constraint)]
        case SetOrder(kind=kind, symmetrical=symmetrical):
            asymmetric: Pairs = [] if symmetrical else [("symmetrical", "false")]
            return [("kind", kind.value), *asymmetric]
        case Ticket():
            return _ticket_text(constraint)


def constraint_trees(constraint: Constraint) -> list[tuple[str, Tree]]:
    """Return the nested fields of a constraint: `sets` and `when`."""
    trees: list[tuple[str, Tree]] = []
    if not isinstance(constraint, Location | Colocation | Order) and constraint.sets:
        trees.append(("sets", sets_tree(constraint.sets)))
    if isinstance(constraint, RuledLocation) and constraint.when is not None:
        trees.append(("when", condition_tree(constraint.when)))
    return trees


def _given(values: Mapping[str, str | Enum | None]) -> Pairs:
    """Return the entries that are not None, as text."""
    return [
        (key, value.value if isinstance(value, Enum) else value)
        for key, value in values.items()
        if value is not None
    ]


def _location_text(location: Location | RuledLocation) -> Pairs:
    ruled = location if isinstance(location, RuledLocation) else None
    pairs = _given(
        {"resource": location.resource, "pattern": ruled.pattern if ruled else None}
    )
    if location.node is not None:
        score = location.score or 0
        word = "prefers" if score > 0 else "avoids" if score < 0 else "node"
        pairs += [(word, location.node), ("score", score_text(abs(score)))]
    elif location.score is not None:
        pairs.append(("score", score_text(location.score)))
    pairs += _given({"score-attribute": ruled.score_attribute if ruled else None})
    return pairs + _given({"role": location.role, "discovery": location.discovery})


def _colocation_options(colocation: Colocation | SetColocation) -> Pairs:
    pairs = _given({"node-attribute": colocation.node_attribute})
    if colocation.influence is not None:
        pairs.append(("influence", flag_text(colocation.influence)))
    return pairs


def _ticket_text(ticket: Ticket) -> Pairs:
    pairs = _given({"ticket": ticket.ticket, "resource": ticket.resource})
    return pairs + _given({"role": ticket.role, "loss-policy": ticket.loss_policy})


def _colocation_text(colocation: Colocation) -> Pairs:
    word = "with" if colocation.score >= 0 else "apart-from"
    return [
        ("resource", colocation.resource),
        (word, colocation.with_resource),
        ("score", score_text(abs(colocation.score))),
        *_given({"role": colocation.role, "with-role": colocation.with_role}),
        *_colocation_options(colocation),
    ]


def _order_text(order: Order) -> Pairs:
    pairs: Pairs = [("first", order.first), ("then", order.then)]
    if order.first_action != "start":
        pairs.append(("first-action", order.first_action))
    if order.then_action != order.first_action:
        pairs.append(("then-action", order.then_action))
    pairs.append(("kind", order.kind.value))
    if not order.symmetrical:
        pairs.append(("symmetrical", "false"))
    if not order.require_all:
        pairs.append(("require-all", "false"))
    return pairs
