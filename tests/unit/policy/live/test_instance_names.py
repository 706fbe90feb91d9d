"""Clone instances keep their names when the scheduler renumbers them."""

from dataclasses import replace

from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName
from clusterd.model.status import Hold, HoldKind
from clusterd.policy.plan import plan
from tests.unit.policy.cluster import Cluster, clone, cluster, group, hold, primitive


def copies(live: Cluster) -> dict[str, str]:
    """Return the instance on each node."""
    placements = plan(live.state()).placements
    return {node: each.instance for each in placements for node in each.current}


def test_running_instance_keeps_its_name() -> None:
    live = cluster(["n1", "n2", "n3"], [clone("all", primitive("each"))]).settle()
    before = copies(live)

    live.members["n1"] = MemberState.OFFLINE

    assert copies(live) == {node: before[node] for node in ("n2", "n3")}


def test_operation_uses_the_stable_instance_name() -> None:
    live = cluster(["n1", "n2"], [clone("all", primitive("each"))]).settle()
    kept = {k: h for k, h in live.status.history.items() if h.node == "n2"}
    live.status = replace(live.status, history=kept)
    live.members["n1"] = MemberState.OFFLINE
    live.status = hold(live.status, Hold(kind=HoldKind.STANDBY, node=NodeName("n2")))

    (stop,) = plan(live.state()).actions

    assert stop.instance == "each:1"
    assert stop.operation is not None
    assert stop.operation.meta["clone"] == "1"


def test_online_instances_have_priority_for_numbers() -> None:
    """Rule HIS-21."""
    live = cluster(
        ["n1", "n2", "n3"], [clone("all", primitive("each"), maximum=2)]
    ).settle()
    live.members["n1"] = MemberState.LOST

    (start,) = (a for a in plan(live.state()).actions if a.kind.value == "start")

    assert (start.node, start.instance) == ("n3", "each:0")


def test_cloned_group_members_share_the_instance_number() -> None:
    """Rule INP-39."""
    live = cluster(
        ["n1", "n2"], [clone("all", group("web", primitive("ip"), primitive("app")))]
    ).settle()
    live.members["n1"] = MemberState.OFFLINE

    placed = [p.instance for p in plan(live.state()).placements if p.current]

    assert placed == ["ip:1", "app:1"]
