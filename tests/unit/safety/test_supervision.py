"""The decision that a helper process hangs."""

from clusterd.safety.supervision import POLL_INTERVAL, Hang, HangDetector, HangLimits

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
