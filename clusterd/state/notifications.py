"""Track the post-notifications that clone instances are owed, and those that failed.

A post-notification is owed from the dispatch of the change that it reports until it has
returned, whatever the result of that change. `policy.live.notifications` plans it.
"""

from collections.abc import Iterator
from dataclasses import replace

from clusterd.model.activity import may_be_active
from clusterd.model.format_changes import OWED_RECOVERY_FORMAT
from clusterd.model.membership import MemberState
from clusterd.model.names import history_name
from clusterd.model.resource import Clone
from clusterd.model.result import ExitCode, OperationResult
from clusterd.model.status import NodeHistory, Operation, OwedNotification
from clusterd.state.command import Command, Intend, Record
from clusterd.state.history import append_history, entry
from clusterd.state.replicated import Replicated

Owed = tuple[OwedNotification, ...]


def track_notifications(state: Replicated, command: Command) -> Replicated:
    """Bring `Status.notifications` up to date after `command` has been applied."""
    owed = owed_after(state.status.notifications, state, command)
    if owed == state.status.notifications:
        return state
    return replace(state, status=replace(state.status, notifications=owed))


def owed_after(owed: Owed, state: Replicated, command: Command) -> Owed:
    """Return what is owed after `command`, which has led to `state`."""
    if isinstance(command, Intend) and (owed or command.notifications):
        accepted = list(filter(state.status.is_scheduled, command.operations))
        owed = _with_added(owed, command.notifications, accepted)
        owed = tuple(_with_dispatch(each, accepted) for each in owed)
    elif isinstance(command, Record) and owed:
        ended = {e.operation_id for e in command.results if not e.was_interrupted}
        owed = tuple(each for each in owed if each.operation.operation_id not in ended)
    return tuple(_still_owed(state, owed))


def _with_added(owed: Owed, proposed: Owed, accepted: list[Operation]) -> Owed:
    """Add the notifications of accepted changes, and drop those that they outdate."""
    begun = {(each.clone, each.operation) for each in accepted}
    new = [e for e in proposed if e.unfenced or (e.clone, e.change) in begun]
    return (*(old for old in owed if not any(_outdates(e, old) for e in new)), *new)


def _outdates(new: OwedNotification, old: OwedNotification) -> bool:
    if new.clone != old.clone:
        return False
    if new.unfenced:
        return bool(old.unfenced)
    # Other instances can be demoted and stopped while a node is being fenced.
    return not old.unfenced or new.change in ("start", "promote")


def _with_dispatch(
    owed: OwedNotification, accepted: list[Operation]
) -> OwedNotification:
    """Record the ID of the operation that delivers a notification."""
    own = owed.operation
    for each in accepted:
        if (
            (each.node, each.notification) == (own.node, own.notification)
            and history_name(each.instance) == history_name(own.instance)
            and set(own.changed_nodes) <= set(each.changed_nodes)
        ):
            return replace(owed, operation=replace(own, operation_id=each.operation_id))
    return owed


def _still_owed(state: Replicated, owed: Owed) -> Iterator[OwedNotification]:
    for each in owed:
        unfenced = {
            node: member.session
            for node in each.unfenced
            if (member := state.member(node)) is not None
            if member.state is not MemberState.OFFLINE
        }
        # A node that has a new session without a release may have stopped nothing.
        has_returned = not unfenced.items() <= each.unfenced.items()
        if not has_returned and _has_recipient(state, each.operation):
            yield replace(each, unfenced=unfenced) if each.unfenced else each


def _has_recipient(state: Replicated, operation: Operation) -> bool:
    """Tell whether the instance that was to be notified may still be running."""
    name, member = history_name(operation.instance), state.member(operation.node)
    history = state.status.of(operation.node, name)
    clone = state.configuration.top_of(name)
    return (
        member is not None
        and (member.state, member.session) == (MemberState.ONLINE, operation.session)
        and isinstance(clone, Clone)
        and clone.name == operation.clone
        and history is not None
        and may_be_active(history)
    )


def record_notification(
    state: Replicated,
    history: NodeHistory,
    operation: Operation,
    result: OperationResult,
) -> Replicated:
    """Record a failed notification, or end an earlier failure of the same kind.

    As in Pacemaker, it has no fail count and causes no recovery. An agent that does not
    implement the action has not failed.
    """
    if state.format < OWED_RECOVERY_FORMAT or result.was_interrupted:
        return state
    kind = operation.notification
    failed = {k: v for k, v in history.failed_notifications.items() if k != kind}
    if result.is_failure and result.code is not ExitCode.UNIMPLEMENTED:
        failed[kind] = result
        event = entry(
            "notification-failed",
            f"{kind} notification of {result.instance} failed on {result.node}",
            result.finished_wall,
            node=result.node,
            resource=result.instance,
            cause=result.reason or f"exit {result.code.value}",
            transition=operation.transition,
            operation=result.operation,
        )
        state = append_history(state, replace(event, duration=result.duration))
    history = replace(history, failed_notifications=failed)
    return replace(state, status=state.status.with_history(history))
