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


def tell(told: Cluster, task: str, name: str, node: str) -> None:
    """Add a pending operation to a node."""
    told.begin(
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
    told = cluster(
        ["n1"], [primitive("db", monitor()), primitive("app")], [order("db", "app")]
    )
    for action in told.plan().actions[:2]:
        told.do(action)
    return told


def test_successors_wait_for_a_pending_start() -> None:
    told = a_fresh_pair()
    tell(told, "start", "db", "n1")

    transition = plan(told.state())

    assert lines(transition) == []
    (app,) = transition.summary
    assert app.reasons[0].text == "waiting for the pending start of db on n1"


def test_optional_order_waits_for_a_pending_start() -> None:
    told = a_fresh_pair()
    told.configuration = replace(
        told.configuration, constraints=(order("db", "app", OrderKind.OPTIONAL),)
    )
    tell(told, "start", "db", "n1")

    assert lines(plan(told.state())) == []


def test_successor_of_a_group_waits_for_a_pending_member() -> None:
    told = cluster(
        ["n1"],
        [group("web", primitive("ip"), primitive("db")), primitive("app")],
        [order("web", "app")],
    )
    for action in told.plan().actions[:4]:
        told.do(action)
    tell(told, "start", "db", "n1")

    assert "start app" not in " ".join(lines(plan(told.state())))


def test_dependent_does_not_start_during_a_pending_stop() -> None:
    told = a_fresh_pair()
    for action in told.plan().actions:
        if action.instance == "db":
            told.do(action)
    tell(told, "stop", "db", "n1")

    assert lines(plan(told.state())) == []


def test_monitor_is_not_started_during_a_pending_stop() -> None:
    told = cluster(["n1"], [primitive("db", monitor())]).settle()
    tell(told, "stop", "db", "n1")

    assert lines(plan(told.state())) == []


def test_second_change_waits_for_the_pending_one() -> None:
    told = cluster(["n1", "n2"], [primitive("db")])
    for action in told.plan().actions[:2]:
        told.do(action)
    tell(told, "start", "db", "n1")
    told.status = hold(told.status, Hold(kind=HoldKind.STANDBY, node=NodeName("n1")))

    assert lines(plan(told.state())) == []


def test_start_waits_for_a_pending_probe() -> None:
    """Rule ACT-43."""
    told = cluster(["n1", "n2"], [primitive("db")])
    first, second = told.plan().actions[:2]
    told.do(first)
    assert second.operation is not None
    told.begin(second.operation)

    transition = plan(told.state())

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
    told = proxies().settle()
    tell(told, "stop", "proxy:2", "n3")
    (where,) = told.places("vip")
    told.status = hold(told.status, Hold(kind=HoldKind.STANDBY, node=NodeName(where)))

    started = [each for each in lines(plan(told.state())) if each.startswith("start")]

    assert len(started) == 1


def test_address_waits_for_the_pending_proxy_on_its_node() -> None:
    told = proxies()
    for action in told.plan().actions:
        if action.kind is ActionKind.PROBE:
            told.do(action)
    for node in ("n1", "n2", "n3"):
        tell(told, "start", "proxy:0", node)

    assert lines(plan(told.state())) == []


def test_pending_operations_of_a_lost_node_are_not_awaited() -> None:
    told = cluster(["n1", "n2"], [primitive("db")])
    for action in told.plan().actions[:2]:
        told.do(action)
    tell(told, "start", "db", "n1")
    told.members["n1"] = MemberState.LOST

    assert lines(plan(told.state())) == ["fence n1", "start db n2 after 1"]


def test_starting_resource_in_maintenance_is_left_alone() -> None:
    """Rule INP-45."""
    told = a_fresh_pair()
    tell(told, "start", "db", "n1")
    told.status = hold(
        told.status, Hold(kind=HoldKind.MAINTENANCE, resource=ResourceName("db"))
    )

    assert "db" not in " ".join(lines(plan(told.state())))
