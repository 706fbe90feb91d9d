"""Copies that are told of each other miss no promotion, whatever takes long."""

import pytest

from tests.laws.promotions import Promotions


@pytest.mark.parametrize("seed", range(12))
def test_each_copy_hears_of_each_promotion(seed: int) -> None:
    """Before and after, also of the one that follows a failure."""
    played = Promotions(seed)
    played.play(until=30.0)
    played.kill_the_promoted()
    played.play(until=60.0)

    assert list(played.missed_notifications()) == []
    assert played.is_settled
    assert sorted(played.roles.values()) == ["promoted", "unpromoted", "unpromoted"]
