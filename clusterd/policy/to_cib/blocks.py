"""Build CIB attribute sets from plain and rule-based values (INP-17)."""

from collections.abc import Iterable, Mapping, Sequence

from clusterd.model.cib import Block, Condition, Rule
from clusterd.policy.live.notation import Pair, block

Choice = tuple[Condition | None, Mapping[str, str]]
"""A condition and the values that apply when it passes."""


def blocks(
    identity: str, pairs: Iterable[Pair], choices: Iterable[Choice] = ()
) -> tuple[Block, ...]:
    """Return the attribute sets; earlier choices outrank later ones and `pairs`."""
    ruled = [each for each in choices if each[1]]
    found = [
        _ruled(f"{identity}-{number}", len(ruled) - number + 1, each)
        for number, each in enumerate(ruled, 1)
    ]
    return (*found, *block(identity, pairs))


def _ruled(identity: str, score: int, choice: Choice) -> Block:
    when, values = choice
    return Block(
        id=identity,
        score=str(score),
        rules=() if when is None else (as_rule(when),),
        pairs=tuple(values.items()),
    )


def as_rule(when: Condition) -> Rule:
    """Return a condition as a rule of its own."""
    return when if isinstance(when, Rule) else rule_of("and", (when,))


def rule_of(operator: str, conditions: Sequence[Condition]) -> Rule:
    """Return a rule that joins conditions."""
    return Rule(boolean_op=operator, conditions=tuple(conditions))
