"""Evaluate CIB rules: attribute, date, resource and op expressions.

Scheduler rules: INP-100..106.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TypedDict, Unpack, assert_never

from clusterd.model.cib import (
    Condition,
    DateExpression,
    Expression,
    Malformed,
    OperationExpression,
    ResourceExpression,
    Rule,
)
from clusterd.model.integers import clamped_int
from clusterd.model.rule_matching import ORDERINGS, compares, with_submatches
from clusterd.policy.unpack.iso8601 import parse_date, plus_duration
from clusterd.policy.unpack.values import parse_interval
from clusterd.policy.world.node import Node
from clusterd.policy.world.resource import Resource
from clusterd.policy.world.world import World

_PARTS: dict[str, Callable[[datetime], int]] = {
    "years": lambda now: now.year,
    "months": lambda now: now.month,
    "monthdays": lambda now: now.day,
    "hours": lambda now: now.hour,
    "minutes": lambda now: now.minute,
    "seconds": lambda now: now.second,
    "yeardays": lambda now: now.timetuple().tm_yday,
    "weekyears": lambda now: now.isocalendar().year,
    "weeks": lambda now: now.isocalendar().week,
    "weekdays": lambda now: now.isoweekday(),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class RuleContext:
    """The node, resource and operation that a rule is evaluated for."""

    node: Node | None = None
    """None: expressions see no node attributes."""
    resource: Resource | None = None
    op: tuple[str, int] | None = None
    """Name and interval in milliseconds."""
    params: Mapping[str, str] | None = None
    """The parameters that `value-source=param` reads."""
    submatches: Sequence[str] = ()
    """%0 to %9 of the resource pattern."""


class RuleInput(TypedDict, total=False):
    """Keyword arguments for rule evaluation; the fields of `RuleContext`."""

    node: Node | None
    resource: Resource | None
    op: tuple[str, int] | None
    params: Mapping[str, str] | None
    submatches: Sequence[str]


def rules_pass(w: World, rules: Iterable[Rule], **given: Unpack[RuleInput]) -> bool:
    """Return whether all rules pass; true if there are none."""
    context = RuleContext(**given)
    return all(_rule_passes(w, rule, context) for rule in rules)


def _rule_passes(w: World, rule: Rule, context: RuleContext) -> bool:
    """INP-100: "and" fails on the first failure, "or" passes on the first pass."""
    boolean_op = (rule.boolean_op or "and").lower()
    if boolean_op not in ("and", "or"):
        return False
    wanted = boolean_op == "or"
    for condition in rule.conditions:
        if _condition_passes(w, condition, context) is wanted:
            return wanted
    return not wanted or not rule.conditions


def _condition_passes(w: World, condition: Condition, context: RuleContext) -> bool:
    match condition:
        case Expression():
            return expression_passes(condition, context)
        case DateExpression():
            return date_expression_passes(w, condition)
        case ResourceExpression():
            return resource_passes(condition, context.resource)
        case OperationExpression():
            return operation_passes(condition, context.op)
        case Rule():
            return _rule_passes(w, condition, context)
        case Malformed():
            return False
        case _:
            assert_never(condition)


def expression_passes(expression: Expression, context: RuleContext) -> bool:
    """INP-101: compare a node attribute with a value; malformed fails."""
    name, operation = expression.attribute, expression.operation
    if not name or not operation:
        return False
    actual = None
    if context.node is not None:
        name = with_submatches(name, context.submatches)
        actual = context.node.attributes.get(name)
    if operation in ("defined", "not_defined"):
        if expression.value is not None:
            return False
        return (actual is not None) == (operation == "defined")
    if operation not in ORDERINGS or expression.value is None:
        return False
    if expression.value_source not in (None, "literal", "param", "meta"):
        return False
    return compares(expression, operation, actual, _reference(expression, context))


def _reference(expression: Expression, context: RuleContext) -> str | None:
    """Return the value that the attribute is compared with."""
    value = expression.value
    assert value is not None
    match expression.value_source:
        case "param":
            return (context.params or {}).get(value)
        case "meta":
            return context.resource.meta.get(value) if context.resource else None
        case _:
            return value


def date_expression_passes(w: World, expression: DateExpression) -> bool:
    """Evaluate a date expression and set the recheck time (INP-102, INP-106)."""
    w.time_dependent = True
    now = datetime.fromtimestamp(int(w.now), UTC)
    match expression.operation or "in_range":
        case "in_range":
            return _in_range(w, expression, now)
        case "gt":
            return _after_start(w, expression, now)
        case "lt":
            return _before_end(w, expression, now)
        case "date_spec":
            return date_spec_passes(expression.spec or {}, now)
        case _:
            return False


def _in_range(w: World, expression: DateExpression, now: datetime) -> bool:
    try:
        start, end = _limits(expression, now)
    except ValueError:
        return False
    if start is not None and now < start:
        w.note_recheck(start.timestamp())
        return False
    if end is not None:
        if now > end:
            return False
        w.note_recheck(end.timestamp() + 1)
    return True


def _limits(
    expression: DateExpression, now: datetime
) -> tuple[datetime | None, datetime | None]:
    """Return (start, end). Raises ValueError if both are missing or one is invalid."""
    start = _date(expression.start, now)
    end = _date(expression.end, now)
    if end is None and expression.duration is not None:
        end = plus_duration(start, expression.duration) if start else None
        if end is None:
            raise ValueError("a duration needs a start")
    if start is None and end is None:
        raise ValueError("a date range needs a start or an end")
    return start, end


def _date(text: str | None, now: datetime) -> datetime | None:
    if text is None:
        return None
    moment = parse_date(text, now)
    if moment is None:
        raise ValueError(f"`{text}` is not a valid date")
    return moment


def _after_start(w: World, expression: DateExpression, now: datetime) -> bool:
    start = parse_date(expression.start, now) if expression.start else None
    if start is None:
        return False
    if now <= start:
        w.note_recheck(start.timestamp() + 1)
    return now > start


def _before_end(w: World, expression: DateExpression, now: datetime) -> bool:
    end = parse_date(expression.end, now) if expression.end else None
    if end is None:
        return False
    if now < end:
        w.note_recheck(end.timestamp())
    return now < end


def date_spec_passes(spec: Mapping[str, str], now: datetime) -> bool:
    """Return whether every field of a date_spec contains `now` (INP-103)."""
    return all(
        _range_contains(text, _PARTS[name](now))
        for name, text in spec.items()
        if name in _PARTS
    )


def _range_contains(text: str, value: int) -> bool:
    """Test an inclusive range "n", "a-b", "a-" or "-b"; an invalid one fails."""
    low, dash, high = text.strip().partition("-")
    if not dash:
        return low.isdecimal() and clamped_int(low) == value
    if not (low or high):
        return False
    if any(end and not end.isdecimal() for end in (low, high)):
        return False
    return clamped_int(low or "0") <= value <= (clamped_int(high) if high else value)


def resource_passes(expression: ResourceExpression, resource: Resource | None) -> bool:
    """INP-105: each given part must equal exactly."""
    if resource is None:
        return False
    pairs = (
        (expression.standard, resource.standard),
        (expression.provider, resource.provider),
        (expression.type, resource.type),
    )
    return all(wanted is None or wanted == found for wanted, found in pairs)


def operation_passes(
    expression: OperationExpression, op: tuple[str, int] | None
) -> bool:
    """INP-105: name and, if given, interval must equal."""
    if op is None or expression.name is None or expression.name != op[0]:
        return False
    return expression.interval is None or parse_interval(expression.interval) == op[1]
