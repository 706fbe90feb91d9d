"""Results wait for the log, in bounded number and at a bounded rate."""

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


def test_a_report_is_due_again_after_a_second() -> None:
    """Not earlier: the log needs a round trip."""
    reports = UncommittedResults()

    reports.add(a_result("1"), (), 10.0)

    assert reports.due(10.5) == []
    assert reports.deadline() == 11.0
    assert reports.due(11.0) == [a_result("1")]
    assert reports.deadline() == 12.0


def test_recording_takes_out_exactly_that_result() -> None:
    """One id may have several results: monitors."""
    reports = UncommittedResults()
    reports.add(a_result("1", 5.0), ("run",), 10.0)
    reports.add(a_result("1", 6.0), (), 10.0)
    reports.add(a_result("2", 5.0), ("other",), 10.0)

    runs = reports.record("1", 5.0)

    assert runs == ["run"]
    assert reports.due(11.0) == [a_result("1", 6.0), a_result("2", 5.0)]


def test_the_oldest_result_is_given_up_and_named() -> None:
    """Memory is bounded; what is lost is told."""
    reports = UncommittedResults()

    dropped = [
        reports.add(a_result(str(number)), (), 0.0) for number in range(COUNT_MAX + 2)
    ]

    assert [each for each in dropped if each] == [a_result("0"), a_result("1")]


def test_many_results_come_in_portions() -> None:
    """A cluster that comes back is not flooded; nothing is left out."""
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


def test_a_result_without_a_time_is_recorded_with_the_one_it_was_given() -> None:
    """Or it would be told every second for ever: the log never says "no time"."""
    reports = UncommittedResults()
    reports.add(a_result("1"), (), 10.0)

    reports.record("1", 1700000000.0)

    assert reports.deadline() is None
