"""Fail count expiry and the recheck time."""

from dataclasses import replace

from clusterd.model.membership import MemberState
from clusterd.model.names import InstanceName, NodeName
from clusterd.model.resource import Meta
from clusterd.model.result import FailCount
from clusterd.model.status import Hold, HoldKind
from clusterd.policy.plan import plan
from tests.unit.policy.cluster import (
    Cluster,
    cluster,
    hold,
    lines,
    primitive,
    with_meta,
)


def failed(name: str = "vip", *, timeout: float | None = 60.0) -> Cluster:
    """Return a cluster with a fail count from time 1000 and no history of it."""
    made = with_meta(primitive("vip"), Meta(failure_timeout=timeout))
    live = cluster(["n1"], [made]).settle()
    count = FailCount(
        node=NodeName("n1"), instance=InstanceName(name), count=1, last_wall=1000.0
    )
    live.status = replace(live.status, fail_counts=(count,))
    return live


def test_fail_count_expires_one_second_after_its_timeout() -> None:
    """Rule HIS-89."""
    live = failed()

    assert plan(live.state()).recheck_wall == 1061.0
    live.now_wall = 1061.0
    assert lines(plan(live.state())) == ["forget vip n1"]


def test_fail_count_without_history_expires() -> None:
    """Rule HIS-45."""
    live = failed()
    live.now_wall = 1061.0
    live.members["n1"] = MemberState.OFFLINE

    assert lines(plan(live.state())) == ["forget vip n1"]


def test_fail_count_without_timeout_stays() -> None:
    live = failed(timeout=None)
    live.now_wall = 1e9

    assert lines(plan(live.state())) == []
    assert plan(live.state()).recheck_wall is None


def test_fail_count_of_a_removed_resource_is_cleared() -> None:
    """Rule ACT-10."""
    (forget,) = plan(failed("old").state()).actions

    assert forget.instance == "old"
    assert forget.reasons[0].text == "it is no longer configured"


def test_hold_expiry_sets_the_recheck_time() -> None:
    live = cluster(["n1"], [primitive("vip")]).settle()
    live.status = hold(
        live.status,
        Hold(kind=HoldKind.STANDBY, node=NodeName("n2"), until_wall=1500.0),
        Hold(kind=HoldKind.STANDBY, node=NodeName("n3"), until_wall=900.0),
    )

    assert plan(live.state()).recheck_wall == 1500.0
