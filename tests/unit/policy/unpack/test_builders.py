"""Building primitives, groups and clones."""

from clusterd.policy.unpack.builders import new_instance
from tests.unit.policy.unpack.builders import (
    ids,
    meta,
    node,
    primitive,
    scores,
    unpacked,
)

_LSB = 'class="lsb" type="x"'


def test_instances_and_their_members_carry_numbers() -> None:
    """INP-39."""
    group = f'<group id="g">{primitive("a")}{primitive("b")}</group>'
    w = unpacked(f'<clone id="c">{group}</clone>')

    assert ids(w.by_id["c"].children) == ["g:0", "g:1"]
    assert ids(w.by_id["g:1"].children) == ["a:1", "b:1"]
    assert w.by_id["b:1"].base_id == "b"


def test_clone_max_defaults_to_node_count() -> None:
    """PLC-81: clone-max 0 still creates one removed instance."""
    none = meta("d", clone_max="0")
    w = unpacked(
        f'<clone id="c">{primitive("r")}</clone>'
        f'<clone id="d">{none}{primitive("s")}</clone>'
    )

    assert w.by_id["c"].clone_max == 2
    assert [each.removed for each in w.by_id["d"].children] == [True]


def test_several_instances_per_node_are_unique_if_agent_allows() -> None:
    """INP-43."""
    values = {"clone_max": "4", "clone_node_max": "2"}
    w = unpacked(
        f'<clone id="c">{meta("c", **values)}{primitive("r")}</clone>'
        f'<clone id="d">{meta("d", **values)}{primitive("s", agent=_LSB)}</clone>'
    )

    unique, anonymous = w.by_id["c"], w.by_id["d"]
    assert unique.unique
    assert w.by_id["r:0"].unique
    assert not anonymous.unique
    assert (anonymous.clone_node_max, anonymous.clone_max) == (1, 2)


def test_promotable_clone_needs_ocf_agent() -> None:
    """INP-43."""
    promotable = meta("c", promotable="true")
    w = unpacked(
        f'<clone id="c">{promotable}{primitive("r", agent=_LSB)}</clone>'
        + primitive("s")
    )

    assert ids(w.resources) == ["s"]
    assert "cannot be promoted" in w.notices[0]


def test_resources_sort_by_priority_then_document_order() -> None:
    """PLC-28."""
    w = unpacked(
        primitive("a") + primitive("b", meta("b", priority="5")) + primitive("c")
    )

    assert ids(w.resources) == ["b", "a", "c"]


def test_symmetric_cluster_allows_every_node_with_its_score() -> None:
    """PLC-5."""
    nodes = '<node id="1" uname="n1" score="7"/><node id="2" uname="n2"/>'
    text = f'<group id="g">{primitive("a")}</group>'

    assert scores(unpacked(text, nodes=nodes), "a") == {"n1": 7, "n2": 0}
    asymmetric = unpacked(text, options={"symmetric-cluster": "false"})
    assert scores(asymmetric, "a") == {}


def test_guest_connection_is_allowed_in_asymmetric_cluster() -> None:
    """PLC-7."""
    w = unpacked(
        primitive("vm", meta("vm", remote_node="g")),
        options={"symmetric-cluster": "false"},
    )

    assert scores(w, "g") == {"g": 0, "n1": 0, "n2": 0}


def test_instance_beyond_clone_max_is_removed() -> None:
    """HIS-22."""
    w = unpacked(f'<clone id="c">{primitive("r")}</clone>')
    node(w, "n1").score = -5

    instance = new_instance(w, w.by_id["c"])

    assert instance.id == "r:2"
    assert instance.removed
    assert w.by_id["r:2"] is instance
    assert scores(w, "r:2") == {"n1": -5, "n2": 0}
