"""Node capacities."""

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


def test_capacity_is_integer_and_invalid_is_zero() -> None:
    """INP-24, PLC-140."""
    assert node(unpacked(nodes=_NODE), "n1").free == {"cpu": 4, "ram": 0}


def test_transient_capacity_overrides_configured() -> None:
    """INP-24."""
    w = unpacked(nodes=_NODE, status=_STATE)

    unpack_constraints(w)

    assert node(w, "n1").free == {"cpu": 8, "ram": 0}
