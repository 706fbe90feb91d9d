"""Blocks of nvpairs as one table."""

from clusterd.model.cib import Block, Expression, Rule
from clusterd.policy.unpack.attribute_sets import flatten, merge
from tests.unit.policy.unpack.builders import unpacked


def _block(value: str, score: str | None = None) -> Block:
    return Block(score=score, pairs=(("x", value),))


def test_the_higher_score_goes_first() -> None:
    """INP-17."""
    assert flatten(unpacked(), (_block("low", "1"), _block("high", "2"))) == {
        "x": "high"
    }


def test_of_equal_scores_the_later_block_goes_first() -> None:
    """INP-17, TRP-43."""
    assert flatten(unpacked(), (_block("early"), _block("late"))) == {"x": "late"}


def test_within_a_block_the_first_value_counts() -> None:
    """INP-17."""
    block = Block(pairs=(("x", "first"), ("x", "second")))

    assert flatten(unpacked(), (block,)) == {"x": "first"}


def test_a_block_counts_only_if_its_rule_passes() -> None:
    """INP-17."""
    never = Rule(conditions=(Expression(attribute="a", operation="defined"),))
    block = Block(rules=(never,), pairs=(("x", "1"),))

    assert flatten(unpacked(), (block,)) == {}


def test_default_takes_a_value_away() -> None:
    """INP-18: whoever set it."""
    table = {"x": "1", "y": "2"}

    merge(unpacked(), table, (Block(pairs=(("x", "#Default"),)),))

    assert table == {"y": "2"}
