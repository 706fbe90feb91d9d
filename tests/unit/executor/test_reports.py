"""Uncommitted results are resent, with limits on their number and rate."""

from clusterd.executor.reports import COUNT_MAX, RESEND_BATCH_MAX, UncommittedResults
from clusterd.model.names import InstanceName, NodeName
from clusterd.model.result import OperationResult


def a_result(name: str, wall: float = 0.0) -> OperationResult:
    """Return a result with an id."""
    return OperationResult(
        operation_id=name,
        node=NodeName("n1"),
        instance=InstanceName("vip"),
        operation="start",
        finished_wall=wall,
    )


def test_result_is_due_again_after_a_second() -> None:
    reports = UncommittedResults()

    reports.add(a_result("1"), (), 10.0)

    assert reports.due(10.5) == []
    assert reports.deadline() == 11.0
    assert reports.due(11.0) == [a_result("1")]
    assert reports.deadline() == 12.0


def test_recording_removes_only_the_matching_result() -> None:
    reports = UncommittedResults()
    reports.add(a_result("1", 5.0), ("run",), 10.0)
    reports.add(a_result("1", 6.0), (), 10.0)
    reports.add(a_result("2", 5.0), ("other",), 10.0)

    runs = reports.record("1", 5.0)

    assert runs == ["run"]
    assert reports.due(11.0) == [a_result("1", 6.0), a_result("2", 5.0)]


def test_oldest_result_is_dropped_and_returned() -> None:
    reports = UncommittedResults()

    dropped = [
        reports.add(a_result(str(number)), (), 0.0) for number in range(COUNT_MAX + 2)
    ]

    assert [each for each in dropped if each] == [a_result("0"), a_result("1")]


def test_results_are_resent_in_batches() -> None:
    reports = UncommittedResults()
    for number in range(2 * RESEND_BATCH_MAX):
        reports.add(a_result(str(number)), (), 0.0)

    first = reports.due(5.0)
    at_once = reports.due(5.0)
    due = reports.deadline()
    second = reports.due(5.1)

    assert (len(first), at_once, due) == (RESEND_BATCH_MAX, [], 5.1)
    assert {each.operation_id for each in (*first, *second)} == {
        str(number) for number in range(2 * RESEND_BATCH_MAX)
    }


def test_result_without_a_timestamp_matches_any_recorded_time() -> None:
    reports = UncommittedResults()
    reports.add(a_result("1"), (), 10.0)

    reports.record("1", 1700000000.0)

    assert reports.deadline() is None
