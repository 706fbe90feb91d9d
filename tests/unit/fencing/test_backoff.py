"""The backoff between fencings of one node."""

from clusterd.fencing.backoff import Backoff
from clusterd.fencing.settings import Settings
from clusterd.model.fencing import FencingState
from tests.unit.fencing.site import node

DONE = FencingState.SUCCEEDED
SETTINGS = Settings(backoff_first=10.0, backoff_longest=60.0, backoff_window=600.0)


def test_first_fencing_is_not_delayed() -> None:
    assert Backoff().not_before(node(1), 5.0, SETTINGS) == 5.0


def test_delay_doubles_up_to_the_limit() -> None:
    backoff = Backoff()
    waits = []
    for _ in range(5):
        backoff.record(node(1), 100.0, DONE)
        waits.append(backoff.not_before(node(1), 100.0, SETTINGS) - 100.0)

    assert waits == [10.0, 20.0, 40.0, 60.0, 60.0]


def test_fencings_outside_the_window_do_not_count() -> None:
    backoff = Backoff()
    backoff.record(node(1), 100.0, DONE)

    assert backoff.not_before(node(1), 700.0, SETTINGS) == 700.0


def test_backoff_is_per_node() -> None:
    backoff = Backoff()
    backoff.record(node(1), 100.0, DONE)

    assert backoff.not_before(node(2), 100.0, SETTINGS) == 100.0


def test_clearing_failures_keeps_successes() -> None:
    backoff = Backoff()
    backoff.record(node(1), 100.0, FencingState.FAILED)
    backoff.record(node(2), 100.0, DONE)

    backoff.clear_failures()

    assert backoff.not_before(node(1), 100.0, SETTINGS) == 100.0
    assert backoff.not_before(node(2), 100.0, SETTINGS) == 110.0


def test_reason_gives_delay_count_and_hint() -> None:
    backoff = Backoff()
    backoff.record(node(1), 90.0, DONE)
    backoff.record(node(1), 100.0, DONE)

    assert backoff.reason(node(1), 101.0, SETTINGS) == (
        "fencing delayed by 19 s: fencing of node1 was already attempted 2 times in"
        " the last 10 min; `clusterctl node fence node1` skips the delay"
    )


def test_many_fencings_do_not_overflow() -> None:
    backoff = Backoff()
    for second in range(5000):
        backoff.record(node(1), second / 100, DONE)

    assert backoff.not_before(node(1), 50.0, SETTINGS) <= 50.0 + 60.0


def test_withdrawn_fencing_does_not_count() -> None:
    backoff = Backoff()
    backoff.record(node(1), 100.0, FencingState.WITHDRAWN)

    assert backoff.hold(node(1), 100.0, SETTINGS) == (100.0, "")
