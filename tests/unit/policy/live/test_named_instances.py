"""Named clone instances are placed independently."""

from dataclasses import replace

from clusterd.model.attribute import AttributeKind, NodeAttribute
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.resource import Clone
from clusterd.model.status import Hold, HoldKind, Move
from clusterd.model.transition import ActionKind
from tests.unit.policy.cluster import Cluster, cluster, monitor, primitive

N1, N2, N3 = NodeName("n1"), NodeName("n2"), NodeName("n3")
NAMES = ("web-0", "web-1", "web-2")


def bundle(*, per_node: int = 2, promotable: bool = False) -> Cluster:
    """Return three nodes with one instance each."""
    web = Clone(
        name=ResourceName("web"),
        child=primitive("httpd", monitor()),
        copies=tuple(primitive(each, monitor(), ip=each) for each in NAMES),
        maximum=3,
        maximum_per_node=per_node,
        promotable=promotable,
    )
    return cluster([N1, N2, N3], [web]).settle()


def homes(webs: Cluster) -> dict[str, NodeName]:
    """Return the node of each instance."""
    return {name: node for node, name in webs.running}


def test_each_instance_has_its_own_parameters() -> None:
    started = cluster([N1, N2, N3], bundle().configuration.resources).settle()

    for name in NAMES:
        (history,) = (
            each
            for each in started.status.history.values()
            if each.instance == name and each.started is not None
        )
        assert history.started is not None
        assert history.started.params == {"ip": name}
        assert history.started.meta["clone"] == name[-1]


def test_instances_share_a_node_if_allowed() -> None:
    webs, strict = bundle(), bundle(per_node=1)
    before, (gone,) = homes(webs), {k for k, v in homes(webs).items() if v == N3}
    for each in (webs, strict):
        each.status = replace(
            each.status, holds=(Hold(kind=HoldKind.STANDBY, node=N3),)
        )
        each.settle()

    assert homes(webs).keys() == {*NAMES}
    assert {k: v for k, v in homes(webs).items() if k != gone} == {
        k: v for k, v in before.items() if k != gone
    }
    assert len(homes(strict)) == 2


def test_instance_on_a_lost_node_waits_for_its_release() -> None:
    webs = bundle()
    webs.members[N3] = MemberState.LOST

    (fence,), (start,) = (
        [each for each in webs.plan().actions if each.kind is kind]
        for kind in (ActionKind.FENCE, ActionKind.START)
    )
    assert fence.number in start.after


def test_moving_one_instance_leaves_the_others() -> None:
    webs = bundle()
    before = homes(webs)
    target = next(each for each in (N1, N2, N3) if each != before["web-1"])
    move = Move(resource=ResourceName("web-1"), node=target, source=before["web-1"])
    webs.status = replace(webs.status, moves=(move,))

    assert homes(webs.settle()) == {**before, "web-1": target}


def test_ban_of_the_template_applies_to_all_instances() -> None:
    webs = bundle()
    hold = Hold(kind=HoldKind.BAN, node=N1, resource=ResourceName("httpd"))
    webs.status = replace(webs.status, holds=(hold,))

    assert set(homes(webs.settle()).values()) == {N2, N3}


def test_instance_is_promoted_by_its_own_score() -> None:
    webs = bundle(promotable=True)
    rated = NodeAttribute(
        node=homes(webs)["web-1"],
        name="master-web-1",
        kind=AttributeKind.TRANSIENT,
        value="5",
    )
    webs.status = replace(webs.status, attributes=(rated,))

    assert webs.settle().promoted == {(homes(webs)["web-1"], "web-1")}


def test_shared_promotion_score_applies_to_the_instance_on_the_node() -> None:
    webs = bundle(per_node=1, promotable=True)
    before = homes(webs)
    rated = NodeAttribute(
        node=before["web-2"],
        name="master-httpd",
        kind=AttributeKind.TRANSIENT,
        value="100",
    )
    webs.status = replace(webs.status, attributes=(rated,))

    assert webs.settle().promoted == {(before["web-2"], "web-2")}
    assert homes(webs) == before


def test_anonymous_instance_stops_before_named_ones_start() -> None:
    named = bundle().configuration.resources[0]
    assert isinstance(named, Clone)
    alike = replace(named, copies=(), maximum=1)
    webs = cluster([N1, N2, N3], [alike]).settle()
    for each in (named, alike):
        webs.configuration = replace(webs.configuration, resources=(each,))
        webs.executed.clear()
        webs.settle()
        done = [line.partition(" ")[0] for line in webs.executed]
        changes = [each for each in done if each in ("start", "stop")]
        assert changes == sorted(changes, reverse=True)
        assert {*changes} == {"start", "stop"}
