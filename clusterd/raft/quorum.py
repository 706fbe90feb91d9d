"""Commit index and vote results for majority and joint Raft quorums."""

from collections.abc import Collection, Mapping
from enum import Enum

MAX_INDEX = 2**64 - 1
"""The commit index of an empty voter set, so that it never limits a joint quorum."""


class VoteResult(Enum):
    """The outcome of a vote so far."""

    PENDING = "Pending"
    LOST = "Lost"
    WON = "Won"


def majority_committed(voters: Collection[int], acked: Mapping[int, int]) -> int:
    """Return the highest index acknowledged by a majority of the voters.

    A voter missing from `acked` counts as 0.
    """
    if not voters:
        return MAX_INDEX
    indexes = sorted(acked.get(voter, 0) for voter in voters)
    return indexes[len(indexes) - (len(indexes) // 2 + 1)]


def majority_vote(voters: Collection[int], votes: Mapping[int, bool]) -> VoteResult:
    """Return the vote result; a voter missing from `votes` has not yet voted.

    An empty voter set wins, so that it never limits a joint quorum.
    """
    granted = sum(votes.get(voter, False) for voter in voters)
    silent = sum(voter not in votes for voter in voters)
    needed = len(voters) // 2 + 1 if voters else 0
    if granted >= needed:
        return VoteResult.WON
    if granted + silent >= needed:
        return VoteResult.PENDING
    return VoteResult.LOST


def joint_committed(
    incoming: Collection[int], outgoing: Collection[int], acked: Mapping[int, int]
) -> int:
    """Return the highest index acknowledged by majorities of both voter sets."""
    return min(majority_committed(incoming, acked), majority_committed(outgoing, acked))


def joint_vote(
    incoming: Collection[int], outgoing: Collection[int], votes: Mapping[int, bool]
) -> VoteResult:
    """Return the result of a vote that needs majorities of both voter sets."""
    results = {majority_vote(incoming, votes), majority_vote(outgoing, votes)}
    if VoteResult.LOST in results:
        return VoteResult.LOST
    if VoteResult.PENDING in results:
        return VoteResult.PENDING
    return VoteResult.WON
