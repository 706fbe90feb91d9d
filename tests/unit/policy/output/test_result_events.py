"""Events that result from a simulated transition."""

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


def test_operations_return_expected_code_unless_they_fail() -> None:
    """OUT-24."""
    probe, start = _action("monitor"), _action("start")
    probe.meta["op_target_rc"] = "7"

    found = list(result_events([probe, start], {start: 1}))

    assert found == [_ended("monitor", 7, 7), _ended("start", 1)]


@pytest.mark.parametrize(
    ("task", "memory"),
    [("clear_failcount", HistoryScope.FAILURES), ("delete", HistoryScope.EVERYTHING)],
)
def test_cleanup_action_clears_history(task: str, memory: HistoryScope) -> None:
    """Otherwise the next plan would repeat the cleanup."""
    forgotten = ClearHistoryEvent(scope=memory, resource="db", node="n1")

    assert list(result_events([_action(task)])) == [forgotten]


def test_cancel_clears_only_its_operation() -> None:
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
def test_fencing_takes_node_down_and_unfencing_does_not(
    mode: str, events: list[Event]
) -> None:
    fence = add(world(), None, "stonith", online("n1"))
    fence.fence_mode = mode

    assert list(result_events([fence])) == events


def test_pseudo_action_gives_no_event() -> None:
    pseudo = _action("start")
    pseudo.pseudo = True

    assert list(result_events([pseudo])) == []
