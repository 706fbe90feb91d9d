"""The operations in a live plan, with everything that an OCF agent needs."""

from dataclasses import replace

from clusterd.model.agent import AgentName
from clusterd.model.names import ResourceName
from clusterd.model.resource import Clone, Meta, OnDoubt, OnFail, OperationSpec, Release
from clusterd.model.status import Operation
from clusterd.model.transition import ActionKind
from tests.unit.policy.cluster import Cluster, clone, cluster, monitor, primitive


def operations(live: Cluster, kind: ActionKind) -> list[Operation]:
    """Return the planned operations of that kind."""
    return [a.operation for a in live.plan().actions if a.kind is kind and a.operation]


def test_start_is_complete_except_for_coordinator_fields() -> None:
    made = primitive("vip", OperationSpec(name="start", timeout=7.0), ip="10.0.0.1")
    live = cluster(["n1"], [made])

    (start,) = operations(live, ActionKind.START)

    assert (start.operation_id, start.session, start.transition) == ("", 0, "")
    assert (start.operation, start.interval, start.timeout) == ("start", 0.0, 7.0)
    assert (start.agent, dict(start.params)) == ("ocf:test:Dummy", {"ip": "10.0.0.1"})
    assert dict(start.meta) == {
        "timeout": "7000",
        "on_node": "n1",
        "on_node_uuid": "1",
        "name": "start",
    }
    assert (start.exclusive, start.release, start.watch) == (True, "process", True)


def test_monitor_has_interval_in_ms_and_own_parameters() -> None:
    deep = OperationSpec(
        name="monitor",
        interval=10.0,
        on_fail=OnFail.BLOCK,
        params={"OCF_CHECK_LEVEL": "10"},
    )
    live = cluster(["n1"], [primitive("vip", deep, ip="1")])

    (watch,) = operations(live, ActionKind.MONITOR)

    assert watch.interval == 10.0
    assert watch.meta["interval"] == "10000"
    assert watch.meta["on_fail"] == "block"
    assert dict(watch.params) == {"ip": "1", "OCF_CHECK_LEVEL": "10"}


def test_probe_expects_not_running_and_has_no_interval() -> None:
    live = cluster(["n1"], [primitive("vip", monitor(timeout=3.0))])

    (probe,) = operations(live, ActionKind.PROBE)

    assert (probe.operation, probe.expected) == ("monitor", 7)
    assert "name" not in probe.meta
    assert "interval" not in probe.meta
    assert probe.timeout == 3.0, (
        "a probe takes the time of the busiest monitor (INP-90)"
    )


def test_default_timeout_is_twenty_seconds() -> None:
    """INP-14."""
    live = cluster(["n1"], [primitive("vip")])

    assert {each.timeout for each in operations(live, ActionKind.PROBE)} == {20.0}


def test_clone_instance_gets_clone_meta_and_no_lease() -> None:
    """`ocf_is_clone` decides by clone_max."""
    live = cluster(["n1", "n2"], [clone("all", primitive("each"))])

    starts = operations(live, ActionKind.START)

    assert [start.instance for start in starts] == ["each:0", "each:1"]
    assert starts[1].meta["clone"] == "1"
    assert starts[1].meta["clone_max"] == "2"
    assert starts[1].meta["clone_node_max"] == "1"
    assert starts[1].meta["globally_unique"] == "false"
    assert starts[1].meta["notify"] == "false"
    assert starts[1].exclusive is False


def test_anonymous_clone_has_one_instance_per_node() -> None:
    """INP-52."""
    greedy = Clone(
        name=ResourceName("all"), child=primitive("each"), maximum=4, maximum_per_node=2
    )
    live = cluster(["n1", "n2"], [greedy])

    assert len(operations(live, ActionKind.START)) == 2


def test_release_and_on_doubt_settings_decide_the_lease() -> None:
    kernel = replace(
        primitive("vip"),
        agent=AgentName("ocf", "clusterd", "VIP"),
        meta=Meta(release=Release.KERNEL, events=False),
    )
    kept = replace(primitive("cache"), meta=Meta(on_doubt=OnDoubt.KEEP))
    live = cluster(["n1"], [kernel, kept])

    vip, cache = operations(live, ActionKind.START)

    assert (vip.exclusive, vip.release, vip.watch) == (True, "kernel", False)
    assert (cache.exclusive, cache.release) == (False, "")
