"""What a plan leaves behind, as events."""

import pytest

from clusterd.policy.events import (
    ClearHistoryEvent,
    Event,
    HistoryScope,
    NodeChange,
    NodeEvent,
    OperationEvent,
)
from clusterd.policy.output.result_events import result_events
from clusterd.policy.world.action import Action
from tests.unit.policy.output.builders import add, online, primitive, world


def _action(task: str, interval: int = 0) -> Action:
    return add(world(), primitive("db"), task, online("n1"), interval)


def _ended(task: str, code: int, expected: int = 0) -> OperationEvent:
    return OperationEvent(
        resource="db", task=task, interval=0, node="n1", code=code, expected=expected
    )


def test_operations_end_as_expected_but_for_those_that_fail() -> None:
    """A probe expects to find nothing (OUT-24)."""
    probe, start = _action("monitor"), _action("start")
    probe.meta["op_target_rc"] = "7"

    found = list(result_events([probe, start], {start: 1}))

    assert found == [_ended("monitor", 7, 7), _ended("start", 1)]


@pytest.mark.parametrize(
    ("task", "memory"),
    [("clear_failcount", HistoryScope.FAILURES), ("delete", HistoryScope.EVERYTHING)],
)
def test_what_is_cleaned_up_is_forgotten(task: str, memory: HistoryScope) -> None:
    """Else the next plan would clean up again."""
    forgotten = ClearHistoryEvent(scope=memory, resource="db", node="n1")

    assert list(result_events([_action(task)])) == [forgotten]


def test_a_monitor_that_is_cancelled_is_forgotten_alone() -> None:
    """The others go on."""
    cancel = _action("cancel", 10_000)
    cancel.cancel_of = "monitor"

    [event] = result_events([cancel])

    assert event == ClearHistoryEvent(
        scope=HistoryScope.OPERATION,
        resource="db",
        node="n1",
        task="monitor",
        interval=10_000,
    )


@pytest.mark.parametrize(
    ("mode", "events"),
    [("off", [NodeEvent(change=NodeChange.DOWN, node="n1")]), ("on", [])],
)
def test_a_fenced_node_is_off_and_an_unfenced_one_is_not(
    mode: str, events: list[Event]
) -> None:
    """Unfencing lets a node in again."""
    fence = add(world(), None, "stonith", online("n1"))
    fence.fence_mode = mode

    assert list(result_events([fence])) == events


def test_joints_leave_nothing_behind() -> None:
    """Nobody is called for them."""
    pseudo = _action("start")
    pseudo.pseudo = True

    assert list(result_events([pseudo])) == []
