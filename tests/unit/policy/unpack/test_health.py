"""Node health as constraints."""

from clusterd.model.score import INFINITY
from tests.unit.policy.unpack.builders import constrained, meta, primitive

_SICK = (
    '<node id="1" uname="n1"><instance_attributes id="a">'
    '<nvpair id="b" name="#health-disk" value="red"/>'
    '<nvpair id="c" name="#health-cpu" value="green"/>'
    '</instance_attributes></node><node id="2" uname="n2"/>'
)


def test_red_node_is_banned_unless_resource_allows_unhealthy() -> None:
    """INP-60."""
    w = constrained(
        primitive("r") + primitive("s", meta("s", allow_unhealthy_nodes="true")),
        "",
        nodes=_SICK,
        options={"node-health-strategy": "migrate-on-red"},
    )

    assert [
        (each.resource.id, [(node.name, score) for node, score in each.scores])
        for each in w.locations
    ] == [("r", [("n1", -INFINITY)])]


def test_progressive_health_adds_to_base() -> None:
    """INP-60."""
    w = constrained(
        primitive("r"),
        "",
        nodes=_SICK,
        options={
            "node-health-strategy": "progressive",
            "node-health-base": "10",
            "node-health-red": "-3",
        },
    )

    assert [each.scores[0][1] for each in w.locations] == [7, 10]


def test_health_is_ignored_without_strategy() -> None:
    """INP-60."""
    assert constrained(primitive("r"), "", nodes=_SICK).locations == []
