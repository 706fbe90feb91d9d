"""Decide whose failover waits for fencing or lease expiry, and who may be fenced.

In the scheduler, a resource waits for the fencing of all nodes or of none. The live
state is more precise: it records what ran on each node, its release class, and which
classes the node has released.
"""

from clusterd.model.cluster import ClusterState
from clusterd.model.exclusive import release_in_force, release_of
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import ResourceName
from clusterd.model.remote_placement import may_run_on
from clusterd.model.resource import Clone
from clusterd.model.result import ExitCode, Outcome
from clusterd.model.status import NodeHistory

_NOT_THERE = (ExitCode.NOT_RUNNING, ExitCode.NOT_INSTALLED, ExitCode.BAD_ARGUMENTS)
"""Probe exit codes that count as stopped (HIS-43)."""

READ_ONLY_OPERATIONS = ("monitor", "notify")
"""Operations that do not change a resource."""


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
    return member.state is MemberState.LOST and may_hold(state, name, member)


def may_hold(state: ClusterState, name: ResourceName, member: Member) -> bool:
    """Tell whether exclusive resource `name` may still be active on `member`."""
    if release_of(state.configuration, name) is None:
        return False
    history = state.status.of(member.name, name)
    if history is not None and is_surely_stopped(history):
        return False
    if history is None and is_excluded(state, name, member):
        return False
    return release_in_force(state.configuration, name, history) not in member.cleared


def has_failed_over(state: ClusterState, name: ResourceName, member: Member) -> bool:
    """Tell whether `name` has left a lost member and now runs elsewhere.

    Anonymous clone instances do not fail over: the scheduler tells them apart.
    """
    if member.state is not MemberState.LOST or not _may_run(state, name, member):
        return False
    top = state.configuration.top_of(name)
    if (isinstance(top, Clone) and not top.copies) or may_hold(state, name, member):
        return False
    online = (each for each in state.members if each.state is MemberState.ONLINE)
    return any(_may_run(state, name, each) for each in online)


def _may_run(state: ClusterState, name: ResourceName, member: Member) -> bool:
    """Tell whether the member has reported on `name`, and not as stopped."""
    history = state.status.of(member.name, name)
    return not (history is None or history.needs_probe or is_surely_stopped(history))


def is_excluded(state: ClusterState, name: ResourceName, member: Member) -> bool:
    """Tell whether `member` is a remote member on which `name` may not run."""
    return member.is_remote and not may_run_on(
        state.configuration, state.status, member.name, name
    )


def is_surely_stopped(history: NodeHistory) -> bool:
    """Tell whether the node's last result shows the resource as stopped."""
    last = history.last
    if last is None or any(
        p.operation not in READ_ONLY_OPERATIONS for p in history.pending
    ):
        return False
    if last.operation == "monitor" and not last.interval:
        looked = last.outcome is Outcome.DONE
        absent = last.outcome is Outcome.ERROR and last.code is ExitCode.NOT_INSTALLED
        return absent or (looked and last.code in _NOT_THERE)
    return last.operation == "stop" and not last.is_failure
