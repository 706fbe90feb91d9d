"""Format booleans, scores, durations and attribute sets for the scheduler's CIB.

Scheduler rules: INP-10 to INP-17.
"""

from collections.abc import Iterable, Mapping

from clusterd.model.cib import Block, Condition, Rule
from clusterd.model.resource import Role
from clusterd.model.score import INFINITY

Pair = tuple[str, str]
Choice = tuple[Condition | None, Mapping[str, str]]
"""A condition and the values that apply when it passes."""


def boolean(value: bool) -> str:  # noqa: FBT001  # The value to format.
    """Return `true` or `false`."""
    return "true" if value else "false"


def score(value: int) -> str:
    """Return a score as a number, `INFINITY` or `-INFINITY`."""
    if abs(value) >= INFINITY:
        return "INFINITY" if value > 0 else "-INFINITY"
    return str(value)


def milliseconds(seconds: float) -> int:
    """Convert seconds to the scheduler's unit, milliseconds."""
    return round(seconds * 1000)


def duration(seconds: float) -> str:
    """Return a duration with its unit: `1500ms`."""
    return f"{milliseconds(seconds)}ms"


def role(value: Role) -> str:
    """Return `Promoted`."""
    return value.value.capitalize()


def block(identity: str, pairs: Iterable[Pair]) -> tuple[Block, ...]:
    """Return a block of these pairs, or none if there are no pairs.

    The first value of a repeated name wins (INP-17).
    """
    table: dict[str, str] = {}
    for name, value in pairs:
        table.setdefault(name, value)
    return (Block(id=identity, pairs=tuple(table.items())),) if table else ()


def blocks(
    identity: str, pairs: Iterable[Pair], choices: Iterable[Choice] = ()
) -> tuple[Block, ...]:
    """Return the attribute sets; earlier choices outrank later ones and `pairs`."""
    ruled = [each for each in choices if each[1]]
    found = [
        Block(
            id=f"{identity}-{number}",
            score=str(len(ruled) - number + 1),
            rules=() if when is None else (as_rule(when),),
            pairs=tuple(values.items()),
        )
        for number, (when, values) in enumerate(ruled, 1)
    ]
    return (*found, *block(identity, pairs))


def as_rule(when: Condition) -> Rule:
    """Return a condition as a rule of its own."""
    return (
        when if isinstance(when, Rule) else Rule(boolean_op="and", conditions=(when,))
    )
