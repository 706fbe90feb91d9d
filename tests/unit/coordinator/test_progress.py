"""Readiness, limits and batching of the actions in a transition."""

import pytest

from clusterd.coordinator.progress import (
    FEW_IN_FLIGHT,
    IN_FLIGHT_PER_NODE,
    OPERATIONS_PER_ENTRY,
    TransitionProgress,
)
from clusterd.model.names import InstanceName, NodeName
from clusterd.model.result import ExitCode, Outcome
from clusterd.model.status import Operation
from clusterd.model.transition import Action, ActionKind, Transition
from tests.unit.state.log import N1, N2, a_result

NOW = 100.0


def an_action(
    number: int,
    kind: ActionKind = ActionKind.START,
    *,
    node: NodeName = N1,
    after: tuple[int, ...] = (),
    interval: float = 0.0,
) -> Action:
    """Return an action with an operation of its kind."""
    what = "monitor" if kind in (ActionKind.PROBE, ActionKind.MONITOR) else kind.value
    operation = Operation(
        operation_id="",
        node=node,
        session=0,
        instance=InstanceName(f"r{number}"),
        operation=what,
        interval=interval,
        expected=7 if kind is ActionKind.PROBE else 0,
    )
    return Action(
        number=number,
        kind=kind,
        node=node,
        instance=operation.instance,
        operation=operation,
        after=after,
    )


def a_progress(*actions: Action) -> TransitionProgress:
    """Return the progress of these actions."""
    return TransitionProgress("7-1", Transition(index=1, actions=actions))


def numbers(
    progress: TransitionProgress, per_node: int = 0, batch: int = 0
) -> list[int]:
    """Return the numbers of the ready actions."""
    return [each.number for each in progress.ready(NOW, per_node=per_node, batch=batch)]


def test_actions_without_predecessors_are_ready_immediately() -> None:
    progress = a_progress(an_action(1), an_action(2), an_action(3, after=(1,)))

    assert numbers(progress) == [1, 2]


def test_action_waits_for_its_predecessors_to_succeed() -> None:
    first, second = an_action(1), an_action(2, after=(1,))
    progress = a_progress(first, second)

    operation = progress.dispatch(first, "7.1", session=3)
    while_out = numbers(progress)
    as_counted_on = progress.record_result(a_result(operation))

    assert while_out == []
    assert as_counted_on
    assert numbers(progress) == [2]


def test_dispatch_fills_in_id_session_and_transition() -> None:
    first = an_action(1)

    operation = a_progress(first).dispatch(first, "7.1", session=3)

    assert (operation.operation_id, operation.session) == ("7.1", 3)
    assert operation.transition == "7-1"


def test_failure_is_an_unexpected_result() -> None:
    first = an_action(1)
    progress = a_progress(first)
    operation = progress.dispatch(first, "7.1", session=3)

    assert not progress.record_result(a_result(operation, ExitCode.GENERIC_ERROR))


@pytest.mark.parametrize(
    ("code", "as_expected"),
    [(ExitCode.NOT_RUNNING, True), (ExitCode.SUCCESS, False)],
)
def test_probe_is_expected_only_if_it_finds_nothing(
    code: ExitCode, *, as_expected: bool
) -> None:
    probe = an_action(1, ActionKind.PROBE)
    progress = a_progress(probe)
    operation = progress.dispatch(probe, "7.1", session=3)

    assert progress.record_result(a_result(operation, code)) is as_expected


def test_probe_that_did_not_complete_is_unexpected() -> None:
    probe = an_action(1, ActionKind.PROBE)
    progress = a_progress(probe)
    operation = progress.dispatch(probe, "7.1", session=3)

    assert not progress.record_result(
        a_result(operation, ExitCode.NOT_RUNNING, outcome=Outcome.LOST)
    )


def test_recurring_monitor_is_done_when_dispatched() -> None:
    monitor = an_action(1, ActionKind.MONITOR, interval=10.0)
    progress = a_progress(monitor)

    progress.dispatch(monitor, "7.1", session=3)

    assert progress.is_finished


def test_fence_action_is_done_when_the_node_is_released() -> None:
    fence = Action(number=1, kind=ActionKind.FENCE, node=N2)
    progress = a_progress(fence, an_action(2, after=(1,)))
    progress.await_fencing(fence)

    of_another = progress.fenced(N1)
    before = numbers(progress)
    of_this = progress.fenced(N2)

    assert (of_another, of_this) == (False, True)
    assert before == []
    assert numbers(progress) == [2]


def test_node_action_limit_is_respected() -> None:
    progress = a_progress(an_action(1), an_action(2), an_action(3, node=N2))

    assert numbers(progress, per_node=1) == [1, 3]


def test_batch_limit_is_respected() -> None:
    first = an_action(1)
    progress = a_progress(first, an_action(2), an_action(3, node=N2))
    progress.dispatch(first, "7.1", session=3)

    assert numbers(progress, batch=2) == [2]


def test_cancel_is_done_immediately() -> None:
    cancel = an_action(1, ActionKind.CANCEL, interval=10.0)
    progress = a_progress(cancel)

    progress.cancel(cancel)

    assert progress.is_finished


def test_unknown_result_is_unexpected_unless_it_is_a_successful_monitor() -> None:
    monitor = an_action(9, ActionKind.MONITOR, interval=10.0).operation
    start = an_action(8).operation
    assert monitor is not None
    assert start is not None
    progress = a_progress(an_action(1))

    assert progress.record_result(a_result(monitor))
    assert not progress.record_result(a_result(monitor, ExitCode.NOT_RUNNING))
    assert not progress.record_result(a_result(start))


def test_transition_is_unfinished_until_its_dispatches_are_committed() -> None:
    monitor = an_action(1, ActionKind.MONITOR, interval=10.0)
    progress = a_progress(monitor)

    progress.dispatch(monitor, "7.1", session=3)
    progress.proposed(1.0)
    on_its_way = progress.is_finished
    progress.committed("another")
    progress.committed(progress.name)

    assert not on_its_way
    assert progress.is_finished


def test_actions_are_batched_while_a_dispatch_is_uncommitted() -> None:
    progress = a_progress(an_action(1), an_action(2))
    progress.proposed(1.0)

    while_on_its_way = numbers(progress)
    progress.committed(progress.name)

    assert while_on_its_way == []
    assert numbers(progress) == [1, 2]


def test_monitors_wait_for_the_next_change_or_the_batching_delay() -> None:
    start, other = an_action(1), an_action(2)
    monitor = an_action(3, ActionKind.MONITOR, interval=10.0)
    progress = a_progress(start, other, monitor)
    progress.dispatch(start, "7.1", session=3)

    assert numbers(progress) == [2, 3]
    progress.dispatch(other, "7.2", session=3)
    assert numbers(progress) == []
    assert [each.number for each in progress.ready(NOW + 1.0)] == [3]


def test_busy_node_gets_more_operations_when_half_are_done() -> None:
    actions = [an_action(number) for number in range(1, IN_FLIGHT_PER_NODE + 2)]
    progress = a_progress(*actions)
    ordered = dispatch_all(progress)
    half = IN_FLIGHT_PER_NODE // 2

    for operation in ordered[: half - 1]:
        progress.record_result(a_result(operation))
    while_busy = numbers(progress)
    progress.record_result(a_result(ordered[half]))

    assert len(ordered) == IN_FLIGHT_PER_NODE
    assert while_busy == []
    assert ready_after_delay(progress) == [IN_FLIGHT_PER_NODE + 1]


def test_batch_size_is_limited() -> None:
    count = OPERATIONS_PER_ENTRY + 1
    nodes = [NodeName(f"n{number % 9}") for number in range(count)]
    actions = [an_action(n, node=node) for n, node in enumerate(nodes, start=1)]
    progress = a_progress(*actions)

    first = progress.ready(NOW)
    for action in first:
        progress.dispatch(action, f"7.{action.number}", session=3)

    assert len(first) == OPERATIONS_PER_ENTRY
    assert ready_after_delay(progress) == [count]


def test_few_ready_actions_are_batched_while_many_are_in_flight() -> None:
    probes = [an_action(number) for number in range(1, 2 * FEW_IN_FLIGHT + 1)]
    after = [an_action(100 + each.number, after=(each.number,)) for each in probes]
    progress = a_progress(*probes, *after)
    first, second, *others = dispatch_all(progress)

    progress.record_result(a_result(first))
    assert progress.ready(NOW) == []
    assert progress.due_at is not None
    progress.record_result(a_result(second))
    assert progress.ready(progress.due_at - 0.001) == []
    assert [each.number for each in progress.ready(progress.due_at)] == [101, 102]

    for operation in others[:FEW_IN_FLIGHT]:
        progress.record_result(a_result(operation))
    assert len(progress.ready(NOW)) == 2 + FEW_IN_FLIGHT


def ready_after_delay(progress: TransitionProgress) -> list[int]:
    """Return the ready actions after the batching delay."""
    assert progress.ready(NOW) == []
    assert progress.due_at is not None
    return [each.number for each in progress.ready(progress.due_at)]


def dispatch_all(progress: TransitionProgress) -> list[Operation]:
    """Dispatch all ready actions, in as many batches as needed."""
    ordered: list[Operation] = []
    while ready := progress.ready(NOW):
        ordered += [progress.dispatch(e, f"7.{e.number}", session=3) for e in ready]
    return ordered
