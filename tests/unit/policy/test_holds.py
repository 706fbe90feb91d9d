"""Holds (ban, pin, standby, maintenance) and moves in a live plan."""

from dataclasses import replace

from clusterd.model.configuration import NodeSettings
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.resource import Meta
from clusterd.model.status import Hold, HoldKind, Move
from tests.unit.policy.cluster import (
    Cluster,
    cluster,
    group,
    lines,
    primitive,
    starts_and_stops,
)

N1, N2, VIP = NodeName("n1"), NodeName("n2"), ResourceName("vip")


def a_pair() -> Cluster:
    """Return an address that sticks to n1."""
    return cluster(
        ["n1", "n2"], [primitive("vip")], defaults=Meta(stickiness=100)
    ).settle()


def held(live: Cluster, *holds: Hold) -> Cluster:
    """Return the cluster with these holds."""
    return replace(live, status=replace(live.status, holds=holds))


def test_recheck_is_earliest_future_hold_expiry() -> None:
    live = held(
        a_pair(),
        Hold(kind=HoldKind.BAN, node=N2, resource=VIP, until_wall=1500.0),
        Hold(kind=HoldKind.BAN, node=N1, resource=VIP, until_wall=1200.0),
        Hold(kind=HoldKind.PIN, node=N1, resource=VIP, until_wall=900.0),
    )

    assert live.plan().recheck_wall == 1200.0


def test_ban_on_all_nodes_stops_resource_despite_pin() -> None:
    """PLC-2."""
    bans = [Hold(kind=HoldKind.BAN, node=node, resource=VIP) for node in (N1, N2)]

    live = held(a_pair(), *bans, Hold(kind=HoldKind.PIN, node=N1, resource=VIP))

    assert lines(live.plan()) == ["stop vip n1"]


def test_cluster_maintenance_prevents_all_actions() -> None:
    """INP-45."""
    live = held(a_pair(), Hold(kind=HoldKind.MAINTENANCE))
    live.configuration = replace(
        live.configuration, nodes=(NodeSettings(name=N1, standby=True),)
    )

    assert lines(live.plan()) == []


def test_maintenance_of_a_group_covers_its_members() -> None:
    web = group("web", primitive("ip"), primitive("app"))
    live = cluster(["n1", "n2"], [web]).settle()

    resting = held(
        live,
        Hold(kind=HoldKind.MAINTENANCE, resource=ResourceName("web")),
        Hold(kind=HoldKind.STANDBY, node=N1),
    )

    assert lines(resting.plan()) == []


def test_moved_resource_stays_by_stickiness_after_move_ends() -> None:
    live = a_pair()
    moving = replace(
        live,
        status=replace(live.status, moves=(Move(resource=VIP, node=N2, source=N1),)),
    )

    moving.settle()
    moving.status = replace(moving.status, moves=())

    assert moving.places("vip") == ["n2"]
    assert lines(moving.plan()) == []


def test_a_move_of_a_member_moves_its_group() -> None:
    web = group("web", primitive("ip"), primitive("app"))
    live = cluster(["n1", "n2"], [web], defaults=Meta(stickiness=100)).settle()
    move = Move(resource=ResourceName("app"), node=N2, source=N1)

    live.status = replace(live.status, moves=(move,))

    assert starts_and_stops(live.plan()) == [
        "stop app n1",
        "stop ip n1",
        "start ip n2",
        "start app n2",
    ]


def test_move_to_standby_node_changes_nothing() -> None:
    live = held(a_pair(), Hold(kind=HoldKind.STANDBY, node=N2))
    live.status = replace(live.status, moves=(Move(resource=VIP, node=N2, source=N1),))

    assert lines(live.plan()) == []
