"""Applying operation results, cleanups and failure expiry."""

from dataclasses import replace

import pytest

from clusterd.model.result import ExitCode, Outcome
from clusterd.model.score import INFINITY
from clusterd.state.command import CleanUp, Evict, Forget, Record
from clusterd.views.resources import resource_document
from tests.unit.state.log import DB, N1, N2, VIP, WEB, Log, a_result, admitted


@pytest.fixture
def log() -> Log:
    """Two nodes online, everything probed, nothing running."""
    log = admitted(N1, N2)
    log.probe(VIP, DB, WEB)
    return log


def counts(log: Log) -> dict[tuple[str, str], int]:
    """Return the fail counts by node and primitive."""
    return {(c.node, c.instance): c.count for c in log.state.status.fail_counts}


def test_successful_start_is_recorded_with_its_operation(log: Log) -> None:
    start = log.do(N1, "start", VIP)

    history = log.history(N1, VIP)
    assert history.pending == ()
    assert history.last_start is not None
    assert history.last_start.operation_id == start.operation_id


def test_unexpected_result_is_ignored(log: Log) -> None:
    start = log.do(N1, "start", VIP)
    before = log.state.status

    reply = log.accepted(Record(results=(a_result(start, ExitCode.GENERIC_ERROR),)))

    assert reply.detail == 0
    assert log.state.status == before


def test_failed_start_sets_the_fail_count_to_infinity(log: Log) -> None:
    log.answer(log.order(N1, "start", VIP), ExitCode.GENERIC_ERROR)

    assert counts(log) == {(N1, VIP): INFINITY}
    assert log.history(N1, VIP).failure is not None


def test_each_monitor_failure_increments_the_fail_count(log: Log) -> None:
    log.do(N1, "start", DB)
    monitor = log.order(N1, "monitor", DB, interval=10.0)

    log.answer(monitor, ExitCode.NOT_RUNNING)
    log.answer(monitor, ExitCode.GENERIC_ERROR, finished_wall=20.0)

    assert counts(log) == {(N1, DB): 2}
    assert log.state.status.fail_counts[0].last_wall == 20.0


def test_probe_that_finds_it_running_is_not_a_failure(log: Log) -> None:
    log.answer(log.order(N1, "monitor", DB, expected=7), ExitCode.SUCCESS)

    assert counts(log) == {}
    assert log.history(N1, DB).failure is None
    assert log.history(N1, DB).last_start is not None


def test_probe_error_is_a_failure(log: Log) -> None:
    log.answer(log.order(N1, "monitor", DB, expected=7), ExitCode.GENERIC_ERROR)

    assert counts(log) == {(N1, DB): 1}


def test_recovered_monitor_clears_its_failure_but_not_the_count(log: Log) -> None:
    log.do(N1, "start", DB)
    monitor = log.order(N1, "monitor", DB, interval=10.0)
    log.answer(monitor, ExitCode.GENERIC_ERROR)

    log.answer(monitor, ExitCode.SUCCESS, finished_wall=20.0)

    assert log.history(N1, DB).failure is None
    assert counts(log) == {(N1, DB): 1}


def test_cancelled_operation_keeps_the_previous_state(log: Log) -> None:
    log.do(N1, "start", VIP)
    before = log.history(N1, VIP).last

    log.answer(log.order(N1, "stop", VIP), outcome=Outcome.CANCELLED)

    assert log.history(N1, VIP).last == before
    assert log.history(N1, VIP).pending == ()


def test_clone_instances_are_stored_under_their_primitive(log: Log) -> None:
    log.do(N1, "start", f"{WEB}:1")

    assert log.history(N1, WEB).instance == f"{WEB}:1"


def test_instance_that_never_ran_gets_an_unused_name(log: Log) -> None:
    log.do(N2, "start", f"{WEB}:0")
    status = log.state.status
    known = {key: e for key, e in status.history.items() if e.node != N1}
    state = replace(log.state, status=replace(status, history=known))

    copies = resource_document(state.configuration.resources[-1], state)["members"]

    assert [each["name"] for each in copies].count(f"{WEB}:0") == 1


def test_cleanup_clears_failures_and_drops_the_history(log: Log) -> None:
    log.answer(log.order(N1, "start", VIP), ExitCode.GENERIC_ERROR)

    log.accepted(CleanUp(resource=VIP))

    assert counts(log) == {}
    assert log.state.status.of(N1, VIP) is None
    assert log.state.status.of(N2, DB) is not None


def test_cleanup_keeps_pending_operations(log: Log) -> None:
    start = log.order(N1, "start", VIP)

    log.accepted(CleanUp())

    assert log.is_ordered(start)


def test_cleanup_keeps_the_history_of_a_lost_node(log: Log) -> None:
    log.do(N1, "start", DB)
    log.accepted(Evict(node=N1, session=log.member(N1).session, reason="silent"))

    log.accepted(CleanUp())

    assert log.state.status.of(N1, DB) is not None


def test_cleanup_of_one_node_leaves_the_others(log: Log) -> None:
    for node in (N1, N2):
        log.answer(log.order(node, "monitor", DB, expected=7), ExitCode.GENERIC_ERROR)

    log.accepted(CleanUp(node=N1))

    assert counts(log) == {(N2, DB): 1}


def test_expiry_clears_the_fail_count_and_last_failure(log: Log) -> None:
    log.do(N1, "start", DB)
    monitor = log.order(N1, "monitor", DB, interval=10.0)
    log.answer(monitor, ExitCode.GENERIC_ERROR)
    log.answer(monitor, ExitCode.SUCCESS, finished_wall=20.0)

    log.accepted(Forget(node=N1, instance=log.history(N1, DB).instance))

    assert counts(log) == {}
    assert log.history(N1, DB).last_failure is None


def test_failures_and_changes_are_added_to_the_history(log: Log) -> None:
    start = log.order(N1, "start", VIP)
    log.answer(start, ExitCode.GENERIC_ERROR, reason="no such interface")

    entry = log.state.history[-1]
    assert (entry.kind, entry.node, entry.resource) == ("failed", N1, VIP)
    assert entry.cause == "no such interface"


def test_late_monitor_result_does_not_replace_a_failed_stop(log: Log) -> None:
    log.do(N1, "start", VIP)
    stop = log.order(N1, "stop", VIP)
    monitor = log.order(N1, "monitor", VIP, interval=10.0)
    log.answer(stop, ExitCode.GENERIC_ERROR)
    assert log.history(N1, VIP).recurring

    log.answer(monitor, ExitCode.GENERIC_ERROR)

    failure = log.history(N1, VIP).failure
    assert failure is not None
    assert failure.operation == "stop"
