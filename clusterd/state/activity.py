"""May this still be running there? The question behind at-most-one.

Pessimistic on purpose: "no" is said only when the node itself said so last.
"""

from clusterd.model.exclusive import activating_operation, release_in_force
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.result import ExitCode, OperationResult, Outcome
from clusterd.model.status import NodeHistory
from clusterd.state.replicated import Replicated

_SURELY_STOPPED = (
    ExitCode.NOT_RUNNING,
    ExitCode.NOT_INSTALLED,
    ExitCode.BAD_ARGUMENTS,  # As Pacemaker reads a probe (HIS-43).
)

_PROMOTED = (
    ExitCode.PROMOTED,
    ExitCode.PROMOTED_FAILED,
    ExitCode.PROMOTED_DEGRADED,
)


def may_be_active(history: NodeHistory) -> bool:
    """Tell whether the primitive may be active on the node of `history`."""
    if any(each.operation != "monitor" for each in history.pending):
        return True
    # Without an answer nobody knows: a probe is out, or a monitor was ordered by a
    # plan that had not yet seen that everything known of the node was forgotten.
    return history.last is None or not _proves_stopped(history.last)


def reset_for_probe(history: NodeHistory) -> NodeHistory | None:
    """Return what stays known when a node has to be asked anew; None: nothing.

    A probe will say what became of it. But if the primitive is taken out of the
    configuration before, there is no probe: then it is stopped with what it was
    started with, for it may have run on all the time.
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
    """Tell whether the primitive was sent to `node` while it ran.

    What is left behind is stopped when it has arrived.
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
    """Tell whether a copy may be promoted on the node of `history`.

    None: nobody ever looked there.
    """
    if history is None or history.last is None:
        return True
    changes = any(each.operation in ("promote", "demote") for each in history.pending)
    seen = any(each.code in _PROMOTED for each in history.monitors.values())
    return changes or seen or _left_promoted(history.last)


def _left_promoted(last: OperationResult) -> bool:
    match last.operation:
        case "start":
            return False  # Whatever came of it: a start does not promote.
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
        for member in state.hosts
        if member.name != node
        and member.state in (MemberState.ONLINE, MemberState.LOST)
        and may_be_promoted(history := state.status.of(member.name, name))
        and release_in_force(state.configuration, name, history) not in member.cleared
    )


def active_elsewhere(
    state: Replicated, name: ResourceName, node: NodeName, *, arrives: bool = False
) -> NodeName | None:
    """Return a node other than `node` where `name` may be active, or None.

    `arrives`: it comes by live migration, so where it was sent from does not count.

    A member that was never asked counts; one that is offline or was never
    admitted cannot hold anything, nor a lost one what it is cleared of.
    """
    for member in state.hosts:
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
        # Also when the agent itself is what is missing and nothing was executed:
        # a package forgotten on one node must not stop the resource everywhere.
        return last.outcome in (Outcome.DONE, Outcome.ERROR)
    if last.outcome is not Outcome.DONE:
        return False
    if last.operation == "stop":
        return last.code is ExitCode.SUCCESS
    return last.operation == "monitor" and last.code in _SURELY_STOPPED
