"""Reading CIB rules and their conditions."""

from clusterd.config.diagnostic import Code
from clusterd.model.cib import (
    DateExpression,
    Expression,
    Malformed,
    OperationExpression,
    ResourceExpression,
    Rule,
)
from tests.unit.config.cib.texts import constraints, warned


def rule(inside: str, attributes: str = 'score="5"') -> Rule:
    """Read the rule of a location."""
    (location,) = constraints(location_with(inside, attributes))
    assert location.rule is not None
    return location.rule


def location_with(inside: str, attributes: str = 'score="5"') -> str:
    """Return a location with one rule."""
    return f"""<rsc_location id="l" rsc="a">
        <rule id="r" {attributes}>{inside}</rule></rsc_location>"""


def test_rule_attributes_are_kept_without_defaults() -> None:
    read = rule("", 'score-attribute="s" role="Promoted" boolean-op="nor"')

    assert read == Rule(
        id="r", boolean_op="nor", score_attribute="s", role="Promoted", line=read.line
    )


def test_conditions_keep_their_order_and_kind() -> None:
    """INP-100: and fails on the first failure."""
    read = rule("""<expression attribute="a" operation="eq" value="v" type="integer"
          value-source="meta"/>
        <rsc_expression class="ocf" provider="p" type="t"/>
        <op_expression name="monitor" interval="10s"/>""")

    assert read.conditions == (
        Expression(
            attribute="a",
            operation="eq",
            value="v",
            type="integer",
            value_source="meta",
        ),
        ResourceExpression(standard="ocf", provider="p", type="t"),
        OperationExpression(name="monitor", interval="10s"),
    )


def test_date_expression_keeps_duration_and_spec_without_ids() -> None:
    """Covers INP-102, INP-103."""
    read = rule("""<date_expression operation="in_range" start="2020-01-01">
          <duration id="d" months="1"/></date_expression>
        <date_expression operation="date_spec"><date_spec id="s" hours="9-16"/>
        </date_expression>""")

    assert read.conditions == (
        DateExpression(
            operation="in_range", start="2020-01-01", duration={"months": "1"}
        ),
        DateExpression(operation="date_spec", spec={"hours": "9-16"}),
    )


def test_unknown_condition_becomes_malformed() -> None:
    """Covers INP-100."""
    (condition,) = rule("<weather/>").conditions

    assert isinstance(condition, Malformed)
    assert warned(constraints=location_with("<weather/>")) == [Code.CIB_ELEMENT]


def test_circular_rule_reference_terminates() -> None:
    text = '<rule id-ref="r"/>'

    current = rule(text)
    depth = 0
    while isinstance(current.conditions[0], Rule):
        current = current.conditions[0]
        depth += 1

    assert depth < 100
    assert isinstance(current.conditions[0], Malformed)
    assert warned(constraints=location_with(text)) == [Code.CIB_REFERENCE]
