"""No fence loops."""

from clusterd.fencing.backoff import Backoff
from clusterd.fencing.settings import Settings
from clusterd.model.fencing import FencingState
from tests.unit.fencing.site import node

DONE = FencingState.SUCCEEDED
SETTINGS = Settings(backoff_first=10.0, backoff_longest=60.0, backoff_window=600.0)


def test_the_first_fencing_waits_for_nothing() -> None:
    """A failure is answered at once."""
    assert Backoff().not_before(node(1), 5.0, SETTINGS) == 5.0


def test_the_wait_doubles_up_to_a_limit() -> None:
    """Counted from the end of the last."""
    backoff = Backoff()
    waits = []
    for _ in range(5):
        backoff.record(node(1), 100.0, DONE)
        waits.append(backoff.not_before(node(1), 100.0, SETTINGS) - 100.0)

    assert waits == [10.0, 20.0, 40.0, 60.0, 60.0]


def test_what_is_long_ago_does_not_count() -> None:
    """A node that fails once a week is no loop."""
    backoff = Backoff()
    backoff.record(node(1), 100.0, DONE)

    assert backoff.not_before(node(1), 700.0, SETTINGS) == 700.0


def test_each_node_has_its_own() -> None:
    """A rack that fails is fenced at once."""
    backoff = Backoff()
    backoff.record(node(1), 100.0, DONE)

    assert backoff.not_before(node(2), 100.0, SETTINGS) == 100.0


def test_forgiven_failures_do_not_count_and_successes_still_do() -> None:
    """New devices say nothing of a node that reboots in a circle."""
    backoff = Backoff()
    backoff.record(node(1), 100.0, FencingState.FAILED)
    backoff.record(node(2), 100.0, DONE)

    backoff.clear_failures()

    assert backoff.not_before(node(1), 100.0, SETTINGS) == 100.0
    assert backoff.not_before(node(2), 100.0, SETTINGS) == 110.0


def test_the_reason_says_how_long_how_often_and_what_to_do() -> None:
    """It stands in the history and in `status`."""
    backoff = Backoff()
    backoff.record(node(1), 90.0, DONE)
    backoff.record(node(1), 100.0, DONE)

    assert backoff.reason(node(1), 101.0, SETTINGS) == (
        "held back 19 s: node1 was the target of a fencing 2 times in the last "
        "10 min; `clusterctl node fence node1` does it at once"
    )


def test_thousands_of_fencings_do_not_overflow() -> None:
    """A fencer lives for years."""
    backoff = Backoff()
    for second in range(5000):
        backoff.record(node(1), second / 100, DONE)

    assert backoff.not_before(node(1), 50.0, SETTINGS) <= 50.0 + 60.0


def test_what_was_withdrawn_was_no_attempt() -> None:
    """The node came back by itself."""
    backoff = Backoff()
    backoff.record(node(1), 100.0, FencingState.WITHDRAWN)

    assert backoff.hold(node(1), 100.0, SETTINGS) == (100.0, "")
