"""Pending operations are not dispatched again, and their dependents wait."""

from dataclasses import replace

from clusterd.model.constraint import OrderKind
from clusterd.model.membership import MemberState
from clusterd.model.names import InstanceName, NodeName, ResourceName
from clusterd.model.status import Hold, HoldKind, Operation
from clusterd.model.transition import ActionKind
from clusterd.policy.plan import plan
from tests.unit.policy.cluster import (
    Cluster,
    clone,
    cluster,
    group,
    hold,
    lines,
    monitor,
    order,
    primitive,
    together,
)


def add_pending(live: Cluster, task: str, name: str, node: str) -> None:
    """Add a pending operation to a node."""
    live.begin(
        Operation(
            operation_id=f"{task}-{name}-{node}",
            node=NodeName(node),
            session=1,
            instance=InstanceName(name),
            operation=task,
            agent="ocf:test:Dummy",
        )
    )


def a_fresh_pair() -> Cluster:
    """Return an app ordered after a database, both probed and stopped."""
    live = cluster(
        ["n1"], [primitive("db", monitor()), primitive("app")], [order("db", "app")]
    )
    for action in live.plan().actions[:2]:
        live.do(action)
    return live


def test_successors_wait_for_a_pending_start() -> None:
    live = a_fresh_pair()
    add_pending(live, "start", "db", "n1")

    transition = plan(live.state())

    assert lines(transition) == []
    (app,) = transition.summary
    assert app.reasons[0].text == "waiting for the pending start of db on n1"


def test_optional_order_waits_for_a_pending_start() -> None:
    live = a_fresh_pair()
    live.configuration = replace(
        live.configuration, constraints=(order("db", "app", OrderKind.OPTIONAL),)
    )
    add_pending(live, "start", "db", "n1")

    assert lines(plan(live.state())) == []


def test_successor_of_a_group_waits_for_a_pending_member() -> None:
    live = cluster(
        ["n1"],
        [group("web", primitive("ip"), primitive("db")), primitive("app")],
        [order("web", "app")],
    )
    for action in live.plan().actions[:4]:
        live.do(action)
    add_pending(live, "start", "db", "n1")

    assert "start app" not in " ".join(lines(plan(live.state())))


def test_dependent_does_not_start_during_a_pending_stop() -> None:
    live = a_fresh_pair()
    for action in live.plan().actions:
        if action.instance == "db":
            live.do(action)
    add_pending(live, "stop", "db", "n1")

    assert lines(plan(live.state())) == []


def test_monitor_is_not_started_during_a_pending_stop() -> None:
    live = cluster(["n1"], [primitive("db", monitor())]).settle()
    add_pending(live, "stop", "db", "n1")

    assert lines(plan(live.state())) == []


def test_second_change_waits_for_the_pending_one() -> None:
    live = cluster(["n1", "n2"], [primitive("db")])
    for action in live.plan().actions[:2]:
        live.do(action)
    add_pending(live, "start", "db", "n1")
    live.status = hold(live.status, Hold(kind=HoldKind.STANDBY, node=NodeName("n1")))

    assert lines(plan(live.state())) == []


def test_start_waits_for_a_pending_probe() -> None:
    """Rule ACT-43."""
    live = cluster(["n1", "n2"], [primitive("db")])
    first, second = live.plan().actions[:2]
    live.do(first)
    assert second.operation is not None
    live.begin(second.operation)

    transition = plan(live.state())

    assert lines(transition) == []
    assert transition.summary[0].reasons[0].text == (
        "waiting for the pending probe of db on n2"
    )


def proxies() -> Cluster:
    """Return an address with a proxy on every node."""
    return cluster(
        ["n1", "n2", "n3"],
        [clone("proxies", primitive("proxy"), interleave=True), primitive("vip")],
        [order("proxies", "vip"), together("vip", "proxies")],
    )


def test_pending_clone_instance_on_another_node_does_not_block() -> None:
    live = proxies().settle()
    add_pending(live, "stop", "proxy:2", "n3")
    (where,) = live.places("vip")
    live.status = hold(live.status, Hold(kind=HoldKind.STANDBY, node=NodeName(where)))

    started = [each for each in lines(plan(live.state())) if each.startswith("start")]

    assert len(started) == 1


def test_address_waits_for_the_pending_proxy_on_its_node() -> None:
    live = proxies()
    for action in live.plan().actions:
        if action.kind is ActionKind.PROBE:
            live.do(action)
    for node in ("n1", "n2", "n3"):
        add_pending(live, "start", "proxy:0", node)

    assert lines(plan(live.state())) == []


def test_pending_operations_of_a_lost_node_are_not_awaited() -> None:
    live = cluster(["n1", "n2"], [primitive("db")])
    for action in live.plan().actions[:2]:
        live.do(action)
    add_pending(live, "start", "db", "n1")
    live.members["n1"] = MemberState.LOST

    assert lines(plan(live.state())) == ["fence n1", "start db n2 after 1"]


def test_starting_resource_in_maintenance_is_left_alone() -> None:
    """Rule INP-45."""
    live = a_fresh_pair()
    add_pending(live, "start", "db", "n1")
    live.status = hold(
        live.status, Hold(kind=HoldKind.MAINTENANCE, resource=ResourceName("db"))
    )

    assert "db" not in " ".join(lines(plan(live.state())))
