"""Configured, remote and guest nodes."""

import pytest

from clusterd.policy.unpack.nodes import node_rank
from clusterd.policy.world.enums import NodeKind
from tests.unit.policy.unpack.builders import meta, node, primitive, unpacked

_REMOTE = 'class="ocf" provider="pacemaker" type="remote"'


@pytest.mark.parametrize(
    ("first", "second"),
    [
        pytest.param("node2", "node10", id="digits compare as numbers"),
        pytest.param("node", "node1", id="a prefix comes first"),
        pytest.param("Alpha", "beta", id="case does not matter"),
        pytest.param("n1", "n01", id="of equal numbers the shorter first"),
    ],
)
def test_nodes_sort_in_natural_order(first: str, second: str) -> None:
    """INP-20."""
    assert node_rank(first) < node_rank(second)


def test_unknown_node_type_stops_reading() -> None:
    """INP-21."""
    w = unpacked(
        nodes='<node id="1" uname="a"/><node id="2" uname="b" type="moon"/>'
        '<node id="3" uname="c"/>'
    )

    assert [each.name for each in w.nodes] == ["a"]


def test_every_node_has_built_in_attributes() -> None:
    """INP-23."""
    w = unpacked(options={"cluster-name": "prod"})

    assert node(w, "N1").attributes == {
        "#uname": "n1",
        "#id": "1",
        "#is_dc": "true",
        "#kind": "cluster",
        "#cluster-name": "prod",
        "#site-name": "prod",
    }


def test_site_name_comes_from_node_attribute() -> None:
    """INP-23."""
    w = unpacked(
        nodes='<node id="1" uname="n1"><instance_attributes id="a">'
        '<nvpair id="b" name="site-name" value="west"/></instance_attributes></node>'
    )

    assert node(w, "n1").attributes["#site-name"] == "west"


def test_startup_fencing_makes_unseen_node_unclean() -> None:
    """INP-30."""
    trusting = unpacked(options={"startup-fencing": "false"})

    assert node(unpacked(), "n1").unclean
    assert not node(trusting, "n1").unclean


def test_remote_resource_creates_unclean_node() -> None:
    """INP-22, HIS-111."""
    w = unpacked(primitive("r1", agent=_REMOTE))

    remote = node(w, "r1")
    assert remote.kind is NodeKind.REMOTE
    assert remote.connection is w.by_id["r1"]
    assert remote.unclean
    assert remote.attributes["#kind"] == "remote"


def test_remote_node_meta_creates_guest_and_connection() -> None:
    """INP-22."""
    guest = meta("vm", remote_node="g1", remote_addr="192.0.2.1")
    w = unpacked(primitive("vm", guest) + primitive("after"))

    connection = w.by_id["g1"]
    assert [each.id for each in w.resources] == ["vm", "after", "g1"]
    assert connection.launcher is w.by_id["vm"]
    assert w.by_id["vm"].launched == [connection]
    assert not connection.allow_migrate
    assert not node(w, "g1").unclean
    assert node(w, "g1").attributes["#kind"] == "container"


def test_no_guest_is_created_if_id_is_taken() -> None:
    """INP-22."""
    w = unpacked(primitive("vm", meta("vm", remote_node="g1")) + primitive("g1"))

    assert w.node("g1") is None
