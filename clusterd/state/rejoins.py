"""Hold back the instances that cannot follow their primary, and record their repair.

A held instance is banned from its node until the clone's `rejoin-command` has succeeded
there. The command is not a pending operation of the instance, because it may take hours
and nothing else must wait for it. See docs/explanation/promotable-clones.md.
"""

from dataclasses import replace

from clusterd.model.activity import may_be_active
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.rejoin import (
    CANCELLED,
    STREAK_ENDS_AFTER,
    describe_failure,
    has_failed,
    healthy_primary,
    is_down,
    is_negative_answer,
    last_line,
    next_operation,
    pause_after,
    rejoining_clones,
)
from clusterd.model.resource import Clone
from clusterd.model.result import ExitCode, OperationResult, Outcome
from clusterd.model.status import (
    REJOIN,
    REJOIN_IF,
    NodeHistory,
    Operation,
    Rejoin,
    RejoinReason,
    history_key,
)
from clusterd.state.activity import at_most_once
from clusterd.state.history import append_history, entry
from clusterd.state.replicated import Replicated

FAILED = "rejoin-failed"
"""The kind of history entry for a failed command."""


def track_rejoins(state: Replicated) -> Replicated:
    """Hold and release instances, and cancel the commands that may no longer run."""
    clones = {each.name: each for each in rejoining_clones(state.configuration)}
    for record in state.status.rejoins:
        if record.clone not in clones or state.member(record.node) is None:
            state = release(state, record.clone, record.node)
    for clone in clones.values():
        known = (each.node for each in state.status.rejoins if each.clone == clone.name)
        last = state.status.promotion_of(clone.name)
        for node in sorted({*known, *(last.outdated if last else ())}):
            state = _track_instance(state, clone, node)
    return state


def rejection_reason(state: Replicated, operation: Operation) -> str | None:
    """Return why one of the two commands must not begin, or None."""
    clone = _clone_of(state, operation)
    if clone is None:
        return "the clone has no `rejoin-command`"
    if any(e.operation for e in state.status.rejoins if e.clone == clone.name):
        return "a rejoin of the clone is already in progress"
    wanted = next_operation(state, at_most_once(state), clone, operation.node)
    command = clone.rejoin_command if wanted == REJOIN else clone.rejoin_if
    if (operation.operation, operation.command) != (wanted, command):
        return "the state of the clone has changed"
    return None


def begin(state: Replicated, operation: Operation, wall: float) -> Replicated:
    """Record that a command runs. If it is cancelled, its pause counts from now."""
    clone = _clone_of(state, operation)
    assert clone is not None, "checked by `rejection_reason`"
    record = _record_of(state, clone.name, operation.node)
    if abs(wall - record.last_wall) > STREAK_ENDS_AFTER:
        record = replace(record, attempts=0)
    record = replace(record, operation=operation, last_wall=wall)
    if operation.operation == REJOIN_IF:
        checks = record.checks + 1
        return _store(state, replace(record, checks=checks, pause=pause_after(checks)))
    attempts = record.attempts + 1
    record = replace(record, attempts=attempts, pause=pause_after(attempts))
    text = f"`rejoin-command` of {clone.name} started on {record.node}"
    return _store(_log(state, record, "rejoin", text, record.cause), record)


def finish(state: Replicated, result: OperationResult) -> Replicated:
    """Apply the result of a command; that of a cancelled one is ignored."""
    operation = state.status.rejoin_operation(result.node, result.operation_id)
    clone = None if operation is None else _clone_of(state, operation)
    if operation is None or clone is None:
        return state
    record = _record_of(state, clone.name, result.node)
    # The pause is timed by the coordinator's clock, not by that of the node.
    ended = record.last_wall + min(result.duration, operation.timeout)
    record = replace(record, operation=None, error="", last_wall=ended)
    is_check = operation.operation == REJOIN_IF
    if is_check and is_negative_answer(result):
        return _store(state, record)
    if (result.outcome, result.code) != (Outcome.DONE, ExitCode.SUCCESS):
        record = replace(record, error=describe_failure(result))
        key = "rejoin-if" if is_check else "rejoin-command"
        text = f"`{key}` of {clone.name} failed on {record.node}"
        return _store(_log(state, record, FAILED, text, record.error), record)
    if is_check:
        cause = "`rejoin-if` has found that it cannot follow the primary"
        held = replace(record, reason=RejoinReason.DIVERGED, cause=cause)
        return _store(state, replace(held, checks=0, pause=0.0))
    text = f"`rejoin-command` of {clone.name} succeeded on {record.node}"
    state = _log(state, record, "rejoined", text, last_line(result))
    state = _without_override(_probe_again(state, clone.child.name, record), record)
    return _store(state, replace(record, reason=None, cause="", is_stopped=False))


def release(
    state: Replicated, clone: ResourceName, node: NodeName | None
) -> Replicated:
    """Leave an instance to its agent again, whatever the state of its data."""
    record = None if node is None else state.status.rejoin_of(clone, node)
    if record is None:
        return state
    top = state.configuration.top_of(clone)
    if record.is_stopped and isinstance(top, Clone):
        state = _probe_again(state, top.child.name, record)
    return _store(state, Rejoin(clone=clone, node=record.node))


def retry_now(state: Replicated, clone: ResourceName, node: NodeName) -> Replicated:
    """End the pause before the next command, and the streak."""
    record = _record_of(state, clone, node)
    return _store(state, replace(record, pause=0.0, attempts=0, checks=0))


def held_record(state: Replicated, node: NodeName, name: ResourceName) -> Rejoin | None:
    """Return the record that keeps primitive `name` from starting on `node`."""
    top = state.configuration.top_of(name) if state.status.rejoins else None
    record = top and state.status.rejoin_of(top.name, node)
    return record if record and record.reason else None


def _track_instance(state: Replicated, clone: Clone, node: NodeName) -> Replicated:
    record, rule = _record_of(state, clone.name, node), at_most_once(state)
    member, history = state.member(node), state.status.of(node, clone.child.name)
    is_online = member is not None and member.state is MemberState.ONLINE
    if is_online and history and is_down(rule, history, was_stopped=record.is_stopped):
        if not record.reason and _is_failed_former_primary(state, clone, history):
            record = _held_as_outdated(record, history)
        if record.reason:
            record = replace(record, is_stopped=True)
            state = _show_as_stopped(state, history)
    if record.reason and not record.is_stopped and not healthy_primary(state, clone):
        return release(state, clone.name, node)  # Its data may be needed after all.
    state = _store(state, record)
    wanted = next_operation(state, at_most_once(state), clone, node)
    if (running := record.operation) is not None and (
        running.operation != wanted
        or member is None
        or running.session != member.session
    ):
        record = replace(record, operation=None)
        if running.operation == REJOIN:
            record = replace(record, error=CANCELLED)
    if not record.reason and not wanted and history and not history.pending:
        # Only the pause after a repair is kept, or repairs could follow without any.
        pause = 0.0 if record.checks else record.pause
        record = replace(record, checks=0, error="", pause=pause)
    return _store(state, record)


def _is_failed_former_primary(
    state: Replicated, clone: Clone, history: NodeHistory
) -> bool:
    last = state.status.promotion_of(clone.name)
    is_former = last is not None and history.node in last.outdated
    return is_former and has_failed(history)


def _held_as_outdated(record: Rejoin, history: NodeHistory) -> Rejoin:
    failure = history.last_failure
    assert failure is not None, "it has failed"
    action = "probe" if failure.is_probe else failure.operation
    cause = f"it is a former primary, and its {action} failed"
    return replace(
        record,
        reason=RejoinReason.OUTDATED,
        cause=f"{cause}: {failure.reason or describe_failure(failure)}",
        pause=0.0 if record.checks else record.pause,
        checks=0,
    )


def _show_as_stopped(state: Replicated, history: NodeHistory) -> Replicated:
    """Drop the failures of an instance that is down.

    Their recovery would call the agent while the command changes the data, and a stop
    that the agent refuses would get the node fenced each time it returns.
    """
    status, last = state.status, history.last
    count = status.fail_count(history.node, history_name(history.instance))
    if count is None and history.last_failure is None and not may_be_active(history):
        return state
    assert last is not None, "it is known to be down"
    stop = OperationResult(
        operation_id=last.operation_id,
        node=history.node,
        instance=history.instance,
        operation="stop",
        finished_wall=last.finished_wall,
    )
    stopped = NodeHistory(
        node=history.node,
        instance=history.instance,
        last=stop,
        recurring=history.recurring,
        monitors=history.monitors,
    )
    counts = tuple(each for each in status.fail_counts if each is not count)
    status = replace(status.with_history(stopped), fail_counts=counts)
    return replace(state, status=status)


def _probe_again(state: Replicated, name: ResourceName, record: Rejoin) -> Replicated:
    """Forget that an instance is stopped: only its agent can judge its data."""
    member, history = state.member(record.node), state.status.of(record.node, name)
    is_online = member is not None and member.state is MemberState.ONLINE
    if not is_online or history is None or history.pending or may_be_active(history):
        return state
    key = history_key(record.node, name)
    kept = {k: each for k, each in state.status.history.items() if k != key}
    return replace(state, status=replace(state.status, history=kept))


def _without_override(state: Replicated, record: Rejoin) -> Replicated:
    promotions = tuple(
        replace(each, overridden=tuple(e for e in each.overridden if e != record.node))
        if each.clone == record.clone
        else each
        for each in state.status.promotions
    )
    return replace(state, status=replace(state.status, promotions=promotions))


def _clone_of(state: Replicated, operation: Operation) -> Clone | None:
    top = state.configuration.top_of(history_name(operation.instance))
    return top if isinstance(top, Clone) and top.rejoin_command else None


def _record_of(state: Replicated, clone: ResourceName, node: NodeName) -> Rejoin:
    return state.status.rejoin_of(clone, node) or Rejoin(clone=clone, node=node)


def _store(state: Replicated, record: Rejoin) -> Replicated:
    """Replace a record, or drop it if it has nothing to remember."""
    known = {(each.clone, each.node): each for each in state.status.rejoins}
    known[record.clone, record.node] = record
    rejoins = tuple(
        each
        for _, each in sorted(known.items())
        if each.reason or each.operation or each.attempts or each.checks
    )
    if rejoins == state.status.rejoins:
        return state
    return replace(state, status=replace(state.status, rejoins=rejoins))


def _log(
    state: Replicated, record: Rejoin, kind: str, text: str, cause: str
) -> Replicated:
    node, clone, wall = record.node, record.clone, record.last_wall
    return append_history(
        state, entry(kind, text, wall, node=node, resource=clone, cause=cause)
    )
