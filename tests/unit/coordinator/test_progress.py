"""Which actions of a transition are ready, ordered, done."""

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
    """Return what is ready."""
    return [each.number for each in progress.ready(NOW, per_node=per_node, batch=batch)]


def test_what_waits_for_nothing_is_ready_at_once() -> None:
    """Independent actions run side by side."""
    progress = a_progress(an_action(1), an_action(2), an_action(3, after=(1,)))

    assert numbers(progress) == [1, 2]


def test_an_action_waits_for_the_success_of_its_predecessors() -> None:
    """Ordered is not done."""
    first, second = an_action(1), an_action(2, after=(1,))
    progress = a_progress(first, second)

    operation = progress.dispatch(first, "7.1", session=3)
    while_out = numbers(progress)
    as_counted_on = progress.record_result(a_result(operation))

    assert while_out == []
    assert as_counted_on
    assert numbers(progress) == [2]


def test_an_order_is_complete() -> None:
    """Id, session and transition are the coordinator's to fill in."""
    first = an_action(1)

    operation = a_progress(first).dispatch(first, "7.1", session=3)

    assert (operation.operation_id, operation.session) == ("7.1", 3)
    assert operation.transition == "7-1"


def test_a_failure_is_not_what_the_plan_counted_on() -> None:
    """The coordinator plans anew."""
    first = an_action(1)
    progress = a_progress(first)
    operation = progress.dispatch(first, "7.1", session=3)

    assert not progress.record_result(a_result(operation, ExitCode.GENERIC_ERROR))


@pytest.mark.parametrize(
    ("code", "as_expected"),
    [(ExitCode.NOT_RUNNING, True), (ExitCode.SUCCESS, False)],
)
def test_a_probe_fits_only_if_it_finds_nothing(
    code: ExitCode, *, as_expected: bool
) -> None:
    """What it finds running changes the plan."""
    probe = an_action(1, ActionKind.PROBE)
    progress = a_progress(probe)
    operation = progress.dispatch(probe, "7.1", session=3)

    assert progress.record_result(a_result(operation, code)) is as_expected


def test_a_probe_that_could_not_be_carried_out_does_not_fit() -> None:
    """Whatever its exit code says."""
    probe = an_action(1, ActionKind.PROBE)
    progress = a_progress(probe)
    operation = progress.dispatch(probe, "7.1", session=3)

    assert not progress.record_result(
        a_result(operation, ExitCode.NOT_RUNNING, outcome=Outcome.LOST)
    )


def test_a_recurring_monitor_is_done_when_it_is_ordered() -> None:
    """Nobody waits for what never ends."""
    monitor = an_action(1, ActionKind.MONITOR, interval=10.0)
    progress = a_progress(monitor)

    progress.dispatch(monitor, "7.1", session=3)

    assert progress.is_finished


def test_a_fencing_is_done_when_the_node_is_released() -> None:
    """By lease, device or operator: the proof is what counts."""
    fence = Action(number=1, kind=ActionKind.FENCE, node=N2)
    progress = a_progress(fence, an_action(2, after=(1,)))
    progress.await_fencing(fence)

    of_another = progress.fenced(N1)
    before = numbers(progress)
    of_this = progress.fenced(N2)

    assert (of_another, of_this) == (False, True)
    assert before == []
    assert numbers(progress) == [2]


def test_a_node_is_given_so_many_operations_at_once() -> None:
    """`node-action-limit`."""
    progress = a_progress(an_action(1), an_action(2), an_action(3, node=N2))

    assert numbers(progress, per_node=1) == [1, 3]


def test_the_cluster_is_given_so_many_operations_at_once() -> None:
    """`batch-limit`, over all nodes and over what is out already."""
    first = an_action(1)
    progress = a_progress(first, an_action(2), an_action(3, node=N2))
    progress.dispatch(first, "7.1", session=3)

    assert numbers(progress, batch=2) == [2]


def test_a_cancel_is_done_at_once() -> None:
    """It ends something; nobody answers."""
    cancel = an_action(1, ActionKind.CANCEL, interval=10.0)
    progress = a_progress(cancel)

    progress.cancel(cancel)

    assert progress.is_finished


def test_an_answer_from_before_is_a_surprise_unless_all_is_well() -> None:
    """A monitor that goes on succeeding changes nothing; anything else may."""
    monitor = an_action(9, ActionKind.MONITOR, interval=10.0).operation
    start = an_action(8).operation
    assert monitor is not None
    assert start is not None
    progress = a_progress(an_action(1))

    assert progress.record_result(a_result(monitor))
    assert not progress.record_result(a_result(monitor, ExitCode.NOT_RUNNING))
    assert not progress.record_result(a_result(start))


def test_it_is_not_finished_before_the_log_has_what_was_ordered() -> None:
    """Where that takes long, plan after plan would order the same monitor."""
    monitor = an_action(1, ActionKind.MONITOR, interval=10.0)
    progress = a_progress(monitor)

    progress.dispatch(monitor, "7.1", session=3)
    progress.proposed(1.0)
    on_its_way = progress.is_finished
    progress.committed("another")
    progress.committed(progress.name)

    assert not on_its_way
    assert progress.is_finished


def test_what_gets_ready_while_orders_are_on_their_way_is_ordered_together() -> None:
    """Many answers at once must not mean as many rounds of the voters."""
    progress = a_progress(an_action(1), an_action(2))
    progress.proposed(1.0)

    while_on_its_way = numbers(progress)
    progress.committed(progress.name)

    assert while_on_its_way == []
    assert numbers(progress) == [1, 2]


def test_monitors_go_with_the_next_change_or_soon() -> None:
    """Nothing waits for them."""
    start, other = an_action(1), an_action(2)
    monitor = an_action(3, ActionKind.MONITOR, interval=10.0)
    progress = a_progress(start, other, monitor)
    progress.dispatch(start, "7.1", session=3)

    assert numbers(progress) == [2, 3]
    progress.dispatch(other, "7.2", session=3)
    assert numbers(progress) == []
    assert [each.number for each in progress.ready(NOW + 1.0)] == [3]


def test_a_node_with_much_to_do_gets_more_when_half_of_it_is_done() -> None:
    """An order for each answer would be as many rounds of the voters."""
    actions = [an_action(number) for number in range(1, IN_FLIGHT_PER_NODE + 2)]
    progress = a_progress(*actions)
    ordered = order_all(progress)
    half = IN_FLIGHT_PER_NODE // 2

    for operation in ordered[: half - 1]:
        progress.record_result(a_result(operation))
    while_busy = numbers(progress)
    progress.record_result(a_result(ordered[half]))

    assert len(ordered) == IN_FLIGHT_PER_NODE
    assert while_busy == []
    assert patiently(progress) == [IN_FLIGHT_PER_NODE + 1]


def test_one_order_holds_only_so_much() -> None:
    """An entry of the log that is too large would hold up heartbeats."""
    count = OPERATIONS_PER_ENTRY + 1
    nodes = [NodeName(f"n{number % 9}") for number in range(count)]
    actions = [an_action(n, node=node) for n, node in enumerate(nodes, start=1)]
    progress = a_progress(*actions)

    first = progress.ready(NOW)
    for action in first:
        progress.dispatch(action, f"7.{action.number}", session=3)

    assert len(first) == OPERATIONS_PER_ENTRY
    assert patiently(progress) == [count]


def test_what_gets_ready_little_by_little_is_ordered_together() -> None:
    """It waits while much else is under way, but not for long."""
    probes = [an_action(number) for number in range(1, 2 * FEW_IN_FLIGHT + 1)]
    after = [an_action(100 + each.number, after=(each.number,)) for each in probes]
    progress = a_progress(*probes, *after)
    first, second, *others = order_all(progress)

    progress.record_result(a_result(first))
    assert progress.ready(NOW) == []
    assert progress.due_at is not None
    progress.record_result(a_result(second))
    assert progress.ready(progress.due_at - 0.001) == []
    assert [each.number for each in progress.ready(progress.due_at)] == [101, 102]

    for operation in others[:FEW_IN_FLIGHT]:
        progress.record_result(a_result(operation))
    assert len(progress.ready(NOW)) == 2 + FEW_IN_FLIGHT


def patiently(progress: TransitionProgress) -> list[int]:
    """Return what is ready when nothing more comes."""
    assert progress.ready(NOW) == []
    assert progress.due_at is not None
    return [each.number for each in progress.ready(progress.due_at)]


def order_all(progress: TransitionProgress) -> list[Operation]:
    """Order everything that is ready, in as many orders as it takes."""
    ordered: list[Operation] = []
    while ready := progress.ready(NOW):
        ordered += [progress.dispatch(e, f"7.{e.number}", session=3) for e in ready]
    return ordered
