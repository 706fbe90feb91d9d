"""Merging the preferences of dependents into their primary's scores."""

import pytest

from clusterd.model.score import INFINITY
from clusterd.policy.assign.colocation_scores import (
    MergeMode,
    f32,
    factor_of,
    merge_dependent,
    merge_into,
    nested_factor,
    scratch_scores,
    weighted,
)
from tests.unit.policy.assign.builders import (
    a_clone,
    a_group,
    a_node,
    a_primitive,
    a_world,
    colocate,
)


def test_dependent_preference_is_weighted_by_colocation_score() -> None:
    """PLC-60."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    database = a_primitive(w, "db")
    vip = a_primitive(w, "vip", scores={n1: 1000, n2: 0})

    merge_dependent(w, colocate(w, vip, database, 500_000), database)

    assert database.table.scores == {n1: 500, n2: 0}


def test_node_banned_for_dependent_costs_the_colocation_score() -> None:
    """PLC-62."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    database = a_primitive(w, "db")
    vip = a_primitive(w, "vip", scores={n1: 0, n2: -INFINITY})

    merge_dependent(w, colocate(w, vip, database, 500), database)

    assert database.table.scores == {n1: 0, n2: -500}


def test_merge_that_leaves_no_node_is_undone() -> None:
    """PLC-57."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    database = a_primitive(w, "db", scores={n1: 3, n2: -INFINITY})
    vip = a_primitive(w, "vip", scores={n1: -INFINITY, n2: 0})

    merge_dependent(w, colocate(w, vip, database, INFINITY), database)

    assert database.table.scores == {n1: 3, n2: -INFINITY}


def test_chained_dependents_merge_with_product_of_factors() -> None:
    """PLC-57."""
    w = a_world(n1 := a_node("n1"))
    database, app, vip = (a_primitive(w, name) for name in ("db", "app", "vip"))
    vip.table.scores[n1] = 1000
    colocate(w, vip, app, 500_000)

    merge_dependent(w, colocate(w, app, database, 500_000), database)

    assert database.table.scores == {n1: 250}


def test_dependent_without_influence_affects_only_inactive_primary() -> None:
    """PLC-44."""
    w = a_world(n1 := a_node("n1"))
    database = a_primitive(w, "db", active=[n1])
    vip = a_primitive(w, "vip", scores={n1: 1000})
    constraint = colocate(w, vip, database, INFINITY)
    constraint.influence = False

    merge_dependent(w, constraint, database)
    assert database.table.scores == {n1: 0}

    database.active = []
    merge_dependent(w, constraint, database)
    assert database.table.scores == {n1: 1000}


def test_positive_clone_score_never_becomes_negative() -> None:
    """PLC-61, TRP-28: it becomes 1, and 0 stays 0."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"), n3 := a_node("n3"))
    clone = a_clone(w, "dlm", 3)
    clone.table.scores = {n1: 10, n2: 0, n3: 0}
    vip = a_primitive(w, "vip", scores={n1: -INFINITY, n2: -INFINITY, n3: 4})

    merge_dependent(w, colocate(w, vip, clone, INFINITY), clone)

    assert clone.table.scores == {n1: 1, n2: 0, n3: 4}


def test_anti_colocation_ignores_negative_dependent_scores() -> None:
    """PLC-59."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"), n3 := a_node("n3"))
    database = a_primitive(w, "db")
    vip = a_primitive(w, "vip", scores={n1: -50, n2: 10, n3: 0})

    merge_dependent(w, colocate(w, vip, database, -INFINITY), database)

    assert database.table.scores == {n1: 0, n2: -10, n3: 0}


def test_anti_colocation_yields_to_dependent_with_one_node() -> None:
    """PLC-59: unless the primary's stickiness is higher."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"))
    database = a_primitive(w, "db")
    vip = a_primitive(w, "vip", scores={n1: -50, n2: 10})

    merge_dependent(w, colocate(w, vip, database, -INFINITY), database)

    assert database.table.scores == {n1: 50, n2: -10}


def test_merge_uses_best_score_per_attribute_value() -> None:
    """PLC-58."""
    w = a_world(n1 := a_node("n1"), n2 := a_node("n2"), n3 := a_node("n3"))
    for node, site in ((n1, "a"), (n2, "a"), (n3, "b")):
        node.attributes["site"] = site
    database = a_primitive(w, "db")
    vip = a_primitive(w, "vip", scores={n1: 5, n2: 30, n3: 1})

    merge_dependent(w, colocate(w, vip, database, INFINITY, attribute="site"), database)

    assert database.table.scores == {n1: 30, n2: 30, n3: 1}


def test_cyclic_chain_merges_each_resource_once() -> None:
    """PLC-57."""
    w = a_world(n1 := a_node("n1"))
    a = a_primitive(w, "a", scores={n1: 1})
    b = a_primitive(w, "b", scores={n1: 10})
    c = a_primitive(w, "c", scores={n1: 100})
    colocate(w, b, c, INFINITY)
    colocate(w, c, b, INFINITY)

    merge_into(w, a, colocate(w, b, a, INFINITY), MergeMode.ACTIVE)

    assert a.table.scores == {n1: 111}
    assert not b.merging


def test_group_preferences_are_the_sum_over_members() -> None:
    """PLC-73."""
    w = a_world(n1 := a_node("n1"))
    group = a_group(w, "web", 3)
    for member in group.children:
        member.table.scores[n1] = 100
    database = a_primitive(w, "db")

    merge_dependent(w, colocate(w, group, database, INFINITY), database)

    assert database.table.scores == {n1: 300}


def test_scratch_scores_merge_primaries_into_a_copy() -> None:
    """PLC-29."""
    w = a_world(n1 := a_node("n1"))
    database = a_primitive(w, "db", scores={n1: 70})
    vip = a_primitive(w, "vip", scores={n1: 5})
    colocate(w, vip, database, INFINITY)

    assert scratch_scores(w, vip) == {n1: 75}
    assert vip.table.scores == {n1: 5}


def test_factor_is_a_32_bit_float() -> None:
    """PLC-4."""
    assert factor_of(100) == f32(0.0001) != 0.0001


def test_a_nested_factor_is_rounded_after_each_operation() -> None:
    """PLC-4."""
    factor = factor_of(3)

    assert nested_factor(factor, 7) == f32(f32(factor * 7) / 1_000_000)


@pytest.mark.parametrize(
    ("score", "factor", "worth"),
    [
        (100, 1.0, 100),
        (-1_000_000, 0.0005, -500),
        (1500, 0.001, 2),
        (1400, 0.001, 1),
        (-1500, 0.001, -2),
    ],
)
def test_a_score_is_rounded_half_away_from_zero(
    score: int, factor: float, worth: int
) -> None:
    """PLC-60."""
    assert weighted(f32(factor), score) == worth


@pytest.mark.parametrize(
    ("score", "factor", "worth"),
    [(1, 0.0001, 1), (-1, 0.0001, 1), (1, -0.0001, -1), (-1, -0.0001, -1), (0, 0.1, 0)],
)
def test_tiny_score_becomes_one_with_sign_of_factor(
    score: int, factor: float, worth: int
) -> None:
    """PLC-60, TRP-41."""
    assert weighted(f32(factor), score) == worth
