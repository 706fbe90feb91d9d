"""What nodes remember, entry by entry."""

from dataclasses import replace

import pytest

from clusterd.model.cib import HistoryOp
from clusterd.model.names import InstanceName, NodeName
from clusterd.model.resource import OperationSpec, Primitive, Role
from clusterd.model.result import ExitCode, OperationResult, Outcome
from clusterd.model.status import NodeHistory, Operation
from clusterd.policy.digest import digest_of
from clusterd.policy.live.cib_history import history_resource, recorded_agent
from clusterd.policy.live.digests import CHANGED, current_digest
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
    """Return an order to n1."""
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
    """Return what a history becomes."""
    return history_resource(history, primitive).operations


def told(history: NodeHistory) -> list[tuple[str, str, str]]:
    """Return task, status and exit code of each entry, oldest first."""
    return [
        (
            each.attributes["operation"],
            each.attributes["op-status"],
            each.attributes["rc-code"],
        )
        for each in entries(history)
    ]


def test_entries_are_numbered_from_the_oldest() -> None:
    """HIS-32: the call-id decides, and no two entries share an id."""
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


def test_a_failure_is_filed_once_more() -> None:
    """HIS-45: the copy outlives the operation it came from."""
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
def test_how_an_execution_ended(
    outcome: Outcome, code: int, status: str, written: str
) -> None:
    """HIS-40, HIS-51."""
    history = replace(BLANK, last=a_result("start", code, outcome=outcome))

    assert told(history) == [("start", status, written)]


def test_a_lost_result_leaves_nothing_known() -> None:
    """Somebody has to look again, whatever was known before."""
    lost = a_result("start", outcome=Outcome.LOST)
    history = replace(BLANK, last=lost, last_start=STARTED, failure=lost)

    assert entries(history) == ()


def test_a_lost_monitor_begins_anew() -> None:
    """It is no longer in force as far as anybody knows."""
    lost = a_result("monitor", interval=10.0, outcome=Outcome.LOST)
    history = replace(BLANK, last=STARTED, monitors={"monitor-10000": lost})

    assert told(history) == [("start", "0", "0")]


def test_a_cancelled_operation_says_nothing() -> None:
    """HIS-40."""
    history = replace(BLANK, last=a_result("stop", outcome=Outcome.CANCELLED))

    assert entries(history) == ()


def test_a_monitor_in_force_counts_as_answered() -> None:
    """Else it would be ordered again until its first answer (HIS-81)."""
    waits = a_result("monitor", interval=10.0, outcome=Outcome.PENDING)
    history = replace(BLANK, last=STARTED, monitors={"monitor-10000": waits})

    assert told(history)[1] == ("monitor", "0", "0")


def test_a_watch_for_absence_in_force_has_seen_none() -> None:
    """ACT-56: exit code 7 is what it expects."""
    spec = OperationSpec(name="monitor", interval=10.0, role=Role.STOPPED)
    waits = a_result("monitor", interval=10.0, outcome=Outcome.PENDING)
    history = replace(BLANK, last=STOPPED, monitors={"monitor-10000": waits})

    watch = entries(history, primitive("vip", spec))[1]

    assert watch.get("rc-code") == "7"
    assert watch.get("transition-key") == "0:0:7:clusterd"


def test_what_is_under_way_is_pending_and_newest() -> None:
    """HIS-54."""
    history = replace(BLANK, last=STOPPED, pending=(an_order("start"),))

    assert told(history) == [("monitor", "0", "7"), ("start", "-1", "193")]


def test_a_probe_under_way_tells_nothing() -> None:
    """The state is as unknown as before."""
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
def test_what_is_about_to_stop_may_run(history: NodeHistory, assumed: bool) -> None:  # noqa: FBT001  # A case.
    """D10: whatever is about to change may be active."""
    stopping = replace(history, pending=(an_order("stop"),))

    ids = [each.get("id") for each in entries(stopping)]

    assert ("vip_assumed_start_0" in ids) is assumed
    assert ids[-1] == "vip_pending_0"


@pytest.mark.parametrize(
    ("digest", "matches"),
    [
        pytest.param(digest_of(VIP), True, id="as configured"),
        pytest.param("", True, id="unknown counts as unchanged"),
        pytest.param("another", False, id="another"),
    ],
)
def test_digests_match_as_ours_do(digest: str, matches: bool) -> None:  # noqa: FBT001  # A case.
    """HIS-104: ours decides, told in the scheduler's."""
    history = replace(BLANK, last=replace(STARTED, digest=digest))

    (entry,) = entries(history)

    assert entry.get("op-digest") == (current_digest(VIP, None) if matches else CHANGED)


def test_what_is_no_longer_configured_has_the_agent_it_began_with() -> None:
    """HIS-14: it has to be stopped by somebody."""
    history = replace(BLANK, last=STARTED, started=an_order("start", "ocf:test:Old"))

    found = history_resource(history, None)

    assert (found.get("class"), found.get("provider")) == ("ocf", "test")
    assert found.get("type") == "Old"


def test_without_memory_there_is_no_agent() -> None:
    """It is a mistake to ask: nobody could stop it."""
    with pytest.raises(ValueError, match="nobody knows the agent of vip"):
        recorded_agent(BLANK)
