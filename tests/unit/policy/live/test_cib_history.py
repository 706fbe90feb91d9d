"""Converting operation histories to CIB entries."""

from dataclasses import replace

import pytest

from clusterd.model.cib import HistoryOp, RecordedDigest
from clusterd.model.names import InstanceName, NodeName
from clusterd.model.resource import OperationSpec, Primitive, Role
from clusterd.model.result import ExitCode, OperationResult, Outcome
from clusterd.model.status import NodeHistory, Operation
from clusterd.policy.live.cib_history import history_resource, recorded_agent
from tests.unit.policy.cluster import monitor, primitive

VIP = primitive("vip", monitor(), ip="10.0.0.1")
N1, NAME = NodeName("n1"), InstanceName("vip")


def a_result(
    operation: str,
    code: int = 0,
    *,
    expected: int = 0,
    interval: float = 0.0,
    outcome: Outcome = Outcome.DONE,
    digest: str = "",
) -> OperationResult:
    """Return a result of the vip on n1."""
    return OperationResult(
        operation_id=f"{operation}-{interval}",
        node=N1,
        instance=NAME,
        operation=operation,
        interval=interval,
        outcome=outcome,
        code=ExitCode(code),
        expected=ExitCode(expected),
        finished_wall=900.9,
        digest=digest,
    )


def an_order(operation: str, agent: str = "ocf:test:Dummy") -> Operation:
    """Return an operation for n1."""
    return Operation(
        operation_id="7",
        node=N1,
        session=1,
        instance=NAME,
        operation=operation,
        agent=agent,
    )


STOPPED = a_result("monitor", 7, expected=7)
STARTED = a_result("start")
BLANK = NodeHistory(node=N1, instance=NAME)


def entries(
    history: NodeHistory, primitive: Primitive | None = VIP
) -> tuple[HistoryOp, ...]:
    """Return the CIB entries of a history."""
    return history_resource(history, primitive).operations


def entry_results(history: NodeHistory) -> list[tuple[str, str, str]]:
    """Return task, status and exit code of each entry, oldest first."""
    return [
        (
            each.attributes["operation"],
            each.attributes["op-status"],
            each.attributes["rc-code"],
        )
        for each in entries(history)
    ]


def test_entries_have_unique_ids_and_ascending_call_ids() -> None:
    """Rule HIS-32."""
    failed = a_result("start", 1)
    broken = a_result("monitor", 7, interval=10.0)
    history = replace(
        BLANK,
        last=STARTED,
        last_start=STARTED,
        last_failure=failed,
        monitors={"monitor-10000": broken},
        failure=broken,
    )

    found = entries(history)

    assert [each.get("id") for each in found] == [
        "vip_last_failure_0",
        "vip_last_0",
        "vip_monitor_10000",
    ]
    assert [each.get("call-id") for each in found] == ["1", "2", "3"]
    assert found[2].get("transition-key") == "0:0:0:clusterd"
    assert found[2].get("last-rc-change") == "900"


def test_failure_gets_a_second_entry() -> None:
    """Rule HIS-45."""
    broken = a_result("monitor", 7, interval=10.0)
    history = replace(
        BLANK,
        last=STARTED,
        monitors={"monitor-10000": broken},
        failure=broken,
        last_failure=broken,
    )

    assert [each.get("id") for each in entries(history)] == [
        "vip_last_0",
        "vip_monitor_10000",
        "vip_last_failure_0",
    ]


@pytest.mark.parametrize(
    ("outcome", "code", "status", "written"),
    [
        pytest.param(Outcome.DONE, 5, "0", "5", id="what an agent says counts"),
        pytest.param(Outcome.TIMEOUT, 0, "2", "1", id="no answer is no success"),
        pytest.param(Outcome.ERROR, 0, "4", "1", id="killed is no success"),
        pytest.param(Outcome.ERROR, 5, "4", "5", id="the agent is missing"),
        pytest.param(Outcome.ERROR, 7, "4", "1", id="nobody looked"),
    ],
)
def test_outcome_maps_to_op_status(
    outcome: Outcome, code: int, status: str, written: str
) -> None:
    """Rules HIS-40, HIS-51."""
    history = replace(BLANK, last=a_result("start", code, outcome=outcome))

    assert entry_results(history) == [("start", status, written)]


def test_lost_result_clears_the_history() -> None:
    lost = a_result("start", outcome=Outcome.LOST)
    history = replace(BLANK, last=lost, last_start=STARTED, failure=lost)

    assert entries(history) == ()


def test_lost_monitor_has_no_entry() -> None:
    lost = a_result("monitor", interval=10.0, outcome=Outcome.LOST)
    history = replace(BLANK, last=STARTED, monitors={"monitor-10000": lost})

    assert entry_results(history) == [("start", "0", "0")]


def test_cancelled_operation_has_no_entry() -> None:
    """Rule HIS-40."""
    history = replace(BLANK, last=a_result("stop", outcome=Outcome.CANCELLED))

    assert entries(history) == ()


def test_active_monitor_without_a_result_counts_as_successful() -> None:
    """Rule HIS-81."""
    waits = a_result("monitor", interval=10.0, outcome=Outcome.PENDING)
    history = replace(BLANK, last=STARTED, monitors={"monitor-10000": waits})

    assert entry_results(history)[1] == ("monitor", "0", "0")


def test_stopped_role_monitor_without_a_result_counts_as_not_running() -> None:
    """Rule ACT-56."""
    spec = OperationSpec(name="monitor", interval=10.0, role=Role.STOPPED)
    waits = a_result("monitor", interval=10.0, outcome=Outcome.PENDING)
    history = replace(BLANK, last=STOPPED, monitors={"monitor-10000": waits})

    watch = entries(history, primitive("vip", spec))[1]

    assert watch.get("rc-code") == "7"
    assert watch.get("transition-key") == "0:0:7:clusterd"


def test_pending_operation_is_the_newest_entry() -> None:
    """Rule HIS-54."""
    history = replace(BLANK, last=STOPPED, pending=(an_order("start"),))

    assert entry_results(history) == [("monitor", "0", "7"), ("start", "-1", "193")]


def test_pending_probe_has_no_entry() -> None:
    history = replace(BLANK, pending=(an_order("monitor"),))

    assert entries(history) == ()


@pytest.mark.parametrize(
    ("history", "assumed"),
    [
        pytest.param(BLANK, True, id="nothing known"),
        pytest.param(replace(BLANK, last=STOPPED), True, id="said to be stopped"),
        pytest.param(replace(BLANK, last=STARTED), False, id="known to run"),
    ],
)
def test_pending_stop_implies_a_start_entry(
    history: NodeHistory, *, assumed: bool
) -> None:
    stopping = replace(history, pending=(an_order("stop"),))

    ids = [each.get("id") for each in entries(stopping)]

    assert ("vip_assumed_start_0" in ids) is assumed
    assert ids[-1] == "vip_pending_0"


def test_entry_carries_the_recorded_digest_and_the_configured_agent() -> None:
    """Rule HIS-104."""
    history = replace(BLANK, last=replace(STARTED, digest="abc"))

    (entry,) = entries(history)

    assert entry.recorded == RecordedDigest(value="abc", agent=VIP.agent)


def test_removed_resource_keeps_the_agent_it_started_with() -> None:
    """Rule HIS-14."""
    history = replace(BLANK, last=STARTED, started=an_order("start", "ocf:test:Old"))

    found = history_resource(history, None)

    assert (found.get("class"), found.get("provider")) == ("ocf", "test")
    assert found.get("type") == "Old"


def test_removed_resource_without_a_recorded_operation_raises() -> None:
    with pytest.raises(ValueError, match="agent of removed resource vip"):
        recorded_agent(BLANK)
