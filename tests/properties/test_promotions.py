"""Every instance of a notifying clone is notified of every promotion."""

import pytest

from tests.properties.promotions import Promotions


@pytest.mark.long_except("0", "1", "2", "3")
@pytest.mark.parametrize("seed", range(12))
def test_instances_get_pre_and_post_notifications_of_each_promotion(seed: int) -> None:
    """This includes the promotion that follows a failure."""
    played = Promotions(seed)
    played.play(until=30.0)
    played.kill_the_promoted()
    played.play(until=60.0)

    assert list(played.missed_notifications()) == []
    assert played.is_settled
    assert sorted(played.roles.values()) == ["promoted", "unpromoted", "unpromoted"]
