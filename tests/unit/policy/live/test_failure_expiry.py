"""Fail counts to clear, and when to look again."""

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
    """Return a cluster that counts a failure at 1000, and remembers nothing of it."""
    made = with_meta(primitive("vip"), Meta(failure_timeout=timeout))
    told = cluster(["n1"], [made]).settle()
    count = FailCount(
        node=NodeName("n1"), instance=InstanceName(name), count=1, last_wall=1000.0
    )
    told.status = replace(told.status, fail_counts=(count,))
    return told


def test_a_count_expires_the_second_after_its_time() -> None:
    """HIS-89: until then the plan says when to look again."""
    told = failed()

    assert plan(told.state()).recheck_wall == 1061.0
    told.now_wall = 1061.0
    assert lines(plan(told.state())) == ["forget vip n1"]


def test_a_count_without_history_is_forgotten_as_well() -> None:
    """The scheduler looks for failures in histories only (HIS-45)."""
    told = failed()
    told.now_wall = 1061.0
    told.members["n1"] = MemberState.OFFLINE

    assert lines(plan(told.state())) == ["forget vip n1"]


def test_without_timeout_it_stays() -> None:
    """Failures are forgotten by people then."""
    told = failed(timeout=None)
    told.now_wall = 1e9

    assert lines(plan(told.state())) == []
    assert plan(told.state()).recheck_wall is None


def test_what_is_no_longer_configured_has_no_failures() -> None:
    """ACT-10: also if nothing else is known of it."""
    (forget,) = plan(failed("old").state()).actions

    assert forget.instance == "old"
    assert forget.reasons[0].text == "it is no longer configured"


def test_a_hold_that_ends_is_a_time_to_look() -> None:
    """D11: what is over is no reason to look again."""
    told = cluster(["n1"], [primitive("vip")]).settle()
    told.status = hold(
        told.status,
        Hold(kind=HoldKind.STANDBY, node=NodeName("n2"), until_wall=1500.0),
        Hold(kind=HoldKind.STANDBY, node=NodeName("n3"), until_wall=900.0),
    )

    assert plan(told.state()).recheck_wall == 1500.0
