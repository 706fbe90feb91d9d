"""Format values as CIB strings (INP-10 to INP-16)."""

from collections.abc import Iterable

from clusterd.model.cib import Block
from clusterd.model.resource import Role
from clusterd.model.score import INFINITY

Pair = tuple[str, str]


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
