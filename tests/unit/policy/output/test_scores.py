"""Allocation and promotion score lines (OUT-50, OUT-51)."""

from clusterd.model.score import INFINITY
from clusterd.policy.output.scores import print_promotion, print_scores
from clusterd.policy.world.world import World
from tests.unit.policy.output.builders import online, primitive, world

NODE = online("n1")


def _listening() -> World:
    w = world()
    w.score_lines = []
    return w


def test_infinite_scores_print_as_words() -> None:
    w, rsc = _listening(), primitive("rsc")
    other = online("n2")
    rsc.table.scores = {NODE: INFINITY, other: -INFINITY}

    print_scores(w, "pcmk__primitive_assign", rsc)

    assert w.score_lines == [
        "pcmk__primitive_assign: rsc allocation score on n1: INFINITY",
        "pcmk__primitive_assign: rsc allocation score on n2: -INFINITY",
    ]


def test_children_are_printed_under_the_same_phase() -> None:
    w, group, member = _listening(), primitive("group"), primitive("member")
    group.children = [member]
    member.table.scores = {NODE: 7}

    print_scores(w, "pcmk__group_assign", group)

    assert w.score_lines == ["pcmk__group_assign: member allocation score on n1: 7"]


def test_removed_resource_and_children_are_not_printed() -> None:
    w, group, member = _listening(), primitive("group"), primitive("member")
    group.children, group.removed = [member], True
    member.table.scores = {NODE: 7}

    print_scores(w, "pcmk__group_assign", group)

    assert w.score_lines == []


def test_promotion_score_without_node_prints_inactive() -> None:
    """OUT-51."""
    w, rsc = _listening(), primitive("rsc:0")
    rsc.promotion_priority = 10

    print_promotion(w, rsc, NODE)
    print_promotion(w, rsc, None)

    assert w.score_lines == [
        "rsc:0 promotion score on n1: 10",
        "rsc:0 promotion score (inactive): 10",
    ]
