"""Reading CIB nodes, including obsolete node types."""

from clusterd.config.diagnostic import Code
from tests.unit.config.cib.texts import cib, warned


def test_node_has_name_type_score_and_blocks() -> None:
    """Covers INP-21, INP-23, INP-24."""
    (read,) = cib(
        nodes="""<node id="1" uname="n1" type="remote" score="5">
        <instance_attributes id="a"/><utilization id="u"/></node>"""
    ).nodes

    assert (read.id, read.name, read.type, read.score) == ("1", "n1", "remote", "5")
    assert [each.id for each in read.attributes] == ["a"]
    assert [each.id for each in read.utilization] == ["u"]


def test_unknown_node_type_is_kept() -> None:
    """Covers INP-21."""
    assert cib(nodes='<node id="1" uname="n" type="odd"/>').nodes[0].type == "odd"


def test_node_without_id_is_ignored() -> None:
    """Covers INP-21."""
    assert cib(nodes='<node uname="n1"/>').nodes == ()
    assert warned(nodes='<node uname="n1"/>') == [Code.CIB_LACKS]


def test_node_without_uname_is_named_by_id() -> None:
    assert cib(nodes='<node id="n1"/>').nodes[0].name == "n1"
    assert warned(nodes='<node id="n1"/>') == [Code.CIB_LACKS]


def test_normal_nodes_are_members() -> None:
    """The name of the type in the first schemas."""
    assert cib(nodes='<node id="1" uname="n" type="normal"/>').nodes[0].type == "member"


def test_ping_node_becomes_banned_member() -> None:
    """Covers INP-3."""
    read = cib(nodes='<node id="1" uname="gw" type="ping"/>')

    assert read.nodes[0].type == "member"
    (ban,) = read.constraints
    assert ban.kind == "rsc_location"
    assert ban.attributes == {
        "rsc-pattern": ".*",
        "node": "gw",
        "score": "-INFINITY",
        "resource-discovery": "never",
    }
