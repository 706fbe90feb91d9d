"""What is under way is a fact: nobody orders it again, what needs it waits (D10)."""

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
    """Let a node be told something it has not answered yet."""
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
    """Return an app that wants to follow a database; both known to be stopped."""
    told = cluster(
        ["n1"], [primitive("db", monitor()), primitive("app")], [order("db", "app")]
    )
    for action in told.plan().actions[:2]:
        told.do(action)
    return told


def test_what_follows_a_start_under_way_waits() -> None:
    """Its monitor, and what depends on it."""
    told = a_fresh_pair()
    tell(told, "start", "db", "n1")

    transition = plan(told.state())

    assert lines(transition) == []
    (app,) = transition.summary
    assert app.reasons[0].text == "waits: start of db on n1 is under way"


def test_a_preference_also_waits_for_a_start_under_way() -> None:
    """An optional order orders what happens anyway, and this happens."""
    told = a_fresh_pair()
    told.configuration = replace(
        told.configuration, constraints=(order("db", "app", OrderKind.OPTIONAL),)
    )
    tell(told, "start", "db", "n1")

    assert lines(plan(told.state())) == []


def test_what_follows_a_group_waits_for_its_member_under_way() -> None:
    """The group as a whole is not there before its last member."""
    told = cluster(
        ["n1"],
        [group("web", primitive("ip"), primitive("db")), primitive("app")],
        [order("web", "app")],
    )
    for action in told.plan().actions[:4]:
        told.do(action)
    tell(told, "start", "db", "n1")

    assert "start app" not in " ".join(lines(plan(told.state())))


def test_nothing_starts_on_what_is_being_stopped() -> None:
    """The scheduler sees it run, and would start what depends on it at once."""
    told = a_fresh_pair()
    for action in told.plan().actions:
        if action.instance == "db":
            told.do(action)
    tell(told, "stop", "db", "n1")

    assert lines(plan(told.state())) == []


def test_a_monitor_does_not_begin_while_its_resource_stops() -> None:
    """A node carries out one operation of a resource at a time."""
    told = cluster(["n1"], [primitive("db", monitor())]).settle()
    tell(told, "stop", "db", "n1")

    assert lines(plan(told.state())) == []


def test_a_second_change_waits_for_the_first() -> None:
    """The stop of what is starting has to wait, and so has the start elsewhere."""
    told = cluster(["n1", "n2"], [primitive("db")])
    for action in told.plan().actions[:2]:
        told.do(action)
    tell(told, "start", "db", "n1")
    told.status = hold(told.status, Hold(kind=HoldKind.STANDBY, node=NodeName("n1")))

    assert lines(plan(told.state())) == []


def test_no_start_before_a_probe_under_way_answers() -> None:
    """ACT-43: it might run there."""
    told = cluster(["n1", "n2"], [primitive("db")])
    first, second = told.plan().actions[:2]
    told.do(first)
    assert second.operation is not None
    told.begin(second.operation)

    transition = plan(told.state())

    assert lines(transition) == []
    assert transition.summary[0].reasons[0].text == (
        "waits: probe of db on n2 is under way"
    )


def proxies() -> Cluster:
    """Return an address with a proxy on every node."""
    return cluster(
        ["n1", "n2", "n3"],
        [clone("proxies", primitive("proxy"), interleave=True), primitive("vip")],
        [order("proxies", "vip"), together("vip", "proxies")],
    )


def test_nobody_waits_for_a_slow_copy_elsewhere() -> None:
    """D10: where a proxy runs the address may go."""
    told = proxies().settle()
    tell(told, "stop", "proxy:2", "n3")
    (where,) = told.places("vip")
    told.status = hold(told.status, Hold(kind=HoldKind.STANDBY, node=NodeName(where)))

    started = [each for each in lines(plan(told.state())) if each.startswith("start")]

    assert len(started) == 1


def test_the_address_waits_for_the_proxy_on_its_own_node() -> None:
    """There it is needed."""
    told = proxies()
    for action in told.plan().actions:
        if action.kind is ActionKind.PROBE:
            told.do(action)
    for node in ("n1", "n2", "n3"):
        tell(told, "start", "proxy:0", node)

    assert lines(plan(told.state())) == []


def test_operations_of_lost_nodes_are_not_awaited() -> None:
    """Nobody will answer: it may be active, and the proof is awaited instead."""
    told = cluster(["n1", "n2"], [primitive("db")])
    for action in told.plan().actions[:2]:
        told.do(action)
    tell(told, "start", "db", "n1")
    told.members["n1"] = MemberState.LOST

    assert lines(plan(told.state())) == ["fence n1", "start db n2 after 1"]


def test_what_is_held_in_maintenance_is_left_alone_while_it_starts() -> None:
    """INP-45 outweighs what was ordered before."""
    told = a_fresh_pair()
    tell(told, "start", "db", "n1")
    told.status = hold(
        told.status, Hold(kind=HoldKind.MAINTENANCE, resource=ResourceName("db"))
    )

    assert "db" not in " ".join(lines(plan(told.state())))
