"""What nodes have to give."""

from clusterd.policy.unpack.configuration import unpack_constraints
from tests.unit.policy.unpack.builders import node, unpacked

_NODE = (
    '<node id="1" uname="n1"><utilization id="u">'
    '<nvpair id="c" name="cpu" value="4"/><nvpair id="r" name="ram" value="x"/>'
    "</utilization></node>"
)
_STATE = (
    '<node_state id="1" uname="n1"><transient_attributes id="1"><utilization id="t">'
    '<nvpair id="d" name="cpu" value="8"/></utilization></transient_attributes>'
    "</node_state>"
)


def test_capacity_is_read_as_integers() -> None:
    """INP-24, PLC-140: invalid ones are nothing."""
    assert node(unpacked(nodes=_NODE), "n1").free == {"cpu": 4, "ram": 0}


def test_what_the_status_reports_overrides() -> None:
    """INP-24."""
    w = unpacked(nodes=_NODE, status=_STATE)

    unpack_constraints(w)

    assert node(w, "n1").free == {"cpu": 8, "ram": 0}
