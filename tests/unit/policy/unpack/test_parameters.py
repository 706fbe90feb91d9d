"""Evaluating resource parameters for a node."""

from clusterd.policy.unpack.parameters import parameters
from tests.unit.policy.unpack.builders import node, params, primitive, unpacked

_BY_NODE = """<instance_attributes id="x">
  <rule id="xr">
    <expression id="xe" attribute="#uname" operation="eq" value="n2"/>
  </rule>
  <nvpair id="x1" name="port" value="2"/>
</instance_attributes>"""


def test_own_parameters_come_before_those_of_ancestors() -> None:
    """INP-85."""
    member = primitive("r", params("r", port="1"))
    w = unpacked(f'<group id="g">{params("g", port="9", ip="x")}{member}</group>')

    assert parameters(w, w.by_id["r"], None) == {"port": "1", "ip": "x"}


def test_parameter_rules_see_node_attributes() -> None:
    """INP-85."""
    w = unpacked(primitive("r", _BY_NODE))
    resource = w.by_id["r"]

    assert parameters(w, resource, node(w, "n2")) == {"port": "2"}
    assert parameters(w, resource, node(w, "n1")) == {}
    assert parameters(w, resource, None) == {}
