"""Decide whose failover waits for fencing or lease expiry, and who may be fenced.

In the scheduler, a resource waits for the fencing of all nodes or of none. The live
state is more precise: it records what ran on each node, its release class, and which
classes the node has released.
"""

from clusterd.model.activity import may_be_active
from clusterd.model.at_most_once import AtMostOnce
from clusterd.model.cluster import ClusterState
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import ResourceName
from clusterd.model.resource import Clone


def awaits_some_proof(state: ClusterState, name: ResourceName) -> bool:
    """Tell whether a start of primitive `name` waits for any lost node."""
    return any(awaits_proof(state, name, member) for member in state.members)


def may_fence(state: ClusterState) -> bool:
    """Tell whether an online node may be fenced.

    It may not if that would cost the cluster its quorum.
    """
    return state.configuration.has_fencing and state.can_lose_one


def may_fence_for(state: ClusterState, name: ResourceName) -> bool:
    """Tell whether a failure of `name` may lead to fencing.

    It may not if the resource never started. A first start that fails and then fails to
    stop is a configuration error, and would fence one node after another.
    """
    histories = (state.status.of(each.name, name) for each in state.members)
    return not any(
        each is not None and each.failure is not None and each.last_start is None
        for each in histories
    )


def awaits_proof(state: ClusterState, name: ResourceName, member: Member) -> bool:
    """Tell whether a start of `name` elsewhere waits for the release of `member`.

    Anonymous clone instances and resources with `on_doubt: keep` never wait.
    """
    is_lost = member.state is MemberState.LOST
    return is_lost and AtMostOnce.of(state).may_hold(name, member)


def has_failed_over(state: ClusterState, name: ResourceName, member: Member) -> bool:
    """Tell whether `name` has left a lost member and now runs elsewhere.

    Anonymous clone instances do not fail over: the scheduler tells them apart.
    """
    if member.state is not MemberState.LOST or not _may_run(state, name, member):
        return False
    top = state.configuration.top_of(name)
    if (isinstance(top, Clone) and not top.copies) or awaits_proof(state, name, member):
        return False
    online = (each for each in state.members if each.state is MemberState.ONLINE)
    return any(_may_run(state, name, each) for each in online)


def _may_run(state: ClusterState, name: ResourceName, member: Member) -> bool:
    """Tell whether the member has reported on `name`, and not as stopped."""
    history = state.status.of(member.name, name)
    return history is not None and not history.needs_probe and may_be_active(history)
