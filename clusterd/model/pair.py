"""What a pair is, and how a cluster continues after the loss of a voter.

The node, `status`, `cluster health`, `config apply` and `simulate` all decide it here,
so that none predicts a failover that the node would not make.
"""

from collections.abc import Iterable
from enum import Enum

from clusterd.model.configuration import Configuration
from clusterd.model.fence_checks import only_revokes_access
from clusterd.model.fence_hosts import may_target
from clusterd.model.inheritance import plain_params
from clusterd.model.isolation import starts_all_without_quorum
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName

TWO_NODES = (
    "if one of the two nodes fails, the other has no quorum and nothing fails over"
)
"""The consequence of `Continuation.CONFIRMATION`."""
TWO_NODES_HINT = (
    "add a witness, a tie-breaker or a fence device; see docs/howto/two-nodes.md"
)


class Continuation(Enum):
    """How the other members continue if one fails while all are healthy."""

    MAJORITY = "majority"
    CLAIM = "claim"
    FENCING = "fencing"
    ISOLATION = "isolation"
    """Every resource has `on-doubt: start`."""
    CONFIRMATION = "confirm-off"
    RECOVERY = "cluster recover"

    @property
    def is_automatic(self) -> bool:
        """Whether resources fail over without an operator."""
        return self not in (Continuation.CONFIRMATION, Continuation.RECOVERY)


def pair_members(members: Iterable[Member]) -> list[Member]:
    """Return the two members of a pair; none for any other cluster.

    Remote members do not count, nor does a third one before its first admission.
    """
    full = [each for each in members if not each.is_remote]
    if len(full) > 2:
        full = [each for each in full if each.state is not MemberState.PENDING]
    return full if len(full) == 2 and not any(e.is_witness for e in full) else []


def is_pair(members: Iterable[Member]) -> bool:
    """Tell whether there are exactly two full members, and neither is a witness."""
    return bool(pair_members(members))


def regular_voters(members: Iterable[Member]) -> list[Member]:
    """Return the members that vote when they run; a new one does once it is online."""
    return [
        each
        for each in members
        if (each.has_vote or each.is_vote_suspended)
        and each.state is not MemberState.PENDING
    ]


def continuation(
    members: Iterable[Member], configuration: Configuration, lost: NodeName
) -> Continuation:
    """Return how the cluster continues without the member `lost`."""
    full = [each for each in members if not each.is_remote]
    voters = [each.name for each in regular_voters(full)]
    if lost not in voters or len(voters) > 2:
        return Continuation.MAJORITY
    if not is_pair(full):
        return Continuation.RECOVERY
    if len(voters) == 2 and configuration.properties.tiebreaker:
        return Continuation.CLAIM
    if len(voters) == 2 and can_power_off(configuration, lost):
        return Continuation.FENCING
    if starts_all_without_quorum(configuration):
        return Continuation.ISOLATION
    return Continuation.CONFIRMATION


def can_power_off(configuration: Configuration, node: NodeName) -> bool:
    """Tell whether a device may switch `node` off, which a fence race needs."""
    return configuration.has_fencing and any(
        may_target(plain_params(configuration, each), node)
        for each in configuration.fence_devices()
        if not only_revokes_access(each)
    )
