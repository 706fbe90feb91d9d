"""The release class follows evidence, and the node is never behind the coordinator."""

from dataclasses import replace

import pytest

from clusterd.executor.inputs import Begin
from clusterd.model.configuration import Configuration
from clusterd.model.resource import Release
from clusterd.model.result import ExitCode, Outcome
from clusterd.model.status import Hold, HoldKind
from clusterd.node.lease import stops_on
from clusterd.node.operations import OperationInbox
from clusterd.state.command import (
    CleanUp,
    Clear,
    ClearHold,
    Configure,
    Evict,
    Finalize,
    Intend,
    Record,
    SetHold,
)
from clusterd.state.formats import FORMAT_2, FORMAT_3, FORMAT_4
from clusterd.state.held_resources import held_resources, stop_wait
from clusterd.state.protection import fail_unleased_address, verifications
from clusterd.state.reply import Refused
from tests.unit.state.log import DB, N1, N2, N3, a_result, admitted
from tests.unit.state.protected import configure, finalized, running, verify, views

MAINTENANCE = SetHold(hold=Hold(kind=HoldKind.MAINTENANCE))


@pytest.mark.parametrize("operation", ["start", "monitor"])
def test_cautious_class_applies_until_the_node_reports(operation):
    log = finalized()
    log.accepted(CleanUp(node=N2))

    log.order(N2, operation, DB, exclusive=True)

    assert views(log) == ("stop", "unknown")


@pytest.mark.parametrize(
    ("settings", "evidence", "expected"),
    [
        ({}, Release.PROCESS, "process"),
        ({}, Release.STOP, "stop"),
        ({}, Release.FENCE, "fence"),
        ({"declared": "process"}, Release.STOP, "stop"),
        ({"declared": "process"}, Release.FENCE, "fence"),
        ({"declared": "stop"}, Release.PROCESS, "stop"),
        ({"release": Release.PROCESS}, Release.FENCE, "process"),
        ({"release": Release.STOP, "declared": "fence"}, Release.PROCESS, "stop"),
    ],
)
def test_evidence_raises_a_declared_class_but_not_an_explicit_one(
    settings, evidence, expected
):
    assert views(running(evidence, **settings)) == (expected, expected)


def test_result_without_evidence_keeps_the_cautious_class():
    log = running(None)

    assert views(log) == ("stop", "unknown")
    assert list(verifications(log.state)) == []


def test_failed_start_keeps_the_cautious_class():
    log = finalized()

    log.answer(log.order(N2, "start", DB), ExitCode.GENERIC_ERROR)

    assert views(log) == ("stop", "unknown")


def test_stop_removes_the_record():
    log = running(Release.FENCE)

    log.do(N2, "stop", DB)

    assert log.history(N2, DB).protection is None
    assert held_resources(log.state, N2) == {}


def test_start_under_way_is_killed_even_if_the_class_is_stop():
    log = finalized(release=Release.STOP)

    log.order(N2, "start", DB)

    assert views(log) == ("stop", "unknown")


@pytest.mark.parametrize("old", [Release.STOP, Release.FENCE])
def test_faster_class_applies_only_after_the_node_confirmed_it(old):
    log = running(Release.PROCESS, release=old)
    started = log.history(N2, DB).last

    configure(log, release=Release.PROCESS)
    configured = views(log)
    probe = verify(log)
    ordered = views(log)
    log.answer(probe, evidence=Release.PROCESS)

    assert configured == (old.value, old.value)
    assert ordered == (old.value, "unknown")
    assert views(log) == ("process", "process")
    assert log.history(N2, DB).last == started, "the scheduler sees no change"
    assert list(verifications(log.state)) == []


@pytest.mark.parametrize("timeout", [2.0, 60.0])
def test_coordinator_never_waits_less_than_the_node_may_take(timeout):
    log = running(Release.STOP)
    seen = []

    def look():
        seen.append((stop_wait(log.state, N2), stops_on(log.state, N2)[DB].within))

    configure(log, stop=timeout)
    look()
    probe = verify(log)
    look()
    log.answer(probe, evidence=Release.STOP)
    look()

    assert seen == [(5.0, 5.0), (max(5.0, timeout), timeout), (timeout, timeout)]


def test_finalize_has_running_resources_inspected():
    log = admitted(N1, N2, N3)
    log.probe()
    log.do(N2, "start", DB)
    before = log.history(N2, DB).protection, list(verifications(log.state))

    log.accepted(Finalize(format=FORMAT_2, version="1"))
    log.answer(verify(log), evidence=Release.FENCE)

    assert before == (None, [])
    assert views(log) == ("fence", "fence")


def test_release_stop_is_refused_before_finalize():
    reply = configure(admitted(N1), release=Release.STOP)

    assert isinstance(reply, Refused)
    assert "finalize" in reply.hint


def test_raised_stop_timeout_applies_only_once_the_coordinator_waits_for_it():
    log = running(Release.STOP)

    configure(log, stop=60.0)
    before = stops_on(log.state, N2)[DB].stop_timeout, stop_wait(log.state, N2)
    verify(log)
    after = stops_on(log.state, N2)[DB].stop_timeout, stop_wait(log.state, N2)

    assert before == (5.0, 5.0)
    assert after == (60.0, 60.0)


def test_maintenance_suspends_until_the_node_confirms_its_end():
    log = running(Release.PROCESS)

    log.accepted(MAINTENANCE)
    during = views(log)
    log.accepted(ClearHold(kind=HoldKind.MAINTENANCE))
    ended = views(log)
    probe = verify(log)
    ordered = views(log)
    log.answer(probe, evidence=Release.PROCESS)

    assert during == ended == ("fence", "suspended")
    assert ordered == ("fence", "unknown")
    assert views(log) == ("process", "process")


def test_probe_that_times_out_does_not_end_the_suspension():
    log = running(Release.PROCESS)
    log.accepted(MAINTENANCE)
    log.accepted(ClearHold(kind=HoldKind.MAINTENANCE))

    log.answer(verify(log), ExitCode.GENERIC_ERROR, outcome=Outcome.TIMEOUT)

    assert views(log)[0] == "fence"


@pytest.mark.parametrize(
    ("evidence", "expected"), [(Release.KERNEL, "kernel"), (Release.STOP, "fence")]
)
def test_address_stays_suspended_unless_the_guard_holds_it_again(evidence, expected):
    log = finalized(declared="kernel")
    start = log.order(N2, "start", DB, agent="ocf:clusterd:VIP")
    log.answer(start, evidence=Release.KERNEL)
    log.accepted(MAINTENANCE)
    log.accepted(ClearHold(kind=HoldKind.MAINTENANCE))
    found = a_result(verify(log), ExitCode.SUCCESS, evidence=evidence)

    log.put(Record(results=(fail_unleased_address(log.state, found),)))

    assert views(log)[0] == expected
    assert (log.history(N2, DB).failure is None) == (evidence is Release.KERNEL)


def test_unmanaged_resource_is_suspended():
    log = running(Release.PROCESS)

    configure(log, is_managed=False)

    assert views(log) == ("fence", "suspended")


def test_maintenance_of_one_node_keeps_the_failover():
    log = running(Release.PROCESS)

    log.accepted(SetHold(hold=Hold(kind=HoldKind.MAINTENANCE, node=N2)))

    assert views(log) == ("process", "process")


def test_maintenance_does_not_suspend_on_a_lost_node():
    log = running(Release.PROCESS)
    log.accepted(Evict(node=N2, session=1, reason="silent"))

    log.accepted(MAINTENANCE)

    assert views(log) == ("process", "process")


def test_probe_that_ends_a_suspension_waits_for_the_lease():
    """Without a lease the guard would not take the resource back."""
    log = running(Release.PROCESS)
    log.accepted(MAINTENANCE)
    log.accepted(ClearHold(kind=HoldKind.MAINTENANCE))
    orders = OperationInbox(N2)
    orders.take_ready(log.state, lease_valid=False)

    probe = verify(log)
    orders.on_command(Intend(operations=(probe,)))

    assert orders.take_ready(log.state, lease_valid=False) == []
    assert orders.take_ready(log.state, lease_valid=True) == [Begin(operation=probe)]


def test_missing_agent_does_not_make_a_running_resource_stopped():
    log = running(Release.PROCESS)
    configure(log, release=Release.STOP)

    log.answer(verify(log), ExitCode.NOT_INSTALLED, outcome=Outcome.ERROR)

    assert DB in held_resources(log.state, N2)
    assert log.history(N2, DB).failure is not None


def test_cleanup_keeps_the_class_of_a_resource_that_did_not_stop():
    log = running(Release.FENCE)
    log.answer(log.order(N2, "stop", DB), ExitCode.GENERIC_ERROR)

    log.accepted(CleanUp())
    cleaned = log.history(N2, DB).needs_probe
    log.answer(log.order(N2, "monitor", DB, exclusive=True), ExitCode.GENERIC_ERROR)

    assert cleaned
    assert views(log)[0] == "fence"


def renamed(log):
    (db,) = log.state.configuration.resources
    resources = (replace(db, name="db2"),)
    log.accepted(Configure(text="", configuration=Configuration(resources=resources)))


def test_renamed_resource_keeps_waiting_for_the_lost_node():
    log = running(Release.FENCE)
    log.accepted(Evict(node=N2, session=1, reason="silent"))

    renamed(log)

    assert held_resources(log.state, N2)["db2"] is Release.FENCE


def test_removed_resource_keeps_its_stop_timeout():
    log = running(Release.STOP, stop=300.0)

    renamed(log)

    assert stops_on(log.state, N2)[DB].stop_timeout == 300.0


def test_late_probe_does_not_move_a_resource_into_a_cleared_class():
    log = running(Release.STOP)
    log.accepted(MAINTENANCE)
    log.accepted(ClearHold(kind=HoldKind.MAINTENANCE))
    probe = verify(log)
    log.accepted(Evict(node=probe.node, session=1, reason="silent"))
    log.accepted(Clear(node=probe.node, session=1, release=Release.STOP))

    log.answer(probe, evidence=Release.STOP)

    assert held_resources(log.state, probe.node)[DB] is Release.FENCE


def without_known_process(log, *, is_event=False, log_format=FORMAT_4):
    """Record a successful monitor that has found no known process."""
    log.accepted(Finalize(format=log_format, version="1"))
    monitor = log.order(N2, "monitor", DB, interval=10.0)
    if is_event:
        start = log.history(N2, DB).last_start.operation_id
        monitor = replace(monitor, operation_id=f"{start}@noticed", interval=0.0)
    log.answer(monitor, evidence=Release.STOP, evidence_detail="no process")


@pytest.mark.parametrize("is_event", [False, True])
@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ({}, "stop"),
        ({"declared": "process"}, "stop"),
        ({"declared": "fence"}, "fence"),
        ({"release": Release.PROCESS}, "process"),
    ],
)
def test_monitor_without_a_known_process_ends_class_process(
    settings, expected, is_event
):
    log = running(Release.PROCESS, **settings)

    without_known_process(log, is_event=is_event)

    history = log.history(N2, DB)
    assert views(log) == (expected, expected)
    assert history.protection.evidence is Release.STOP
    assert history.failure is None


def test_monitor_changes_no_class_in_format_3():
    log = running(Release.PROCESS)

    without_known_process(log, log_format=FORMAT_3)

    assert views(log) == ("process", "process")


def test_monitor_leaves_the_class_to_an_outstanding_probe():
    log = running(Release.PROCESS, release=Release.FENCE)
    configure(log)
    verify(log)

    without_known_process(log)

    assert views(log) == ("fence", "unknown")
