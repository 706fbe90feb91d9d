"""Record scheduled resource operations as pending, and drop those that are unsafe.

The check uses only committed state and does not trust the plan. Whatever a stale or
faulty coordinator proposes, an exclusive resource is not started while it may be active
on another node, and nothing is placed on a remote member that no constraint selects.
"""

from dataclasses import replace

from clusterd.model.agent import RELOAD
from clusterd.model.at_most_once import STARTS
from clusterd.model.data_loss import data_refusals
from clusterd.model.history import Decision, HistoryEntry
from clusterd.model.membership import MemberState
from clusterd.model.names import history_name
from clusterd.model.remote_placement import placement_refusal
from clusterd.model.resource import Clone
from clusterd.model.result import OperationResult, Outcome
from clusterd.model.status import NodeHistory, Operation, monitor_key
from clusterd.state import rejoins
from clusterd.state.activity import at_most_once
from clusterd.state.command import Intend
from clusterd.state.formats import FORMAT_3
from clusterd.state.history import append_history, entry
from clusterd.state.isolation import predates_report
from clusterd.state.protection import after_dispatch
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Reply
from clusterd.state.runtime_constraints import predates_constraint

CHANGES = frozenset(
    {"start", "stop", "promote", "demote", "migrate_to", "migrate_from"}
)
REJECTED = "rejected"
"""The kind of history entry for a plan whose first operations were all dropped."""
_PLACING = frozenset({*STARTS, "promote", RELOAD})


def intend(state: Replicated, command: Intend) -> tuple[Replicated, Reply]:
    """Record the safe operations as pending, and drop the others.

    The reply's `detail` is the number of accepted operations.
    """
    admitted = 0
    for each in command.cancels:
        state = _cancel(state, each)
    for each in command.operations:
        is_stale = predates_constraint(state, each, command.planned_at)
        is_stale |= predates_report(state, each, command.planned_at)
        if not is_stale and rejection_reason(state, each) is None:
            if each.command:
                state = rejoins.begin(state, each, command.wall)
            else:
                state = _add_pending(state, each)
            admitted += 1
    is_void = state.format >= FORMAT_3 and command.operations and not admitted
    decisions = command.decisions or [Decision(text=e) for e in command.summary]
    if decisions and is_void:
        state = _record_rejection(state, command)
    else:
        state = append_history(state, *(_decided(each, command) for each in decisions))
    return state, Accepted(index=state.index, detail=admitted)


def _decided(decision: Decision, command: Intend) -> HistoryEntry:
    event = entry("decided", decision.text, command.wall, transition=command.transition)
    return replace(event, operation=decision.operation, subjects=decision.subjects)


def _record_rejection(state: Replicated, command: Intend) -> Replicated:
    """Record that a plan could not begin, in place of what it had decided."""
    first = command.operations[0]
    text = describe_rejection(state, first)
    event = entry(
        REJECTED, text, command.wall, node=first.node, resource=first.instance
    )
    return append_history(state, replace(event, operation=first.operation))


def describe_rejection(state: Replicated, operation: Operation) -> str:
    """Return `start of vip on n2 rejected: vip may still be active on n1`."""
    why = (
        rejection_reason(state, operation)
        or "the cluster state changed after the operation was scheduled"
    )
    what = f"{operation.operation} of {operation.instance} on {operation.node}"
    return f"{what} rejected: {why}"


def rejection_reason(state: Replicated, operation: Operation) -> str | None:
    """Return why an operation must be dropped, or None if it is safe."""
    member = state.member(operation.node)
    if member is None or member.state is not MemberState.ONLINE:
        return f"{operation.node} is not online"
    if member.session != operation.session:
        return (
            f"{operation.node} has rejoined the cluster since the operation was"
            f" scheduled (in membership session {operation.session})"
        )
    if operation.command:
        return rejoins.rejection_reason(state, operation)
    name = history_name(operation.instance)
    history = state.status.of(operation.node, name)
    if history is not None and _is_already_pending(history, operation):
        return "the same or a conflicting operation is already pending for the resource"
    # What is known on a remote member can still be probed, monitored and stopped there.
    if member.is_remote and (history is None or operation.operation in _PLACING):
        refusal = placement_refusal(
            state.configuration, state.status, member.name, name
        )
        if refusal is not None:
            return refusal[0]
    if operation.operation not in (*STARTS, "promote"):
        return None
    if state.awaits_confirmation:
        return "the restore from a backup is not confirmed"
    if rejoins.held_record(state, member.name, name):
        return "its `rejoin-command` has to succeed first"
    top = state.configuration.top_of(name)
    if operation.operation == "promote" and isinstance(top, Clone):
        for node, lack in data_refusals(state, top, [member.name]).items():
            return f"{node} is {lack.reason}"
    conflict = at_most_once(state).conflict(operation.operation, name, member.name)
    return None if conflict is None else conflict.text


def _is_already_pending(history: NodeHistory, operation: Operation) -> bool:
    if any(p.operation_id == operation.operation_id for p in history.pending):
        return True
    # One change at a time: this plan predates the pending change.
    return operation.operation in CHANGES and any(
        p.operation in CHANGES for p in history.pending
    )


def _add_pending(state: Replicated, operation: Operation) -> Replicated:
    name = history_name(operation.instance)
    old = state.status.of(operation.node, name) or NodeHistory(
        node=operation.node, instance=operation.instance
    )
    if operation.interval:
        key = monitor_key(operation.operation, operation.interval)
        new = replace(
            old,
            instance=operation.instance,
            recurring={**old.recurring, key: operation},
            monitors={**old.monitors, key: _pending_result(operation)},
        )
    else:
        new = replace(
            old,
            instance=operation.instance,
            pending=(*old.pending, operation),
            protection=after_dispatch(state, old, operation),
        )
        if operation.operation in CHANGES:
            # The executor cancels recurring operations before any change.
            new = replace(new, recurring={}, monitors={})
    return _with_history(state, new)


def _cancel(state: Replicated, operation: Operation) -> Replicated:
    old = state.status.of(operation.node, history_name(operation.instance))
    if old is None:
        return state
    key = monitor_key(operation.operation, operation.interval)
    recurring = {k: v for k, v in old.recurring.items() if k != key}
    monitors = {k: v for k, v in old.monitors.items() if k != key}
    return _with_history(state, replace(old, recurring=recurring, monitors=monitors))


def _pending_result(operation: Operation) -> OperationResult:
    return OperationResult(
        operation_id=operation.operation_id,
        node=operation.node,
        instance=operation.instance,
        operation=operation.operation,
        interval=operation.interval,
        outcome=Outcome.PENDING,
        digest=operation.digest,
    )


def _with_history(state: Replicated, history: NodeHistory) -> Replicated:
    return replace(state, status=state.status.with_history(history))
