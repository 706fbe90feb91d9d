"""Decide from operation results if a resource may be active or promoted on a node.

These checks keep an exclusive resource from running twice, so they are pessimistic: a
resource counts as stopped only if the node's last result says so.
"""

from clusterd.model.exclusive import activating_operation, release_in_force
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.result import ExitCode, OperationResult, Outcome
from clusterd.model.status import NodeHistory
from clusterd.state.hosts import hosts_of
from clusterd.state.replicated import Replicated

_SURELY_STOPPED = (
    ExitCode.NOT_RUNNING,
    ExitCode.NOT_INSTALLED,
    ExitCode.BAD_ARGUMENTS,  # As Pacemaker reads a probe (HIS-43).
)

_PROMOTED = (ExitCode.PROMOTED, ExitCode.PROMOTED_FAILED, ExitCode.PROMOTED_DEGRADED)


def may_be_active(history: NodeHistory) -> bool:
    """Tell whether the primitive may be active on the node of `history`."""
    if any(each.operation != "monitor" for each in history.pending):
        return True
    # Without a result the state is unknown: either a probe is pending, or a monitor was
    # dispatched by a plan made before the node's history was reset.
    return history.last is None or not _proves_stopped(history.last)


def reset_for_probe(history: NodeHistory) -> NodeHistory | None:
    """Return the part of a history to keep when the node is probed again, or None.

    If the primitive is removed from the configuration first, there will be no probe. It
    may still be running, so its start operation is kept in order to stop it.
    """
    operation = activating_operation(history)
    if operation is None or not may_be_active(history):
        return None
    return NodeHistory(
        node=history.node,
        instance=history.instance,
        started=operation,
        protection=history.protection,
    )


def is_active(history: NodeHistory | None) -> bool:
    """Tell whether the primitive is known to be active there (perhaps failed)."""
    if history is None or history.last is None:
        return False
    last = history.last
    if last.operation == "monitor":
        return last.code in (ExitCode.SUCCESS, ExitCode.PROMOTED, ExitCode.DEGRADED)
    return last.operation not in ("stop", "migrate_to") and not last.is_failure


def has_migrated_to(history: NodeHistory | None, node: NodeName) -> bool:
    """Tell whether a live migration to `node` succeeded on the source.

    The source is stopped once the resource has arrived.
    """
    if history is None or history.last is None or history.pending:
        return False
    last = history.last
    return (last.operation, last.peer) == ("migrate_to", node) and not last.is_failure


def is_promoted(history: NodeHistory | None) -> bool:
    """Tell whether the primitive is known to be promoted there (perhaps failed)."""
    if history is None or history.last is None:
        return False
    last = history.last
    if last.operation == "monitor":
        return last.code in _PROMOTED
    return last.operation == "promote" and not last.is_failure


def may_be_promoted(history: NodeHistory | None) -> bool:
    """Tell whether the instance may be promoted on the node of `history`.

    `history` None means that the node was never probed.
    """
    if history is None or history.last is None:
        return True
    changes = any(each.operation in ("promote", "demote") for each in history.pending)
    seen = any(each.code in _PROMOTED for each in history.monitors.values())
    return changes or seen or _left_promoted(history.last)


def _left_promoted(last: OperationResult) -> bool:
    match last.operation:
        case "start":
            return False  # Even a failed start does not promote.
        case "demote":
            return last.is_failure
        case "monitor" if last.outcome is Outcome.DONE:
            return last.code in _PROMOTED
        case "monitor" | "stop":
            return not _proves_stopped(last)
        case _:
            return True


def promoted_elsewhere(
    state: Replicated, name: ResourceName, node: NodeName
) -> tuple[NodeName, ...]:
    """Return the nodes other than `node` where `name` may be promoted."""
    return tuple(
        member.name
        for member in hosts_of(state, name)
        if member.name != node
        and member.state in (MemberState.ONLINE, MemberState.LOST)
        and may_be_promoted(history := state.status.of(member.name, name))
        and release_in_force(state.configuration, name, history) not in member.cleared
    )


def active_elsewhere(
    state: Replicated, name: ResourceName, node: NodeName, *, arrives: bool = False
) -> NodeName | None:
    """Return a node other than `node` where `name` may be active, or None.

    `arrives`: this is a live migration, so the source node is ignored. A member that
    was never probed counts, unless it is a remote member that may not run the resource.
    Offline and pending members do not, nor does a lost member that is cleared of the
    resource's release class.
    """
    for member in hosts_of(state, name):
        if member.name == node or member.state in (
            MemberState.OFFLINE,
            MemberState.PENDING,
        ):
            continue
        history = state.status.of(member.name, name)
        if history is not None and not may_be_active(history):
            continue
        if arrives and has_migrated_to(history, node):
            continue
        release = release_in_force(state.configuration, name, history)
        if release not in member.cleared:
            return member.name
    return None


def _proves_stopped(last: OperationResult) -> bool:
    if last.operation == "monitor" and last.code is ExitCode.NOT_INSTALLED:
        # This includes a missing agent, where nothing was executed: a package that is
        # missing on one node must not stop the resource everywhere.
        return last.outcome in (Outcome.DONE, Outcome.ERROR)
    if last.outcome is not Outcome.DONE:
        return False
    if last.operation == "stop":
        return last.code is ExitCode.SUCCESS
    return last.operation == "monitor" and last.code in _SURELY_STOPPED
