"""Lease arithmetic; tests/properties/test_lease.py checks the inequality itself."""

import pytest

from clusterd.safety.lease import (
    has_majority,
    lease_base,
    majority,
    released_at,
    takeover_wait,
)
from clusterd.safety.timing import FAST

THREE = (frozenset({1, 2, 3}),)
JOINT = (frozenset({1, 2, 3}), frozenset({3, 4, 5}))


@pytest.mark.parametrize(("size", "needed"), [(1, 1), (2, 2), (3, 2), (4, 3), (5, 3)])
def test_majority_is_more_than_half(size: int, needed: int) -> None:
    assert majority(size) == needed


def test_joint_consensus_needs_a_majority_of_both_voter_sets() -> None:
    assert has_majority(THREE, {1, 2})
    assert not has_majority(JOINT, {1, 2})
    assert has_majority(JOINT, {1, 3, 4})


def test_empty_voter_set_has_no_majority() -> None:
    assert not has_majority((), {1})
    assert not has_majority((frozenset(),), {1})


def test_lease_base_is_the_latest_time_acknowledged_by_a_majority() -> None:
    assert lease_base(THREE, {1: 9.0, 2: 8.0, 3: 2.0}) == 8.0


def test_single_acknowledgement_gives_no_lease() -> None:
    assert lease_base(THREE, {1: 9.0}) is None
    assert lease_base((), {1: 9.0}) is None


def test_slower_voter_set_determines_the_lease_in_joint_consensus() -> None:
    acked = {1: 9.0, 2: 9.0, 3: 5.0, 4: 4.0}

    assert lease_base(JOINT, acked) == 4.0


def test_takeover_wait_covers_lease_release_and_drift() -> None:
    assert takeover_wait(FAST, 0.1) == pytest.approx(1.1 * 1.01 / 0.99)


def test_takeover_wait_starts_at_the_last_possible_acknowledgement() -> None:
    over = released_at(THREE, {1: 5.0, 2: 7.0}, FAST, 0.1)

    assert over == pytest.approx(7.0 + takeover_wait(FAST, 0.1))


def test_release_time_is_unknown_without_a_majority_of_refusals() -> None:
    assert released_at(THREE, {1: 5.0}, FAST, 0.1) is None
