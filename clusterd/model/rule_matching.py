"""Compare attribute values and match resource patterns, as rules do.

The scheduler and `remote_placement` must agree on both (INP-101, INP-108).
"""

import re
from collections.abc import Callable, Sequence
from operator import eq, ge, gt, le, lt, ne
from typing import Any

from clusterd.model.cib import Expression
from clusterd.model.integers import clamped_int, leading_int
from clusterd.model.patterns import NamePattern, compile_pattern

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
