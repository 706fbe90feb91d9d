"""When something that appears on the host may end a retry pause."""

from itertools import pairwise

from clusterd.daemon.engine.retry_trigger import RetryTrigger

DOWN, UP = frozenset({"link eth0"}), frozenset({"link eth0", "link pub0"})


def observed(*samples: frozenset[str]) -> RetryTrigger:
    """Return a trigger that has seen these samples."""
    trigger = RetryTrigger()
    for each in samples:
        trigger.observe(each)
    return trigger


def test_baseline_and_losses_trigger_nothing() -> None:
    assert observed(UP, UP, DOWN).take(0.0) == []


def test_new_link_triggers_once_even_if_it_is_taken_late() -> None:
    trigger = observed(DOWN, UP, UP)

    assert (trigger.take(5.0), trigger.take(500.0)) == (["link pub0"], [])


def test_link_that_is_down_again_triggers_nothing() -> None:
    assert observed(DOWN, UP, DOWN).take(0.0) == []


def test_flapping_link_triggers_ever_more_rarely() -> None:
    trigger, times = RetryTrigger(), []
    for second in range(200):
        trigger.observe(UP if second % 2 else DOWN)
        times += [second] if trigger.take(second) else []

    assert [b - a for a, b in pairwise(times)] == [2, 4, 8, 16, 32, 60, 60]
