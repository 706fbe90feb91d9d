"""Reading `rsc_order` constraints."""

from clusterd.model.cib import CibConstraint, ResourceSet
from clusterd.policy.order.constraints import unpack_order
from clusterd.policy.world.enums import Kind
from clusterd.policy.world.order_flags import (
    ASYMMETRIC,
    FIRST_BLOCKS_THEN,
    FIRST_FORCES_THEN,
    GRAPH_THEN,
    MIN_RUNNABLE,
    ORDERED,
    SERIALIZE,
    THEN_FORCES_FIRST,
)
from clusterd.policy.world.world import World
from tests.unit.policy.order.builders import a_collective, a_primitive, a_world, asked

MANDATORY = ORDERED | FIRST_FORCES_THEN | FIRST_BLOCKS_THEN
INVERSE = ORDERED | THEN_FORCES_FIRST


def a_constraint(**attributes: str) -> CibConstraint:
    """Return an `rsc_order`; `first_action` stands for first-action and so on."""
    written = {name.replace("_", "-"): text for name, text in attributes.items()}
    return CibConstraint(kind="rsc_order", id="o", attributes=written)


def a_set(name: str, *members: str, **attributes: str) -> ResourceSet:
    """Return a resource set."""
    written = {key.replace("_", "-"): text for key, text in attributes.items()}
    return ResourceSet(id=name, members=members, attributes=written)


def a_constraint_of(*sets: ResourceSet, **attributes: str) -> CibConstraint:
    """Return an `rsc_order` with sets."""
    return CibConstraint(kind="rsc_order", id="o", attributes=attributes, sets=sets)


def abcd() -> World:
    """Return a world of four primitives."""
    w = a_world()
    for name in "abcd":
        a_primitive(w, name)
    return w


def test_ordering_defaults_to_mandatory_and_symmetric() -> None:
    """ORD-1 to ORD-4."""
    w = abcd()

    unpack_order(w, a_constraint(first="a", then="b"))

    assert asked(w) == [
        ("a_start_0", "b_start_0", MANDATORY),
        ("b_stop_0", "a_stop_0", INVERSE),
    ]


def test_a_legacy_score_of_zero_means_optional() -> None:
    """ORD-1."""
    w = abcd()

    unpack_order(w, a_constraint(first="a", then="b", score="0"))

    assert [flags for _, _, flags in asked(w)] == [ORDERED, ORDERED]


def test_serialize_has_no_inverse_even_if_symmetrical() -> None:
    """ORD-2."""
    w = abcd()

    unpack_order(
        w, a_constraint(first="a", then="b", kind="Serialize", symmetrical="true")
    )

    assert asked(w) == [("a_start_0", "b_start_0", ORDERED | SERIALIZE)]


def test_an_asymmetric_ordering_is_one_way() -> None:
    """ORD-3."""
    w = abcd()

    unpack_order(
        w, a_constraint(first="a", then="b", then_action="stop", symmetrical="false")
    )

    assert asked(w) == [("a_start_0", "b_stop_0", ORDERED | ASYMMETRIC)]


def test_action_without_inverse_gives_notice() -> None:
    """ORD-4."""
    w = abcd()

    unpack_order(w, a_constraint(first="a", first_action="monitor", then="b"))

    assert len(w.orderings) == 1
    assert "'monitor' has no inverse" in w.notices[0]


def test_clone_min_orders_through_pseudo_action() -> None:
    """ORD-5."""
    w = abcd()
    clone = a_collective(w, "cl", Kind.CLONE, w.by_id["a"], w.by_id["b"])
    clone.meta["clone-min"] = "2"

    unpack_order(w, a_constraint(first="cl", then="c"))

    enough = w.actions[0]
    assert (enough.key, enough.required_runnable) == ("clone-one-or-more:o", 2)
    assert asked(w) == [
        ("a_start_0", "clone-one-or-more:o", MIN_RUNNABLE | GRAPH_THEN),
        ("b_start_0", "clone-one-or-more:o", MIN_RUNNABLE | GRAPH_THEN),
        ("clone-one-or-more:o", "c_start_0", MANDATORY),
        ("c_stop_0", "cl_stop_0", INVERSE),
    ]


def test_set_members_follow_their_predecessor() -> None:
    """ORD-6."""
    w = abcd()

    unpack_order(w, a_constraint_of(a_set("s", "a", "b", "c")))

    assert [(first, then) for first, then, _ in asked(w)] == [
        ("a_start_0", "b_start_0"),
        ("b_stop_0", "a_stop_0"),
        ("b_start_0", "c_start_0"),
        ("c_stop_0", "b_stop_0"),
    ]


def test_a_serialized_set_orders_each_before_all_later_ones() -> None:
    """ORD-6."""
    w = abcd()

    unpack_order(w, a_constraint_of(a_set("s", "a", "b", "c"), kind="Serialize"))

    assert asked(w) == [
        ("a_start_0", "b_start_0", ORDERED | SERIALIZE),
        ("a_start_0", "c_start_0", ORDERED | SERIALIZE),
        ("b_start_0", "c_start_0", ORDERED | SERIALIZE),
    ]


def test_only_explicit_sequential_limits_edges_between_sets() -> None:
    """ORD-7: unset means false between sets but true within one."""
    w = abcd()
    one = a_set("one", "a", "b", sequential="true")
    other = a_set("other", "c", "d")

    unpack_order(w, a_constraint_of(one, other))

    between = [
        (first, then)
        for first, then, _ in asked(w)
        if {first[0], then[0]} not in ({"a", "b"}, {"c", "d"})
    ]
    assert between == [
        ("b_start_0", "c_start_0"),
        ("b_start_0", "d_start_0"),
        ("c_stop_0", "b_stop_0"),
        ("d_stop_0", "b_stop_0"),
    ]


def test_require_all_false_applies_to_starts_only() -> None:
    """ORD-7."""
    w = abcd()
    one = a_set("one", "a", "b", sequential="false", require_all="false")

    unpack_order(w, a_constraint_of(one, a_set("other", "c", require_all="false")))

    assert asked(w) == [
        ("a_start_0", "one-or-more:one", MIN_RUNNABLE | GRAPH_THEN),
        ("b_start_0", "one-or-more:one", MIN_RUNNABLE | GRAPH_THEN),
        ("one-or-more:one", "c_start_0", MANDATORY),
        ("c_stop_0", "a_stop_0", INVERSE),
        ("c_stop_0", "b_stop_0", INVERSE),
    ]


def test_tag_expands_to_unordered_members() -> None:
    """ORD-8."""
    w = abcd()
    w.tags["t"] = ("b", "c")

    unpack_order(w, a_constraint(first="a", then="t", symmetrical="false"))

    flags = ORDERED | ASYMMETRIC
    assert asked(w) == [
        ("a_start_0", "b_start_0", flags),
        ("a_start_0", "c_start_0", flags),
    ]


def test_an_unknown_resource_voids_the_whole_constraint() -> None:
    """ORD-9."""
    w = abcd()

    unpack_order(w, a_constraint_of(a_set("s", "a", "b"), a_set("z", "nobody")))

    assert w.orderings == []
    assert "no resource 'nobody'" in w.notices[0]
