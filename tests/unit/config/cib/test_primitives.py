"""Reading CIB primitives and templates."""

import pytest

from clusterd.config.diagnostic import Code
from clusterd.model.cib import CibPrimitive
from tests.unit.config.cib.texts import DUMMY, cib, primitive, warned

TEMPLATE = """
<template id="t" class="ocf" provider="heartbeat" type="IPaddr2">
  <meta_attributes id="tm"><nvpair id="tm1" name="priority" value="1"/>
  </meta_attributes>
  <instance_attributes id="ti"/>
  <utilization id="tu"/>
  <operations>
    <op id="t1" name="monitor" interval="10s"/>
    <op id="t2" name="monitor" interval="20s" role="Promoted"/>
    <op id="t3" name="start" interval="0"/>
  </operations>
</template>"""


def merged(inside: str, attributes: str = "") -> CibPrimitive:
    """Read a primitive made from the template."""
    (read,) = cib(
        resources=f"{TEMPLATE}<primitive id='a' template='t' {attributes}>"
        f"{inside}</primitive>"
    ).resources
    assert isinstance(read, CibPrimitive)
    return read


def test_primitive_has_class_provider_and_type() -> None:
    """Covers INP-40."""
    read = primitive(f'<primitive id="a" {DUMMY}/>')

    assert (read.standard, read.provider, read.type) == ("ocf", "pacemaker", "Dummy")
    assert read.attributes == {
        "class": "ocf",
        "provider": "pacemaker",
        "type": "Dummy",
    }


def test_missing_provider_is_empty() -> None:
    assert primitive('<primitive id="a" class="lsb" type="x"/>').provider == ""


@pytest.mark.parametrize(
    ("text", "code"),
    [
        ('<primitive class="lsb" type="x"/>', Code.CIB_LACKS),
        ('<primitive id="a" type="x"/>', Code.CIB_LACKS),
        ('<primitive id="a" class="lsb"/>', Code.CIB_LACKS),
        ('<primitive id="a" template="none"/>', Code.CIB_REFERENCE),
    ],
)
def test_invalid_primitive_is_ignored_with_warning(text: str, code: Code) -> None:
    """Covers INP-39."""
    good = f'<primitive id="b" {DUMMY}/>'

    assert [each.id for each in cib(resources=text + good).resources] == ["b"]
    assert warned(resources=text + good) == [code]


def test_template_is_not_a_resource() -> None:
    """Covers INP-39."""
    read = cib(resources=TEMPLATE)

    assert read.resources == ()
    assert read.templates == ("t",)


def test_template_determines_the_agent() -> None:
    """Covers INP-51."""
    read = merged("", 'class="lsb" type="x" description="mine"')

    assert (read.standard, read.provider, read.type) == (
        "ocf",
        "heartbeat",
        "IPaddr2",
    )
    assert (read.id, read.template) == ("a", "t")
    assert "description" not in read.attributes


def test_own_blocks_follow_template_blocks() -> None:
    """Covers INP-51, INP-17."""
    read = merged("""<meta_attributes id="am"/><instance_attributes id="ai"/>
        <utilization id="au"/>""")

    assert [each.id for each in read.meta] == ["tm", "am"]
    assert [each.id for each in read.params] == ["ti", "ai"]
    assert [each.id for each in read.utilization] == ["tu", "au"]


@pytest.mark.parametrize("role", ["", 'role="Started"', 'role="Slave"'])
def test_own_operations_replace_same_name_and_role(role: str) -> None:
    """Covers INP-51."""
    read = merged(f"""<operations>
        <op id="a1" name="monitor" interval="33s" {role}/></operations>""")

    assert [each.id for each in read.operations] == ["a1", "t2", "t3"]


def test_template_operations_are_inherited() -> None:
    """Covers INP-51."""
    assert [each.id for each in merged("").operations] == ["t1", "t2", "t3"]


def test_operation_keeps_attributes_and_blocks() -> None:
    """Covers INP-90, INP-3."""
    (op,) = primitive(f"""<primitive id="a" {DUMMY}><operations>
        <op id="m" name="monitor" interval="10s" can_fail="1" role_after_failure="x">
          <meta_attributes id="mm"/><instance_attributes id="mi"/>
        </op></operations></primitive>""").operations

    assert op.id == "m"
    assert op.attributes == {"name": "monitor", "interval": "10s"}
    assert [each.id for each in op.meta] == ["mm"]
    assert [each.id for each in op.params] == ["mi"]


def test_operation_id_ref_is_resolved() -> None:
    """Covers INP-4."""
    text = f"""<primitive id="a" {DUMMY}><operations>
        <op id-ref="m"/></operations></primitive>
      <primitive id="b" {DUMMY}><operations>
        <op id="m" name="monitor" interval="7s"/></operations></primitive>"""

    first, second = cib(resources=text).primitives()

    assert first.operations == second.operations
