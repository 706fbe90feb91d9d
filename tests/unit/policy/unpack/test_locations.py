"""Location constraints, read and applied."""

from clusterd.model.score import INFINITY
from clusterd.policy.unpack.locations import apply_location
from clusterd.policy.world.constraint import Location
from clusterd.policy.world.enums import ProbeMode, Role
from clusterd.policy.world.world import World
from tests.unit.policy.unpack.builders import (
    constrained,
    meta,
    node,
    primitive,
    scores,
    unpacked,
)

_PAIR = f'<group id="g">{primitive("a")}{primitive("b")}</group>'
_RULE = (
    '<rule id="r1" score="50"><expression id="e" attribute="#uname"'
    ' operation="eq" value="n2"/></rule>'
)


def _read(w: World) -> list[tuple[str, str, Role, dict[str, int]]]:
    return [
        (
            each.id,
            each.resource.id,
            each.role,
            {node.name: score for node, score in each.scores},
        )
        for each in w.locations
    ]


def test_node_and_score_create_constraint() -> None:
    """INP-108: node names ignore case."""
    w = constrained(
        primitive("r"), '<rsc_location id="l" rsc="r" node="N1" score="7"/>'
    )

    assert _read(w) == [("l", "r", Role.UNKNOWN, {"n1": 7})]
    assert w.by_id["r"].locations == w.locations


def test_an_unknown_node_is_ignored() -> None:
    """INP-108."""
    w = constrained(
        primitive("r"), '<rsc_location id="l" rsc="r" node="n9" score="7"/>'
    )

    assert w.locations == []


def test_unknown_resource_gives_notice() -> None:
    """INP-107."""
    w = constrained("", '<rsc_location id="l" rsc="r" node="n1" score="7"/>')

    assert w.locations == []
    assert "no resource r" in w.notices[0]


def test_rule_is_evaluated_per_node() -> None:
    """INP-109."""
    w = constrained(
        primitive("r"), f'<rsc_location id="l" rsc="r">{_RULE}</rsc_location>'
    )

    assert _read(w) == [("l", "r", Role.UNKNOWN, {"n2": 50})]


def test_score_attribute_skips_nodes_without_valid_value() -> None:
    """INP-109."""
    rule = (
        '<rule id="r1" score-attribute="weight">'
        '<expression id="e" attribute="#uname" operation="defined"/></rule>'
    )
    weighed = (
        '<node id="1" uname="n1"><instance_attributes id="a">'
        '<nvpair id="b" name="weight" value="9"/></instance_attributes></node>'
        '<node id="2" uname="n2"/>'
    )
    w = constrained(
        primitive("r"),
        f'<rsc_location id="l" rsc="r">{rule}</rsc_location>',
        nodes=weighed,
    )

    assert _read(w) == [("l", "r", Role.UNKNOWN, {"n1": 9})]


def test_pattern_matches_top_level_resources() -> None:
    """INP-108: a leading "!" inverts the match."""
    resources = primitive("web-1") + primitive("db") + _PAIR
    w = constrained(
        resources,
        '<rsc_location id="l" rsc-pattern="^web-[[:digit:]]" node="n1" score="1"/>'
        '<rsc_location id="m" rsc-pattern="!^web" node="n1" score="1"/>',
    )

    assert [(each.id, each.resource.id) for each in w.locations] == [
        ("l", "web-1"),
        ("m", "db"),
        ("m", "g"),
    ]


def test_a_set_overrides_role_and_score() -> None:
    """INP-108."""
    w = constrained(
        primitive("r") + primitive("s"),
        '<rsc_location id="l" node="n1" score="1">'
        '<resource_set id="x" role="Promoted" score="2">'
        '<resource_ref id="r"/><resource_ref id="s"/></resource_set></rsc_location>',
    )

    assert _read(w) == [
        ("l", "r", Role.PROMOTED, {"n1": 2}),
        ("l", "s", Role.PROMOTED, {"n1": 2}),
    ]


def test_tag_expands_to_members() -> None:
    """INP-107."""
    w = constrained(
        primitive("r") + primitive("s"),
        '<rsc_location id="l" rsc="both" node="n1" score="1"/>',
        extra='<tags><tag id="both"><obj_ref id="s"/><obj_ref id="r"/></tag></tags>',
    )

    assert [each.resource.id for each in w.locations] == ["s", "r"]


def test_started_role_means_any_role() -> None:
    """PLC-15."""
    w = constrained(
        primitive("r"),
        '<rsc_location id="l" rsc="r" role="Started" node="n1" score="1"/>',
    )

    assert w.locations[0].role is Role.UNKNOWN


def test_exclusive_discovery_marks_the_resource() -> None:
    """PLC-17."""
    w = constrained(
        primitive("r"),
        '<rsc_location id="l" rsc="r" node="n1" score="1"'
        ' resource-discovery="exclusive"/>',
    )

    assert w.by_id["r"].exclusive_probes


def _apply(w: World, name: str, score: int, role: Role = Role.UNKNOWN) -> None:
    location = Location(
        "l", w.by_id[name], role, ProbeMode.NEVER, [(node(w, "n1"), score)]
    )
    apply_location(w, w.by_id[name], location)


def test_scores_are_added_to_entries() -> None:
    """PLC-17."""
    w = unpacked(primitive("r"))

    _apply(w, "r", 7)
    _apply(w, "r", -INFINITY)

    assert scores(w, "r") == {"n1": -INFINITY, "n2": 0}
    assert w.by_id["r"].table.mode(node(w, "n1")) is ProbeMode.NEVER


def test_a_missing_entry_starts_with_exactly_the_score() -> None:
    """PLC-17."""
    w = unpacked(primitive("r"), options={"symmetric-cluster": "false"})
    node(w, "n1").score = 100

    _apply(w, "r", 7)

    assert scores(w, "r") == {"n1": 7}


def test_missing_entry_inherits_node_probe_mode() -> None:
    """OVR-22, INP-73."""
    w = constrained(primitive("r"), "")
    resource, place = w.by_id["r"], w.nodes[0]
    del resource.table.scores[place]
    place.probe_mode = ProbeMode.NEVER
    location = Location("l", resource, Role.UNKNOWN, ProbeMode.ALWAYS, [(place, 5)])

    apply_location(w, resource, location)

    assert resource.table.mode(place) is ProbeMode.NEVER
    assert resource.table.scores[place] == 5


def test_group_score_goes_to_first_member() -> None:
    """PLC-18: later members get 0, which matters in an asymmetric cluster."""
    w = unpacked(_PAIR, options={"symmetric-cluster": "false"})

    _apply(w, "g", 7)

    assert [scores(w, name) for name in ("g", "a", "b")] == [
        {"n1": 7},
        {"n1": 7},
        {"n1": 0},
    ]


def test_non_colocated_members_each_get_score() -> None:
    """PLC-18."""
    apart = meta("g", collocated="false")
    w = unpacked(f'<group id="g">{apart}{primitive("a")}{primitive("b")}</group>')

    _apply(w, "g", 7)

    assert scores(w, "b") == {"n1": 7, "n2": 0}


def test_every_instance_gets_the_scores_of_its_clone() -> None:
    """PLC-19."""
    w = unpacked(f'<clone id="c">{primitive("r")}</clone>')

    _apply(w, "c", 7)

    assert [scores(w, name)["n1"] for name in ("c", "r:0", "r:1")] == [7, 7, 7]


def test_constraint_for_other_role_leaves_scores_unchanged() -> None:
    """PLC-16."""
    w = unpacked(primitive("r"))

    _apply(w, "r", 7, Role.PROMOTED)

    assert scores(w, "r") == {"n1": 0, "n2": 0}


def test_bundle_score_goes_to_containers_and_addresses() -> None:
    """PLC-19: a Promoted constraint also goes to the bundled clone."""
    w = unpacked(
        '<bundle id="b"><docker image="i"/><network ip-range-start="10.0.0.1"/>'
        f"{primitive('r')}</bundle>"
    )

    _apply(w, "b", 7)
    _apply(w, "b", 9, Role.PROMOTED)

    names = ("b", "b-docker-0", "b-ip-10.0.0.1", "b-0")
    assert [scores(w, name)["n1"] for name in names] == [7, 7, 7, 0]
    assert [each.role for each in w.by_id["b-clone"].locations] == [Role.PROMOTED]
