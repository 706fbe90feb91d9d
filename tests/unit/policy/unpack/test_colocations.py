"""Reading colocation constraints, with sets and tags."""

import pytest

from clusterd.policy.unpack.colocations import add_colocation
from clusterd.policy.world.enums import Role
from clusterd.policy.world.world import World
from tests.unit.policy.unpack.builders import constrained, meta, primitive, unpacked

_FOUR = "".join(primitive(name) for name in "abcd")


def _pairs(w: World) -> list[tuple[str, str, int]]:
    return [(each.dependent.id, each.primary.id, each.score) for each in w.colocations]


def _set(name: str, members: str, **attributes: str) -> str:
    refs = "".join(f'<resource_ref id="{each}"/>' for each in members)
    given = "".join(f' {key}="{value}"' for key, value in attributes.items())
    return f'<resource_set id="{name}"{given}>{refs}</resource_set>'


def _sets(*sets: str, **attributes: str) -> World:
    given = "".join(f' {key}="{value}"' for key, value in attributes.items())
    return constrained(
        _FOUR, f'<rsc_colocation id="x"{given}>{"".join(sets)}</rsc_colocation>'
    )


def test_zero_score_is_dropped() -> None:
    """PLC-42."""
    w = unpacked(_FOUR)

    add_colocation(w, id="x", dependent=w.by_id["a"], primary=w.by_id["b"], score=0)

    assert w.colocations == []


def test_lists_sort_by_priority_kind_and_id() -> None:
    """PLC-44a."""
    promotable = meta("p", promotable="true")
    w = unpacked(
        primitive("x")
        + primitive("a")
        + primitive("z", meta("z", priority="1"))
        + f'<clone id="c">{primitive("i")}</clone>'
        + f'<clone id="p">{promotable}{primitive("j")}</clone>'
    )

    for name, identity in (("a", 1), ("c", 2), ("a", 3), ("z", 4), ("p", 5)):
        add_colocation(
            w,
            id=f"{identity}",
            dependent=w.by_id[name],
            primary=w.by_id["x"],
            score=5,
        )

    assert [each.id for each in w.by_id["x"].with_this] == ["4", "5", "2", "3", "1"]
    assert [each.id for each in w.by_id["a"].this_with] == ["3", "1"]


def test_pair_keeps_roles_and_attribute() -> None:
    """INP-110, PLC-42: Started means any role."""
    w = constrained(
        _FOUR,
        '<rsc_colocation id="x" rsc="a" with-rsc="b" score="5" rsc-role="Started"'
        ' with-rsc-role="Promoted" node-attribute="rack"/>',
    )

    (colocation,) = w.colocations
    assert colocation.dependent_role is Role.UNKNOWN
    assert colocation.primary_role is Role.PROMOTED
    assert colocation.attribute == "rack"
    assert colocation.explicit


def test_influence_defaults_to_critical() -> None:
    """INP-113, PLC-43."""
    resources = primitive("a", meta("a", critical="false")) + primitive("b")
    pair = '<rsc_colocation id="{}" rsc="a" with-rsc="b" score="1" {}/>'
    w = constrained(
        resources, pair.format("x", "") + pair.format("y", 'influence="true"')
    )

    assert [each.influence for each in w.colocations] == [False, True]


@pytest.mark.parametrize("attributes", ['with-rsc="q"', 'with-rsc="b" rsc-role="King"'])
def test_unknown_resource_or_role_is_ignored_with_notice(attributes: str) -> None:
    """INP-107, INP-110."""
    w = constrained(_FOUR, f'<rsc_colocation id="x" rsc="a" score="1" {attributes}/>')

    assert w.colocations == []
    assert len(w.notices) == 1


def test_set_member_is_colocated_with_predecessor() -> None:
    """INP-111."""
    assert _pairs(_sets(_set("s", "abc"), score="5")) == [("b", "a", 5), ("c", "b", 5)]


def test_negative_set_separates_all_members() -> None:
    """INP-111."""
    assert _pairs(_sets(_set("s", "abc", score="-5"), score="5")) == [
        ("b", "a", -5),
        ("c", "a", -5),
        ("c", "b", -5),
    ]


def test_earlier_set_depends_on_next_set() -> None:
    """INP-112."""
    w = _sets(_set("s", "ab"), _set("t", "cd"), score="5")

    assert ("a", "d", 5) in _pairs(w)
    assert len(w.colocations) == 3


def test_non_sequential_sets_pair_all_members() -> None:
    """INP-112."""
    w = _sets(
        _set("s", "ab", sequential="false"),
        _set("t", "cd", sequential="false"),
        score="5",
    )

    assert _pairs(w) == [("a", "c", 5), ("a", "d", 5), ("b", "c", 5), ("b", "d", 5)]


def test_tag_becomes_non_sequential_set_with_role() -> None:
    """INP-114."""
    w = constrained(
        _FOUR,
        '<rsc_colocation id="x" rsc="t" with-rsc="c" score="5" rsc-role="Promoted"/>',
        extra='<tags><tag id="t"><obj_ref id="a"/><obj_ref id="b"/></tag></tags>',
    )

    assert _pairs(w) == [("a", "c", 5), ("b", "c", 5)]
    assert w.colocations[0].dependent_role is Role.PROMOTED


def test_unknown_set_member_voids_constraint() -> None:
    """INP-107."""
    assert _pairs(_sets(_set("s", "abq"), score="5")) == []
