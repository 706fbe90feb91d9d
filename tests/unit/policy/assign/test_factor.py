"""What a colocation's score makes of a dependent's score."""

import pytest

from clusterd.policy.assign.colocation_scores import (
    f32,
    factor_of,
    nested_factor,
    weighted,
)


def test_a_factor_has_only_32_bits() -> None:
    """PLC-4: the field computes in single precision, so scores depend on it."""
    assert factor_of(100) == f32(0.0001) != 0.0001


def test_a_nested_factor_is_rounded_after_each_operation() -> None:
    """PLC-4: f32(f32(factor * score) / INFINITY)."""
    factor = factor_of(3)

    assert nested_factor(factor, 7) == f32(f32(factor * 7) / 1_000_000)


@pytest.mark.parametrize(
    ("score", "factor", "worth"),
    [
        (100, 1.0, 100),
        (-1_000_000, 0.0005, -500),
        (1500, 0.001, 2),
        (1400, 0.001, 1),
        (-1500, 0.001, -2),
    ],
)
def test_a_score_is_rounded_half_away_from_zero(
    score: int, factor: float, worth: int
) -> None:
    """PLC-60."""
    assert weighted(f32(factor), score) == worth


@pytest.mark.parametrize(
    ("score", "factor", "worth"),
    [(1, 0.0001, 1), (-1, 0.0001, 1), (1, -0.0001, -1), (-1, -0.0001, -1), (0, 0.1, 0)],
)
def test_a_tiny_wish_becomes_one_with_the_sign_of_the_factor(
    score: int, factor: float, worth: int
) -> None:
    """PLC-60, TRP-41: the sign of the score does not matter."""
    assert weighted(f32(factor), score) == worth
