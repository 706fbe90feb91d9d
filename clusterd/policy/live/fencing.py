"""What has to wait until a lost node is proven to hold nothing (D5, D10).

The scheduler knows two answers: a resource waits for the fencing of every node, or
for none. We know more: what was on which node, how it leaves a node without lease,
and which release classes are certainly gone.
"""

from clusterd.model.cluster import ClusterState
from clusterd.model.exclusive import release_in_force, release_of
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import ResourceName
from clusterd.model.result import ExitCode, Outcome
from clusterd.model.status import NodeHistory

_NOT_THERE = (ExitCode.NOT_RUNNING, ExitCode.NOT_INSTALLED, ExitCode.BAD_ARGUMENTS)
"""What a probe says of what it did not find, or could not even look for (HIS-43)."""

READ_ONLY_OPERATIONS = ("monitor", "notify")
"""Operations that leave a resource as it is."""


def awaits_some_proof(state: ClusterState, name: ResourceName) -> bool:
    """Tell whether a start of primitive `name` waits for any lost node."""
    return any(awaits_proof(state, name, member) for member in state.members)


def may_fence(state: ClusterState) -> bool:
    """Tell whether a node that answers may be fenced at all.

    Not if the others were no majority without it: all would stop for the sake of one.
    """
    return state.configuration.has_fencing and state.can_lose_one


def may_fence_for(state: ClusterState, name: ResourceName) -> bool:
    """Tell whether a node may be fenced, if any may, because `name` failed there.

    Not for what never ran: a first start that fails, and then does not stop, is a
    mistake in the configuration, and would fence one node after another.
    """
    histories = (state.status.of(each.name, name) for each in state.members)
    return not any(
        each is not None and each.failure is not None and each.last_start is None
        for each in histories
    )


def awaits_proof(state: ClusterState, name: ResourceName, member: Member) -> bool:
    """Tell whether a start of `name` elsewhere waits for the fencing of `member`.

    Nothing waits that may run more than once: a copy of a clone is bound to its
    node, and of what is kept in doubt rather two run than none.
    """
    return member.state is MemberState.LOST and may_hold(state, name, member)


def may_hold(state: ClusterState, name: ResourceName, member: Member) -> bool:
    """Tell whether `member` may have `name` so that no second one may start."""
    if release_of(state.configuration, name) is None:
        return False
    history = state.status.of(member.name, name)
    if history is not None and is_surely_stopped(history):
        return False
    return release_in_force(state.configuration, name, history) not in member.cleared


def is_surely_stopped(history: NodeHistory) -> bool:
    """Tell whether the node itself said last that it does not run there."""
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
