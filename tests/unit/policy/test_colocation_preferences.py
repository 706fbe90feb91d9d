"""A dependent's node preferences reach its primary in a live plan."""

from clusterd.model.score import INFINITY
from clusterd.model.transition import Transition
from tests.unit.policy.cluster import cluster, group, location, primitive, together


def total(transition: Transition, instance: str, node: str) -> int:
    """Return the score of a node for an instance."""
    placement = next(p for p in transition.placements if p.instance == instance)
    return next(score.total for score in placement.scores if score.node == node)


def test_mandatory_colocation_passes_full_preference() -> None:
    """PLC-58."""
    live = cluster(
        ["n1", "n2"],
        [primitive("a"), primitive("b")],
        [together("b", "a"), location("b", "n2", 100)],
    )

    assert total(live.plan(), "a", "n2") == 100


def test_optional_colocation_passes_weighted_preference() -> None:
    live = cluster(
        ["n1", "n2"],
        [primitive("a"), primitive("b")],
        [together("b", "a", INFINITY // 2), location("b", "n2", 100)],
    )

    assert total(live.plan(), "a", "n2") == 50


def test_node_banned_for_dependent_costs_primary_the_colocation_score() -> None:
    """PLC-62."""
    live = cluster(
        ["n1", "n2"],
        [primitive("a"), primitive("b")],
        [
            together("b", "a", 500),
            location("b", "n1", -INFINITY),
            location("a", "n1", 501),
        ],
    )

    assert total(live.plan(), "a", "n1") == 1


def test_dependent_without_node_does_not_stop_primary() -> None:
    """PLC-57."""
    live = cluster(
        ["n1"],
        [primitive("a"), primitive("b")],
        [together("b", "a"), location("b", "n1", -INFINITY)],
    )

    placements = {p.instance: p.node for p in live.plan().placements}

    assert placements == {"a": "n1", "b": None}


def test_group_placement_sums_member_preferences() -> None:
    """PLC-73."""
    live = cluster(
        ["n1", "n2"],
        [group("web", primitive("ip"), primitive("app"))],
        [location("ip", "n1", 10), location("app", "n2", 20)],
    )

    nodes = {p.node for p in live.plan().placements}

    assert nodes == {"n2"}
