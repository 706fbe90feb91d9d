"""Extracting one resource's part of a transition."""

from clusterd.model.membership import MemberState
from clusterd.model.names import ResourceName
from clusterd.model.transition import ActionKind
from tests.golden.policy.explanation import explain
from tests.unit.policy.cluster import clone, cluster, primitive


def test_explanation_includes_the_fencing_before_a_start() -> None:
    live = cluster(["n1", "n2"], [primitive("vip"), primitive("other")]).settle()
    live.members["n1"] = MemberState.LOST

    found = explain(live.plan(), live.configuration, ResourceName("vip"))

    assert [a.kind for a in found.actions] == [ActionKind.FENCE, ActionKind.START]
    assert [p.instance for p in found.placements] == ["vip"]


def test_clone_is_explained_by_its_own_or_its_childs_name() -> None:
    live = cluster(["n1", "n2"], [clone("all", primitive("each"))]).settle()
    transition = live.plan()

    found = explain(transition, live.configuration, ResourceName("all"))

    assert [p.instance for p in found.placements] == ["each:0", "each:1"]
    assert (
        found.placements
        == explain(transition, live.configuration, ResourceName("each")).placements
    )


def test_unknown_name_gives_an_empty_explanation() -> None:
    live = cluster(["n1"], [primitive("vip")])

    found = explain(live.plan(), live.configuration, ResourceName("vpi"))

    assert (found.placements, found.summary, found.actions) == ((), (), ())
