"""Which results of a recurring monitor reach the log."""

from clusterd.executor.recurring import Recurrence
from clusterd.model.result import ExitCode, OperationResult
from clusterd.model.status import Operation

MONITOR = {"operation_id": "1", "node": "n1", "instance": "db", "operation": "monitor"}


def report_times(code, reason_at):
    monitor = Recurrence(
        Operation(**MONITOR, session=1, interval=1, timeout=5, agent=""), 0
    )
    results = (
        OperationResult(**MONITOR, code=code, reason=reason_at(e)) for e in range(600)
    )
    return [now for now, e in enumerate(results) if monitor.record_result(e, now)]


def test_new_reason_of_a_degraded_resource_is_reported_once():
    assert report_times(ExitCode.DEGRADED, lambda now: str(now >= 100)) == [0, 100]


def test_reason_that_keeps_changing_is_reported_once_a_minute_in_the_end():
    times = report_times(ExitCode.DEGRADED, str)

    assert (times[1], times[-1] - times[-2]) == (4, 60)
    assert report_times(ExitCode.SUCCESS, str) == [0]
