"""Schemas 1 and 2, as `cibadmin --upgrade` of Pacemaker 2 rewrites them."""

import pytest

from clusterd.model.cib import Block, Cib, CibPrimitive
from tests.unit.config.cib.texts import DUMMY, cib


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


def test_underscores_became_hyphens() -> None:
    """And one option found a better name."""
    read = old(options=option("no_quorum_policy", "ignore"))
    renamed = old(options=option("transition_idle_timeout", "60s"))

    assert read.options[0].pairs == (("no-quorum-policy", "ignore"),)
    assert renamed.options[0].pairs == (("cluster-delay", "60s"),)


@pytest.mark.parametrize("schema", ["pacemaker-3.0", "pacemaker-4.0", "none"])
def test_later_schemas_are_left_alone(schema: str) -> None:
    """There an unknown option is an unknown option."""
    read = old(schema, options=option("no_quorum_policy", "ignore"))

    assert read.options[0].pairs == (("no_quorum_policy", "ignore"),)


def test_default_options_became_defaults_that_others_outrank() -> None:
    """INP-17: the lowest score, and the first of those."""
    defaults = """<rsc_defaults><meta_attributes id="d" score="-INFINITY"/>
        </rsc_defaults>"""

    read = old(options=option("default-resource-stickiness", "50"), more=defaults)

    assert [(each.score, each.pairs) for each in read.rsc_defaults] == [
        ("-INFINITY", (("resource-stickiness", "50"),)),
        ("-INFINITY", ()),
    ]


def test_the_default_timeout_became_one_of_operations() -> None:
    """It was an option of the cluster."""
    read = old(options=option("default-action-timeout", "33s"))

    assert read.op_defaults[0].pairs == (("timeout", "33s"),)


@pytest.mark.parametrize("task", ["start", "promote"])
def test_what_start_requires_the_resource_requires(task: str) -> None:
    """What the resource says itself outranks it."""
    read = with_op(
        "", f'name="{task}" requires="nothing"', before='<meta_attributes id="own"/>'
    )

    assert read.operations[0].attributes == {"name": task}
    assert read.meta[0].pairs == (("requires", "nothing"),)
    assert read.meta[0].score == "-INFINITY"
    assert read.meta[1].id == "own"


def test_what_other_operations_require_is_forgotten() -> None:
    """Only a start needs something."""
    read = with_op("", 'name="monitor" requires="nothing"')

    assert read.operations[0].attributes == {"name": "monitor"}
    assert read.meta == ()


def test_settings_among_the_parameters_of_an_operation_are_meta_attributes() -> None:
    """The agent's own parameters stay."""
    read = with_op(
        """<instance_attributes id="i"><nvpair id="1" name="timeout" value="9s"/>
        <nvpair id="2" name="OCF_CHECK_LEVEL" value="10"/>
        <nvpair id="3" name="requires" value="quorum"/></instance_attributes>""",
        'name="monitor"',
    )

    (op,) = read.operations
    assert pairs(op.meta) == [(("timeout", "9s"),)]
    assert pairs(op.params) == [(("OCF_CHECK_LEVEL", "10"),)]


def test_every_primitive_is_rewritten_wherever_it_is() -> None:
    """In groups, in clones of either, in bundles."""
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
    """Return what the blocks say."""
    return [each.pairs for each in blocks]
