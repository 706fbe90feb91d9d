"""Reading blocks of `<nvpair>`."""

from clusterd.config.diagnostic import Code
from clusterd.model.cib import Block
from tests.unit.config.cib.texts import DUMMY, cib, primitive, warned


def meta(*blocks: str) -> tuple[Block, ...]:
    """Read the meta attribute blocks of a primitive."""
    return primitive(f'<primitive id="a" {DUMMY}>{"".join(blocks)}</primitive>').meta


def test_blocks_keep_document_order() -> None:
    """Covers INP-17."""
    first, second = meta(
        '<meta_attributes id="m1" score="x"/>', '<meta_attributes id="m2"/>'
    )

    assert (first.id, first.score) == ("m1", "x")
    assert (second.id, second.score) == ("m2", None)


def test_first_pair_with_a_name_wins() -> None:
    """Covers INP-3."""
    (block,) = meta("""<meta_attributes id="m">
        <nvpair id="1" name="priority" value="1"/>
        <nvpair id="2" name="is-managed" value=""/>
        <nvpair id="3" name="priority" value="2"/></meta_attributes>""")

    assert block.pairs == (("priority", "1"), ("is-managed", ""))


def test_pair_without_value_is_ignored() -> None:
    (block,) = meta("""<meta_attributes id="m"><nvpair id="1" name="priority"/>
        <nvpair id="2" name="priority" value="2"/></meta_attributes>""")

    assert block.pairs == (("priority", "2"),)


def test_pair_without_name_warns() -> None:
    text = (
        '<cluster_property_set id="o"><nvpair id="1" value="2"/></cluster_property_set>'
    )

    assert cib(options=text).options[0].pairs == ()
    assert warned(options=text) == [Code.CIB_LACKS]


def test_referenced_pair_can_override_name() -> None:
    """Covers INP-4."""
    (block, _) = meta(
        """<meta_attributes id="m"><nvpair id-ref="p" name="priority"/>
        <nvpair id-ref="p"/></meta_attributes>""",
        """<meta_attributes id="n">
        <nvpair id="p" name="migration-threshold" value="3"/></meta_attributes>""",
    )

    assert block.pairs == (("priority", "3"), ("migration-threshold", "3"))


def test_referenced_block_includes_score_and_rules() -> None:
    """Covers INP-4."""
    text = f"""<primitive id="a" {DUMMY}><meta_attributes id-ref="m"/></primitive>
    <primitive id="b" {DUMMY}><meta_attributes id="m" score="7">
      <rule id="r"><date_expression operation="gt" start="2030-01-01"/></rule>
      <nvpair id="p" name="priority" value="3"/></meta_attributes></primitive>"""

    first, second = cib(resources=text).primitives()

    assert first.meta == second.meta
    assert first.meta[0].rules[0].id == "r"


def test_obsolete_meta_attributes_are_dropped() -> None:
    """Covers INP-3."""
    pair = '<nvpair id="p" name="restart-type" value="restart"/>'

    (block,) = meta(f'<meta_attributes id="m">{pair}</meta_attributes>')
    defaults = cib(
        more=f'<rsc_defaults><meta_attributes id="d">{pair}'
        "</meta_attributes></rsc_defaults>"
    )

    assert block.pairs == ()
    assert defaults.rsc_defaults[0].pairs == ()
