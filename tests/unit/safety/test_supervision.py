"""The decision that a helper process hangs."""

import pytest

from clusterd.executor.job import RUNNER_GRACE
from clusterd.safety.supervision import (
    PING_INTERVAL,
    POLL_INTERVAL,
    SILENCE_LIMIT,
    Hang,
    HangDetector,
    HangLimits,
    guard_limits,
)
from clusterd.safety.timing import PROFILES

LIMITS = HangLimits(idle=2.0, busy=10.0)


def _poll_for(detector, seconds, *, has_run):
    for _ in range(round(seconds / POLL_INTERVAL)):
        if hang := detector.poll(has_run=has_run):
            return hang
    return None


def _waiting(limits=LIMITS):
    detector = HangDetector(limits)
    detector.expect()
    return detector


def test_process_that_owes_nothing_never_hangs():
    assert _poll_for(HangDetector(LIMITS), 100, has_run=False) is None


def test_idle_process_hangs_once_at_the_idle_limit():
    detector = _waiting()

    assert _poll_for(detector, 100, has_run=False) == Hang(seconds=2, is_busy=False)
    assert _poll_for(detector, 100, has_run=False) is None


def test_further_requests_do_not_extend_the_wait():
    detector = _waiting()
    _poll_for(detector, 1.5, has_run=False)
    detector.expect()

    assert _poll_for(detector, 0.5, has_run=False)


def test_process_that_runs_now_and_then_hangs_only_at_the_busy_limit():
    detector = _waiting()
    for _ in range(4):
        assert _poll_for(detector, 1.75, has_run=False) is None
        assert detector.poll(has_run=True) is None

    assert _poll_for(detector, 100, has_run=True) == Hang(seconds=10, is_busy=True)


def test_busy_limit_doubles_and_a_quick_answer_does_not_lower_it():
    detector, seconds = HangDetector(LIMITS), []
    for _ in range(3):
        detector.expect()
        seconds.append(_poll_for(detector, 100, has_run=True).seconds)
        detector.expect()
        detector.reset()

    assert seconds == [10, 20, 40]


def test_no_limit_applies_before_the_minimum():
    detector = _waiting(HangLimits(idle=1.0, minimum=7.0))

    assert _poll_for(detector, 100, has_run=False) == Hang(seconds=7, is_busy=False)


@pytest.mark.parametrize("timing", PROFILES.values(), ids=PROFILES)
def test_guard_with_a_watchdog_is_not_replaced_before_the_reset(timing):
    for is_serving in (False, True):
        limits = guard_limits(timing.lease, timing.watchdog, is_serving=is_serving)

        hang = _poll_for(_waiting(limits), 100, has_run=False)

        assert hang.seconds > 2 * timing.watchdog


def test_runner_is_known_to_be_silent_before_an_operation_is_given_up():
    assert 2 * PING_INTERVAL + SILENCE_LIMIT < RUNNER_GRACE / 2
