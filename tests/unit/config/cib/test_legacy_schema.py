"""Schemas 1 and 2 are rewritten as Pacemaker 2's `cibadmin --upgrade` does."""

import pytest

from clusterd.config.cib.convert import import_cib
from clusterd.model.cib import Block, Cib, CibPrimitive
from tests.unit.config.cib.texts import DUMMY, cib, text_of


def option(name: str, value: str) -> str:
    """Return the options with one of them set."""
    return (
        '<cluster_property_set id="o">'
        f'<nvpair id="p" name="{name}" value="{value}"/></cluster_property_set>'
    )


def old(schema: str = "pacemaker-1.2", **sections: str) -> Cib:
    """Read an old CIB."""
    return cib(attributes=f'validate-with="{schema}"', **sections)


def with_op(inside: str, attributes: str, before: str = "") -> CibPrimitive:
    """Read an old primitive with one operation."""
    (read,) = old(
        resources=f"""<primitive id="a" {DUMMY}>{before}<operations>
        <op id="m" {attributes}>{inside}</op></operations></primitive>"""
    ).primitives()
    return read


def test_old_option_names_are_renamed() -> None:
    read = old(options=option("no_quorum_policy", "ignore"))
    renamed = old(options=option("transition_idle_timeout", "60s"))

    assert read.options[0].pairs == (("no-quorum-policy", "ignore"),)
    assert renamed.options[0].pairs == (("cluster-delay", "60s"),)


@pytest.mark.parametrize("schema", ["pacemaker-3.0", "pacemaker-4.0", "none"])
def test_later_schemas_are_unchanged(schema: str) -> None:
    read = old(schema, options=option("no_quorum_policy", "ignore"))

    assert read.options[0].pairs == (("no_quorum_policy", "ignore"),)


def test_default_options_become_lowest_precedence_defaults() -> None:
    """Covers INP-17."""
    defaults = """<rsc_defaults><meta_attributes id="d" score="-INFINITY"/>
        </rsc_defaults>"""

    read = old(options=option("default-resource-stickiness", "50"), more=defaults)

    assert [(each.score, each.pairs) for each in read.rsc_defaults] == [
        ("-INFINITY", (("resource-stickiness", "50"),)),
        ("-INFINITY", ()),
    ]
    assert read.options[0].pairs == ()


def test_defaults_win_over_an_old_option_in_the_bootstrap_options() -> None:
    options = option("default-resource-stickiness", "100")
    defaults = """<rsc_defaults><meta_attributes id="d">
        <nvpair id="s" name="resource-stickiness" value="5"/>
        </meta_attributes></rsc_defaults>"""

    text = text_of(
        attributes='validate-with="pacemaker-1.2"',
        options=options.replace('"o"', '"cib-bootstrap-options"'),
        more=defaults,
    )

    assert import_cib(text).configuration.resource_defaults.stickiness == 5


def test_default_action_timeout_becomes_operation_default() -> None:
    read = old(options=option("default-action-timeout", "33s"))

    assert read.op_defaults[0].pairs == (("timeout", "33s"),)


@pytest.mark.parametrize("task", ["start", "promote"])
def test_requires_of_start_moves_to_resource(task: str) -> None:
    read = with_op(
        "", f'name="{task}" requires="nothing"', before='<meta_attributes id="own"/>'
    )

    assert read.operations[0].attributes == {"name": task}
    assert read.meta[0].pairs == (("requires", "nothing"),)
    assert read.meta[0].score == "-INFINITY"
    assert read.meta[1].id == "own"


def test_requires_of_other_operations_is_dropped() -> None:
    read = with_op("", 'name="monitor" requires="nothing"')

    assert read.operations[0].attributes == {"name": "monitor"}
    assert read.meta == ()


def test_operation_settings_move_from_parameters_to_meta() -> None:
    read = with_op(
        """<instance_attributes id="i"><nvpair id="1" name="timeout" value="9s"/>
        <nvpair id="2" name="OCF_CHECK_LEVEL" value="10"/>
        <nvpair id="3" name="requires" value="quorum"/></instance_attributes>""",
        'name="monitor"',
    )

    (op,) = read.operations
    assert pairs(op.meta) == [(("timeout", "9s"),)]
    assert pairs(op.params) == [(("OCF_CHECK_LEVEL", "10"),)]


def test_nested_primitives_are_upgraded() -> None:
    op = '<operations><op id="{0}-s" name="start" requires="quorum"/></operations>'
    written = {
        name: f'<primitive id="{name}" {DUMMY}>{op.format(name)}</primitive>'
        for name in "abcd"
    }
    read = old(
        resources=f"""<group id="g">{written["a"]}</group>
        <clone id="c1">{written["b"]}</clone>
        <clone id="c2"><group id="h">{written["c"]}</group></clone><clone id="c3"/>
        <bundle id="u"><docker image="i"/>{written["d"]}</bundle><bundle id="v"/>"""
    )

    assert [pairs(each.meta) for each in read.primitives()] == [
        [(("requires", "quorum"),)]
    ] * 4


def pairs(blocks: tuple[Block, ...]) -> list[tuple[tuple[str, str], ...]]:
    return [each.pairs for each in blocks]
