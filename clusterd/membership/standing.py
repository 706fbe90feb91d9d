"""Classify a peer as a current, removed or unknown member, from the local Raft log.

A certificate proves a node name, but it outlives the membership, and a name can be
reused. A Raft ID is assigned once, in ascending order, so even a lagging copy of the
log can tell a removed member (a low ID that is gone) from a new one (a higher ID).
"""

from collections.abc import Collection, Iterable
from enum import Enum

from clusterd.model.membership import Member
from clusterd.model.names import NodeName


class Standing(Enum):
    """The relation of a peer to the cluster, as far as this node knows."""

    MEMBER = "member"
    LEAVING = "leaving"
    """Removed, but still in the Raft configuration: its vote may be needed to commit
    the configuration change that drops it."""
    UNKNOWN = "unknown"
    """Not in the log yet, or its Raft ID is not known. It may be the leader from which
    this node has to catch up."""
    REMOVED = "removed"
    """Final: the removal is committed, and the Raft ID is never assigned again."""


def standing_of(
    name: NodeName,
    raft_id: int,
    members: Iterable[Member],
    next_raft_id: int,
    raft_members: Collection[int],
) -> Standing:
    """Return the standing of the peer `name`; `raft_id` is 0 if it is not known.

    `raft_members` has the voters and learners of the current Raft configuration.
    """
    if not 0 < raft_id < next_raft_id:
        return Standing.UNKNOWN
    if any(each.raft_id == raft_id and each.name == name for each in members):
        return Standing.MEMBER
    return Standing.LEAVING if raft_id in raft_members else Standing.REMOVED
