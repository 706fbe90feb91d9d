"""Timing profile validation and release bounds."""

import pytest

from clusterd.model.resource import Release
from clusterd.safety.timing import BOUNDS, PROFILES, Timing, parse_timing


def test_every_profile_is_found_by_name() -> None:
    assert list(PROFILES) == ["ultrafast", "fastest", "fast", "default", "slow"]
    assert all(each.name == name for name, each in PROFILES.items())


def test_loss_of_two_heartbeats_is_rejected() -> None:
    with pytest.raises(ValueError, match="three heartbeat intervals"):
        Timing(name="x", heartbeat=0.1, loss=0.2, lease=1.0)


def test_lease_not_longer_than_loss_is_rejected() -> None:
    with pytest.raises(
        ValueError, match="longer than the timeout for declaring it lost"
    ):
        Timing(name="x", heartbeat=0.1, loss=1.0, lease=1.0)


@pytest.mark.parametrize(
    ("release", "has_filter", "bound"),
    [
        (Release.KERNEL, True, 0.1),
        (Release.KERNEL, False, 1.25),
        (Release.PROCESS, True, 1.0),
        (Release.PROCESS, False, 1.25),
        (Release.FENCE, True, None),
    ],
)
def test_release_bound_of_each_class(
    release: Release, *, has_filter: bool, bound: float | None
) -> None:
    assert BOUNDS.of(release, has_filter=has_filter) == bound


def test_watchdog_bounds_class_fence() -> None:
    assert BOUNDS.of(Release.FENCE, has_filter=True, watchdog=5.0) == 11.0


def test_drift_option_lengthens_the_wait() -> None:
    assert parse_timing("fast") is PROFILES["fast"]
    wide = parse_timing("fast,drift=0.05")

    assert (wide.name, wide.drift, wide.lease) == ("fast,drift=0.05", 0.05, 1.0)


@pytest.mark.parametrize(
    ("text", "why"),
    [
        (
            "quick",
            'unknown timing profile "quick"; choose from ultrafast, fastest, fast, ',
        ),
        ("fast,drift=5", 'drift must be a number from 0 to 0.2, not "5"'),
        ("fast,drift=much", 'drift must be a number from 0 to 0.2, not "much"'),
        ("fast,lease=3", 'unknown timing profile "fast,lease=3"'),
    ],
)
def test_invalid_profile_is_rejected_with_a_message(text: str, why: str) -> None:
    with pytest.raises(
        ValueError, match=r"unknown timing profile|drift must"
    ) as caught:
        parse_timing(text)

    assert why in str(caught.value)


@pytest.mark.parametrize("timing", PROFILES.values(), ids=PROFILES)
def test_removal_grace_covers_one_more_election(timing: Timing) -> None:
    longest_election = 2 * timing.loss
    assert timing.removal_grace > longest_election + timing.heartbeat
