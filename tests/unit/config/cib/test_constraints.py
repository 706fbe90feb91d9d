"""Reading CIB constraints, resource sets and lifetimes."""

from clusterd.config.diagnostic import Code
from clusterd.model.cib import DateExpression, Expression, Rule
from tests.unit.config.cib.texts import constraints, warned

UNTIL = """<lifetime><rule id="lr" score="INFINITY">
    <date_expression operation="lt" end="2030-01-01"/></rule></lifetime>"""
DATE = DateExpression(operation="lt", end="2030-01-01")


def test_attributes_are_kept_as_strings() -> None:
    """Covers INP-12."""
    (read,) = constraints('<rsc_colocation id="c" rsc="a" with-rsc="b" score="x"/>')

    assert (read.kind, read.id) == ("rsc_colocation", "c")
    assert read.attributes == {"rsc": "a", "with-rsc": "b", "score": "x"}
    assert read.line == 6


def test_constraints_without_id_or_of_unknown_kind_are_ignored() -> None:
    """INP-116."""
    text = '<rsc_order first="a" then="b"/><rsc_wish id="w"/>'

    assert constraints(text) == ()
    assert set(warned(constraints=text)) == {Code.CIB_LACKS, Code.CIB_ELEMENT}


def test_sets_keep_order_and_resolve_references() -> None:
    """Covers INP-4."""
    text = """
    <rsc_order id="o"><resource_set id-ref="s"/><resource_set id="t"/></rsc_order>
    <rsc_colocation id="c"><resource_set id="s" sequential="false">
      <resource_ref id="b"/><resource_ref/><resource_ref id="a"/></resource_set>
    </rsc_colocation>"""

    order, colocation = constraints(text)

    assert [each.id for each in order.sets] == ["s", "t"]
    assert order.sets[0] == colocation.sets[0]
    assert order.sets[0].members == ("b", "a")
    assert order.sets[0].get("sequential") == "false"


def test_each_top_level_rule_becomes_a_constraint() -> None:
    """Covers INP-3."""
    read = constraints("""<rsc_location id="l" rsc="a" resource-discovery="never">
        <rule id="r1" score="1"><rule id="deep"/></rule><rule id="r2" score="2"/>
        </rsc_location>""")

    assert [(each.id, each.rule and each.rule.id) for each in read] == [
        ("l-r1", "r1"),
        ("l-r2", "r2"),
    ]
    assert all(each.get("resource-discovery") == "never" for each in read)


def test_single_rule_keeps_constraint_id() -> None:
    (read,) = constraints('<rsc_location id="l" rsc="a"><rule id="r"/></rsc_location>')

    assert read.id == "l"


def test_lifetime_is_combined_with_rule() -> None:
    """Covers INP-3."""
    (read,) = constraints(f"""<rsc_location id="l" rsc="a">
        <rule id="r" score="5" role="Promoted" boolean-op="or">
        <expression attribute="x" operation="defined"/></rule>{UNTIL}</rsc_location>""")

    assert read.rule is not None
    assert (read.rule.score, read.rule.role) == ("5", "Promoted")
    assert read.rule.boolean_op == "and"
    own, during = read.rule.conditions
    assert isinstance(own, Rule)
    assert own.conditions == (Expression(attribute="x", operation="defined"),)
    assert (own.boolean_op, own.score, own.role) == ("or", None, None)
    assert isinstance(during, Rule)
    assert during.boolean_op == "or"


def test_lifetime_turns_node_and_score_into_rule() -> None:
    """Covers INP-3, INP-108."""
    (read,) = constraints(
        f'<rsc_location id="l" rsc="a" node="n1" score="7">{UNTIL}</rsc_location>'
    )

    assert read.attributes == {"rsc": "a"}
    assert read.rule is not None
    assert read.rule.score == "7"
    here, during = read.rule.conditions
    assert here == Expression(attribute="#uname", operation="eq", value="n1")
    assert isinstance(during, Rule)
    (limit,) = during.conditions
    assert isinstance(limit, Rule)
    assert limit.conditions == (DATE,)


def test_empty_lifetime_is_ignored() -> None:
    (read,) = constraints(
        '<rsc_location id="l" rsc="a" node="n1" score="7"><lifetime/></rsc_location>'
    )

    assert read.get("node") == "n1"
    assert read.rule is None


def test_lifetime_of_colocation_or_order_is_dropped() -> None:
    """Covers INP-3."""
    read = constraints(
        f'<rsc_order id="o" first="a" then="b">{UNTIL}</rsc_order>'
        f'<rsc_colocation id="c" rsc="a" with-rsc="b">{UNTIL}</rsc_colocation>'
    )

    assert [each.rule for each in read] == [None, None]
