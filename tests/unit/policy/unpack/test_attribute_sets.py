"""Merging attribute sets into one dict."""

from clusterd.model.cib import Block, Expression, Rule
from clusterd.policy.unpack.attribute_sets import flatten, merge
from tests.unit.policy.unpack.builders import unpacked


def _block(value: str, score: str | None = None) -> Block:
    return Block(score=score, pairs=(("x", value),))


def test_higher_score_wins() -> None:
    """INP-17."""
    assert flatten(unpacked(), (_block("low", "1"), _block("high", "2"))) == {
        "x": "high"
    }


def test_later_block_wins_on_equal_score() -> None:
    """INP-17, TRP-43."""
    assert flatten(unpacked(), (_block("early"), _block("late"))) == {"x": "late"}


def test_first_value_in_block_wins() -> None:
    """INP-17."""
    block = Block(pairs=(("x", "first"), ("x", "second")))

    assert flatten(unpacked(), (block,)) == {"x": "first"}


def test_a_block_counts_only_if_its_rule_passes() -> None:
    """INP-17."""
    never = Rule(conditions=(Expression(attribute="a", operation="defined"),))
    block = Block(rules=(never,), pairs=(("x", "1"),))

    assert flatten(unpacked(), (block,)) == {}


def test_default_removes_earlier_value() -> None:
    """INP-18."""
    table = {"x": "1", "y": "2"}

    merge(unpacked(), table, (Block(pairs=(("x", "#Default"),)),))

    assert table == {"y": "2"}
