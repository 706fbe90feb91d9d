"""Fail counts, thresholds and expiry."""

from dataclasses import replace

from clusterd.model.configuration import Properties
from clusterd.model.resource import Meta, OnFail, OperationSpec
from clusterd.model.result import ExitCode
from clusterd.model.status import Operation
from clusterd.model.transition import ActionKind
from tests.unit.policy.cluster import (
    Cluster,
    clone,
    cluster,
    monitor,
    primitive,
    starts_and_stops,
    with_meta,
)


def start_fails_on_n1(operation: Operation) -> ExitCode | None:
    """Let every start on n1 fail."""
    fails = operation.node == "n1" and operation.operation == "start"
    return ExitCode.GENERIC_ERROR if fails else None


def a_pair(meta: Meta, properties: Properties | None = None) -> Cluster:
    """Return two nodes and one resource."""
    made = with_meta(primitive("vip", monitor()), meta)
    live = cluster(["n1", "n2"], [made], properties=properties)
    live.fault = start_fails_on_n1
    return live


def test_failed_start_moves_resource_to_another_node() -> None:
    """PLC-25."""
    live = a_pair(Meta())

    live.settle()

    assert live.places("vip") == ["n2"]
    assert live.executed.count("start vip n1") == 1


def test_non_fatal_start_is_retried_up_to_threshold() -> None:
    live = a_pair(Meta(migration_threshold=3), Properties(start_failure_is_fatal=False))

    live.settle()

    assert live.places("vip") == ["n2"]
    assert live.executed.count("start vip n1") == 3


def test_a_threshold_of_zero_never_bans() -> None:
    """PLC-24."""
    live = a_pair(Meta(migration_threshold=0, stickiness=1))
    for _ in range(3):
        live.carry_out(live.plan())

    assert live.executed.count("start vip n1") >= 2


def test_expired_failure_is_cleared_once_at_recheck_time() -> None:
    """HIS-45."""
    live = a_pair(Meta(failure_timeout=60.0, stickiness=1)).settle()
    assert live.plan().recheck_wall == 1061.0

    live.now_wall = 1061.0

    assert [a.kind for a in live.plan().actions] == [ActionKind.FORGET]
    assert live.settle().status.fail_counts == ()
    assert live.plan().recheck_wall is None


def test_failures_that_block_never_expire() -> None:
    """HIS-87."""
    blocking = OperationSpec(name="monitor", interval=10.0, on_fail=OnFail.BLOCK)
    made = with_meta(primitive("vip", blocking), Meta(failure_timeout=60.0))
    live = cluster(["n1"], [made]).settle()
    (history,) = live.status.history.values()
    live.fault = lambda _: ExitCode.GENERIC_ERROR
    live.finish(history.recurring["monitor-10000"])

    live.now_wall = 5000.0

    assert live.plan().actions == ()
    assert live.plan().recheck_wall is None


def test_changed_parameters_clear_failures() -> None:
    """HIS-45."""
    live = a_pair(Meta(stickiness=0))
    live.fault = lambda each: (
        ExitCode.NOT_CONFIGURED if each.operation == "start" else None
    )
    live.settle()
    assert live.places("vip") == []
    repaired = with_meta(primitive("vip", monitor(), ip="10.0.0.1"), Meta())

    live.configuration = replace(live.configuration, resources=(repaired,))
    live.fault = lambda _: None
    live.settle()

    assert len(live.places("vip")) == 1


def test_instance_threshold_bans_clone_from_node() -> None:
    """PLC-24."""
    made = with_meta(primitive("each", monitor()), Meta(migration_threshold=1))
    live = cluster(["n1", "n2"], [clone("all", made)]).settle()
    watch = next(
        operation
        for history in live.status.history.values()
        for operation in history.recurring.values()
        if operation.node == "n1"
    )
    live.fault = lambda _: ExitCode.NOT_RUNNING
    live.finish(watch)
    live.fault = lambda _: None

    assert starts_and_stops(live.plan()) == ["stop each:0 n1"]
    assert live.settle().places("each") == ["n2"]
