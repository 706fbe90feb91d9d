"""`explain`: the placement, reasons and actions of one resource."""

from clusterd.model.membership import MemberState
from clusterd.model.resource import Resource
from clusterd.policy.explain.report import explain
from tests.unit.policy.cluster import clone, cluster, group, location, primitive
from tests.unit.policy.explain.scene import decided, described


def test_explanation_has_placement_reasons_and_scores() -> None:
    wanted = [location("vip", "n2", 100)]
    live = cluster(["n1", "n2"], [primitive("vip")], wanted).settle()

    found = explain(decided(live.state()), "vip")

    (vip,) = found.instances
    assert vip.now == (("n2", "Started"),)
    assert vip.node == "n2"
    assert [(each.text, each.rule) for each in vip.because] == [
        ("chosen: the node with the highest score", "PLC-33")
    ]
    totals = {each.node: each.total for each in vip.nodes}
    assert totals["n1"] == 0
    assert totals["n2"] is not None
    assert totals["n2"] >= 100


def test_action_lists_its_predecessors_and_their_origin() -> None:
    live = cluster(["n1", "n2", "n3"], [primitive("vip")]).settle()
    (home,) = live.places("vip")
    live.members[home] = MemberState.LOST
    decision, describer = described(live.state())

    (vip,) = explain(decision, "vip", describer).instances

    start = next(each for each in vip.actions if each.task == "start")
    assert (f"fencing of {home}", "ACT-87") in {
        (each.action, each.origin) for each in start.waits_for
    }
    assert start.reasons[0].text == f"{home} is lost"


def test_group_and_clone_list_all_their_instances() -> None:
    parts: list[Resource] = [
        group("web", primitive("disk"), primitive("site")),
        clone("all", primitive("each")),
    ]
    decision, describer = described(cluster(["n1", "n2"], parts).settle().state())

    web = explain(decision, "web", describer)
    copies = explain(decision, "each", describer)

    assert (web.kind, [each.instance for each in web.instances]) == (
        "group",
        ["disk", "site"],
    )
    assert [each.instance for each in copies.instances] == ["each:0", "each:1"]
    assert copies.instances == explain(decision, "all", describer).instances


def test_offline_and_live_scores_agree() -> None:
    told = cluster(["n1", "n2"], [primitive("vip")], [location("vip", "n1", 7)])
    decision, describer = described(told.settle().state())

    live = explain(decision, "vip", describer).instances[0]
    plain = explain(decision, "vip").instances[0]

    assert [each.total for each in live.nodes] == [each.total for each in plain.nodes]


def test_unplaced_resource_has_a_reason_for_every_node() -> None:
    bans = [location("vip", "n1", -1_000_000), location("vip", "n2", -1_000_000)]
    decision = decided(cluster(["n1", "n2"], [primitive("vip")], bans).state())

    (vip,) = explain(decision, "vip").instances

    assert vip.node is None
    assert [each.source for each in vip.because] == ["vip-n1", "vip-n2"]
