"""Clone instances keep their nodes and, where possible, their numbers."""

from dataclasses import replace

from clusterd.model.membership import MemberState
from clusterd.model.resource import Meta
from tests.unit.policy.cluster import Cluster, clone, cluster, group, lines, primitive


def copies(live: Cluster) -> dict[str, str]:
    """Return the current node of each instance."""
    return {p.instance: p.current[0] for p in live.plan().placements if p.current}


def test_instance_numbers_stay_when_node_leaves() -> None:
    """HIS-20."""
    live = cluster(["n1", "n2", "n3"], [clone("all", primitive("each"))]).settle()
    before = copies(live)

    live.release(next(node for node in live.state().members).name)

    after = copies(live)
    assert after == {name: node for name, node in before.items() if node != "n1"}


def test_running_instances_are_mapped_to_numbers() -> None:
    """HIS-20."""
    live = cluster(["n1", "n2"], [clone("all", primitive("each"))])
    live.running = {(member.name, "each") for member in live.state().members}

    live.settle()

    assert sorted(copies(live).values()) == ["n1", "n2"]
    assert all("start" not in line for line in live.executed)


def test_cloned_group_members_share_number_and_node() -> None:
    live = cluster(
        ["n1", "n2"], [clone("all", group("web", primitive("ip"), primitive("app")))]
    ).settle()

    found = copies(live)

    assert found["ip:0"] == found["app:0"]
    assert found["ip:1"] == found["app:1"]


def test_shrinking_clone_stops_only_surplus_instances() -> None:
    live = cluster(["n1", "n2", "n3"], [clone("all", primitive("each"))]).settle()

    smaller = replace(
        live,
        configuration=replace(
            live.configuration, resources=(clone("all", primitive("each"), maximum=2),)
        ),
    )

    assert lines(smaller.plan()) == ["stop each:2 n3"]
    assert lines(smaller.settle().plan()) == []


def test_history_of_offline_node_is_ignored() -> None:
    live = cluster(
        ["n1", "n2"], [primitive("vip")], defaults=Meta(stickiness=1)
    ).settle()
    live.members["n1"] = MemberState.OFFLINE

    assert lines(live.plan()) == ["start vip n2"]


def test_an_unknown_node_in_the_history_is_ignored() -> None:
    live = cluster(["n1", "n2"], [primitive("vip")]).settle()
    del live.members["n1"]

    assert lines(live.plan()) == ["start vip n2"]
