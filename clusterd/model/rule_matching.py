"""Evaluate rules outside the scheduler, which has facts that other callers lack.

A result is None if the given facts do not decide it. Any other result is also that of
`policy.unpack.rules`, which shares the comparisons and patterns (INP-100 to INP-108).
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from operator import eq, ge, gt, le, lt, ne
from typing import Any

from clusterd.model.agent import AgentName
from clusterd.model.cib import (
    Condition,
    Expression,
    OperationExpression,
    ResourceExpression,
    Rule,
)
from clusterd.model.durations import parse_amount
from clusterd.model.integers import clamped_int, leading_int
from clusterd.model.patterns import NamePattern, compile_pattern
from clusterd.model.resource import OperationSpec

ORDERINGS: dict[str, Callable[[Any, Any], bool]] = {
    "lt": lt,
    "lte": le,
    "gt": gt,
    "gte": ge,
    "eq": eq,
    "ne": ne,
}
_TYPES = frozenset({"string", "integer", "number", "version"})
_NUMBER = re.compile(r"\s*([+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:[eE][+-]?\d+)?)", re.ASCII)
_VERSION = re.compile(r"\d+(?:\.\d+)*", re.ASCII)
_SUBMATCH = re.compile(r"%(\d)", re.ASCII)
_CLASSES = {
    "[:alpha:]": "a-zA-Z",
    "[:digit:]": "0-9",
    "[:alnum:]": "a-zA-Z0-9",
    "[:upper:]": "A-Z",
    "[:lower:]": "a-z",
    "[:space:]": r"\s",
    "[:blank:]": r" \t",
    "[:punct:]": r"!-/:-@\[-`{-~",
    "[:xdigit:]": "0-9A-Fa-f",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class RuleFacts:
    """What is known about the node, agent and operation that a rule is about."""

    attributes: Mapping[str, str] = field(default_factory=dict)
    is_undefined: Callable[[str], bool] = lambda _: False
    """Whether the node certainly lacks an attribute that is not in `attributes`."""
    agent: AgentName | None = None
    operation: OperationSpec | None = None


def expressions_in(condition: Condition | None) -> Iterator[Expression]:
    """Yield the tests of node attributes in a condition."""
    if isinstance(condition, Expression):
        yield condition
    elif isinstance(condition, Rule):
        for each in condition.conditions:
            yield from expressions_in(each)


def evaluate(
    condition: Condition, facts: RuleFacts, submatches: Sequence[str] = ()
) -> bool | None:
    """Tell whether a condition passes; None if the facts do not decide it.

    `apply` computes timeouts with this, so deciding more for an agent and an operation
    (a `Malformed` condition, for example) needs a new log format.
    """
    match condition:
        case Rule(conditions=conditions):
            results = [evaluate(each, facts, submatches) for each in conditions]
            return _combined((condition.boolean_op or "and").lower(), results)
        case Expression(attribute=attribute) if attribute:
            name = with_submatches(attribute, submatches)
            if name in facts.attributes or facts.is_undefined(name):
                return attribute_passes(condition, facts.attributes.get(name))
        case ResourceExpression() if (agent := facts.agent) is not None:
            wanted = (condition.standard, condition.provider, condition.type)
            actual = (agent.pacemaker_class, agent.provider, agent.type)
            return all(a in (None, b) for a, b in zip(wanted, actual, strict=True))
        case OperationExpression() if (spec := facts.operation) is not None:
            if condition.name != spec.name or condition.interval is None:
                return condition.name == spec.name
            if (amount := parse_amount(condition.interval)) is not None:
                return amount == round(spec.interval * 1000)
    return None


def _combined(boolean_op: str, results: Sequence[bool | None]) -> bool | None:
    if boolean_op == "or":
        return not results or any_of(results)
    if boolean_op != "and" or False in results:
        return False
    return None if None in results else True


def any_of(results: Sequence[bool | None]) -> bool | None:
    """Tell whether any result is true; None if only an undecided one could be."""
    return True if True in results else None if None in results else False


def attribute_passes(test: Expression, actual: str | None) -> bool | None:
    """Test an attribute's value; None if it is compared with a resource's setting."""
    operation = test.operation or ""
    if operation in ("defined", "not_defined"):
        return test.value is None and (actual is None) != (operation == "defined")
    if operation not in ORDERINGS or test.value is None:
        return False
    if test.value_source not in (None, "literal"):
        return None
    return compares(test, operation, actual, test.value)


def with_submatches(name: str, submatches: Sequence[str]) -> str:
    """Replace %0 to %9 by what the resource pattern matched."""
    if not submatches or "%" not in name:
        return name

    def found(match: re.Match[str]) -> str:
        index = int(match[1])
        return submatches[index] if index < len(submatches) else ""

    return _SUBMATCH.sub(found, name)


def compares(
    expression: Expression, operation: str, actual: str | None, reference: str | None
) -> bool:
    """Compare, with a missing side equal only to a missing side."""
    if actual is None or reference is None:
        both = actual is None and reference is None
        return both if operation == "eq" else operation == "ne" and not both
    kind = expression.type or _default_type(operation, actual, reference)
    if kind not in _TYPES:
        return False
    return ORDERINGS[operation](*_comparable(kind, actual, reference))


def _default_type(operation: str, actual: str, reference: str) -> str:
    if operation in ("eq", "ne"):
        return "string"
    return "number" if "." in actual or "." in reference else "integer"


def _comparable(kind: str, left: str, right: str) -> tuple[object, object]:
    """Convert both values to the type, or to lower-case text if either is invalid."""
    if kind == "version":
        return _version(left), _version(right)
    if kind != "string":
        parse = leading_int if kind == "integer" else _parse_number
        numbers = parse(left), parse(right)
        if None not in numbers:
            return numbers
    return left.lower(), right.lower()


def _parse_number(text: str) -> float | None:
    match = _NUMBER.match(text)
    return float(match[1]) if match else None


def _version(text: str) -> tuple[int, ...]:
    """Return the leading dotted numbers; missing parts count as zero."""
    match = _VERSION.match(text)
    parts = [clamped_int(part) for part in match[0].split(".")] if match else []
    while parts and parts[-1] == 0:
        parts.pop()
    return tuple(parts)


def resource_pattern(pattern: str) -> NamePattern:
    """Compile a location's pattern, which may have POSIX classes, without its "!".

    Raises ValueError for an invalid regular expression.
    """
    text = pattern.removeprefix("!")
    for posix_class, members in _CLASSES.items():
        text = text.replace(posix_class, members)
    try:
        return compile_pattern(text)
    except ValueError as error:
        raise ValueError(f"`{pattern}` is not a regular expression: {error}") from error


def pattern_matcher(pattern: str) -> Callable[[str], tuple[str, ...] | None]:
    """Return a function that gives a name's submatches, or None if it does not match.

    A leading "!" inverts the match. Raises ValueError for an invalid regular
    expression.
    """
    search = resource_pattern(pattern).search
    if pattern.startswith("!"):
        return lambda name: () if search(name) is None else None
    return search
