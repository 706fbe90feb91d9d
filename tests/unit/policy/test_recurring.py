"""Starting, cancelling and rescheduling monitors in a live plan."""

from dataclasses import replace

import pytest

from clusterd.model.resource import OperationSpec, Resource, Role
from clusterd.model.transition import ActionKind
from tests.unit.policy.cluster import Cluster, cluster, lines, monitor, primitive


def reconfigured(live: Cluster, *resources: Resource) -> Cluster:
    """Return the cluster with other resources configured."""
    return replace(live, configuration=replace(live.configuration, resources=resources))


def test_a_monitor_begins_after_the_start() -> None:
    """ACT-55."""
    live = cluster(["n1"], [primitive("vip", monitor())])

    assert lines(live.plan()) == [
        "probe vip n1",
        "start vip n1 after 1",
        "monitor vip n1 after 2",
    ]


def test_changed_interval_cancels_old_monitor_and_starts_new() -> None:
    live = cluster(["n1"], [primitive("vip", monitor(10))]).settle()

    changed = reconfigured(live, primitive("vip", monitor(5)))

    actions = changed.plan().actions
    assert {(a.kind, a.operation.interval) for a in actions if a.operation} == {
        (ActionKind.CANCEL, 10.0),
        (ActionKind.MONITOR, 5.0),
    }


def test_changed_timeout_reschedules_monitor() -> None:
    """HIS-103."""
    live = cluster(["n1"], [primitive("vip", monitor(timeout=10))]).settle()

    changed = reconfigured(live, primitive("vip", monitor(timeout=11)))

    assert lines(changed.plan()) == ["monitor vip n1"]
    assert lines(changed.settle().plan()) == []


def test_removed_monitor_is_cancelled() -> None:
    """HIS-102."""
    live = cluster(["n1"], [primitive("vip", monitor())]).settle()

    changed = reconfigured(live, primitive("vip"))

    assert lines(changed.plan()) == ["cancel vip n1"]
    assert lines(changed.settle().plan()) == []


def test_duplicate_monitors_are_both_ignored() -> None:
    """ACT-51."""
    live = cluster(["n1"], [primitive("vip", monitor(10), monitor(10, timeout=5))])

    assert lines(live.plan()) == ["probe vip n1", "start vip n1 after 1"]


@pytest.mark.parametrize("name", ["start", "stop"])
def test_start_and_stop_do_not_recur(name: str) -> None:
    """ACT-51."""
    live = cluster(["n1"], [primitive("vip", OperationSpec(name=name, interval=10.0))])

    assert lines(live.plan()) == ["probe vip n1", "start vip n1 after 1"]


def test_stop_needs_no_cancel() -> None:
    """The executor ends monitors before a stop."""
    live = cluster(["n1"], [primitive("vip", monitor())]).settle()
    stopped = replace(
        primitive("vip"), meta=replace(primitive("vip").meta, target_role=Role.STOPPED)
    )

    assert lines(reconfigured(live, stopped).plan()) == ["stop vip n1"]


def test_stopped_role_monitor_runs_on_other_nodes() -> None:
    """ACT-56."""
    absent = OperationSpec(name="monitor", interval=60.0, role=Role.STOPPED)
    live = cluster(["n1", "n2"], [primitive("vip", absent)])

    (watch,) = [a for a in live.plan().actions if a.kind is ActionKind.MONITOR]

    assert watch.node == "n2"
    assert watch.operation is not None
    assert watch.operation.expected == 7
