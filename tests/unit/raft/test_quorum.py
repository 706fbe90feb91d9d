"""Examples of quorum arithmetic; the property tests are in `tests/properties`."""

from collections.abc import Mapping

import pytest

from clusterd.raft import quorum
from clusterd.raft.quorum import VoteResult


@pytest.mark.parametrize(
    ("acked", "committed"),
    [
        pytest.param({}, 0, id="nobody has anything"),
        pytest.param({1: 9}, 0, id="one of three is not enough"),
        pytest.param({1: 9, 2: 5}, 5, id="two of three"),
        pytest.param({1: 9, 2: 5, 3: 7}, 7, id="the middle of three"),
        pytest.param({1: 9, 2: 5, 4: 9}, 5, id="who does not vote does not count"),
    ],
)
def test_commit_index_is_the_majority_index(
    acked: Mapping[int, int], committed: int
) -> None:
    assert quorum.majority_committed({1, 2, 3}, acked) == committed


def test_joint_commit_needs_both_majorities() -> None:
    acked = {1: 9, 2: 9, 3: 9}

    committed = quorum.joint_committed({1, 2, 3}, {3, 4, 5}, acked)

    assert committed == 0


def test_empty_voter_set_never_decides() -> None:
    assert quorum.joint_committed({1}, (), {1: 4}) == 4
    assert quorum.joint_vote({1}, (), {1: False}) is VoteResult.LOST
    assert quorum.majority_vote((), {}) is VoteResult.WON


def test_half_of_the_voters_is_no_majority() -> None:
    votes = {1: True, 2: True}

    assert quorum.majority_vote({1, 2, 3, 4}, votes) is VoteResult.PENDING
    assert quorum.majority_vote({1, 2, 3, 4}, votes | {3: False, 4: False}) is (
        VoteResult.LOST
    )
