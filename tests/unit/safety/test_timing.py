"""Profiles that could not work are refused; each release class has its bound."""

import pytest

from clusterd.model.resource import Release
from clusterd.safety.timing import BOUNDS, PROFILES, Timing, parse_timing


def test_every_profile_is_known_by_its_name() -> None:
    """The name is what a cluster remembers."""
    assert list(PROFILES) == ["fastest", "fast", "default", "slow"]
    assert all(each.name == name for name, each in PROFILES.items())


def test_a_loss_of_two_heartbeats_is_refused() -> None:
    """One late renewal would look like a death."""
    with pytest.raises(ValueError, match="three heartbeats"):
        Timing(name="x", heartbeat=0.1, loss=0.2, lease=1.0)


def test_a_lease_no_longer_than_the_loss_is_refused() -> None:
    """A healthy node would lose its resources before anybody misses it."""
    with pytest.raises(ValueError, match="longer than loss"):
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
def test_a_class_is_gone_within_its_bound(
    release: Release, *, has_filter: bool, bound: float | None
) -> None:
    """What no lease takes away has no bound: fencing or the operator must prove it."""
    assert BOUNDS.of(release, has_filter=has_filter) == bound


def test_a_watchdog_ends_what_nothing_else_can() -> None:
    """Fed at the last moment by a guard that had stood still for a whole timeout."""
    assert BOUNDS.of(Release.FENCE, has_filter=True, watchdog=5.0) == 11.0


def test_a_cluster_may_allow_its_clocks_more() -> None:
    """All of its members then wait longer."""
    assert parse_timing("fast") is PROFILES["fast"]
    wide = parse_timing("fast,drift=0.05")

    assert (wide.name, wide.drift, wide.lease) == ("fast,drift=0.05", 0.05, 1.0)


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("quick", 'no timing profile "quick"; there are fastest, fast, default, slow'),
        ("fast,drift=5", 'a drift is a part from 0 to 0.2, not "5"'),
        ("fast,drift=much", 'a drift is a part from 0 to 0.2, not "much"'),
        ("fast,lease=3", 'no timing profile "fast,lease=3"'),
    ],
)
def test_a_timing_that_makes_no_sense_is_refused(text: str, why: str) -> None:
    """With words for the person who wrote it."""
    with pytest.raises(ValueError, match=r"no timing profile|a drift") as caught:
        parse_timing(text)

    assert why in str(caught.value)


@pytest.mark.parametrize("timing", PROFILES.values(), ids=PROFILES)
def test_who_is_let_go_votes_for_one_more_leader(timing: Timing) -> None:
    """Of two nodes, the other one needs that vote to be free of it."""
    longest_election = 2 * timing.loss
    assert timing.removal_grace > longest_election + timing.heartbeat
