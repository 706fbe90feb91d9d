"""Combining conditions in rules."""

import pytest

from clusterd.model.cib import Expression, Malformed, Rule
from clusterd.policy.unpack.rules import rules_pass
from clusterd.policy.world.enums import NodeKind
from clusterd.policy.world.node import Node
from tests.unit.policy.unpack.builders import unpacked

_NODE = Node(id="1", name="n1", kind=NodeKind.CLUSTER, score=0, attributes={"a": "1"})
_TRUE = Expression(attribute="a", operation="defined")
_FALSE = Expression(attribute="b", operation="defined")


@pytest.mark.parametrize(
    ("rule", "passing"),
    [
        pytest.param(Rule(), True, id="no condition"),
        pytest.param(Rule(conditions=(_TRUE, _FALSE)), False, id="and by default"),
        pytest.param(Rule(boolean_op="or", conditions=(_FALSE, _TRUE)), True, id="or"),
        pytest.param(
            Rule(boolean_op="or", conditions=(_FALSE, Rule(conditions=(_TRUE,)))),
            True,
            id="nested",
        ),
        pytest.param(Rule(boolean_op="xor", conditions=(_TRUE,)), False, id="xor"),
        pytest.param(
            Rule(boolean_op="or", conditions=(Malformed(text="?"),)),
            False,
            id="malformed",
        ),
        pytest.param(Rule(boolean_op="or"), True, id="or without condition"),
    ],
)
def test_boolean_op_combines_conditions(
    rule: Rule,
    passing: bool,  # noqa: FBT001  # The expectation itself.
) -> None:
    """INP-100."""
    assert rules_pass(unpacked(), [rule], node=_NODE) is passing


def test_all_rules_of_a_block_must_pass() -> None:
    """INP-17."""
    rules = [Rule(conditions=(_TRUE,)), Rule(conditions=(_FALSE,))]

    assert not rules_pass(unpacked(), rules, node=_NODE)
