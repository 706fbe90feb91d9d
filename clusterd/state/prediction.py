"""Predict the state after a transition, by the rules that apply to a real one."""

from dataclasses import replace

from clusterd.model.membership import Proof
from clusterd.model.result import ExitCode, OperationResult, Outcome
from clusterd.model.status import Operation
from clusterd.model.transition import Action, ActionKind, Transition
from clusterd.state.command import Forget, Intend, Record, Release
from clusterd.state.membership import release
from clusterd.state.operations import intend
from clusterd.state.promotions import track_promotions
from clusterd.state.replicated import Replicated
from clusterd.state.results import NOTIFY, forget, record

_FUTURE_TERM = 10**9
"""Above any real term: the scheduler orders operations by the term in their IDs."""


def state_after(state: Replicated, transition: Transition) -> Replicated:
    """Return the state after the pending and the planned operations have succeeded.

    Operations that the log would reject are left out. Attributes that agents would
    set, such as promotion scores, are not predicted.
    """
    for history in state.status.history.values():
        unreported = (
            operation
            for key, operation in history.recurring.items()
            if key in history.monitors
            and history.monitors[key].outcome is Outcome.PENDING
        )
        for operation in (*history.pending, *unreported):
            state = _succeed(state, operation)
    for action in transition.actions:
        state = _execute(state, action)
    state = state_after_notifications(state)
    return replace(track_promotions(state), index=state.index + 1)


def state_after_notifications(state: Replicated) -> Replicated:
    """Return the state after the pending and the owed clone notifications.

    Until then, a plan leaves out the actions of their clones.
    """
    for history in state.status.history.values():
        for operation in history.pending:
            if operation.operation == NOTIFY:
                state = _succeed(state, operation)
    return replace(state, status=replace(state.status, notifications=()))


def _execute(state: Replicated, action: Action) -> Replicated:
    if action.kind is ActionKind.FORGET and action.instance is not None:
        return forget(state, Forget(node=action.node, instance=action.instance))[0]
    member = state.member(action.node)
    if member is None:
        return state
    if action.operation is None:
        fenced = Release(node=member.name, session=member.session, proof=Proof.FENCED)
        return release(state, fenced)[0]
    if action.kind is ActionKind.CANCEL:
        return intend(state, Intend(cancels=(action.operation,)))[0]
    operation = replace(
        action.operation,
        operation_id=f"{_FUTURE_TERM + state.index}.{action.number}",
        session=member.session,
    )
    dispatch = Intend(operations=(operation,), planned_at=state.index)
    return _succeed(intend(state, dispatch)[0], operation)


def _succeed(state: Replicated, operation: Operation) -> Replicated:
    result = OperationResult(
        operation_id=operation.operation_id,
        node=operation.node,
        instance=operation.instance,
        operation=operation.operation,
        interval=operation.interval,
        code=ExitCode(operation.expected),
        expected=ExitCode(operation.expected),
        digest=operation.digest,
        peer=operation.peer,
    )
    return record(state, Record(results=(result,)))[0]
