"""Every element and attribute of a CIB is imported or named in the report."""

from collections.abc import Iterator

import pytest
from lxml import etree

from clusterd.config.cib.convert import import_cib
from clusterd.config.cib.convert_coverage import USED
from clusterd.config.import_report import Disposition
from tests.unit.config.cib.texts import DUMMY, text_of

FULL = f"""\
<cib><configuration>
<crm_config><cluster_property_set id="o">
  <nvpair id="o1" name="batch-limit" value="5"/>
</cluster_property_set></crm_config>
<nodes><node id="1" uname="n1" type="member" score="3">
  <utilization id="u"><nvpair id="u1" name="cpu" value="2"/></utilization>
</node></nodes>
<resources>
  <template id="t" {DUMMY}/>
  <primitive id="a" template="t">
    <instance_attributes id="a-p">
      <rule id="r" boolean-op="or">
        <expression id="r1" attribute="x" operation="eq" value="y" type="string"
          value-source="param"/>
        <date_expression id="r2" operation="in_range" start="2020-01-01">
          <duration id="r3" years="1"/></date_expression>
        <date_expression id="r4" operation="date_spec">
          <date_spec id="r5" hours="9-16"/></date_expression>
      </rule>
      <nvpair id="a-p1" name="fake" value="1"/>
    </instance_attributes>
    <operations><op id="a-m" name="monitor" interval="5" timeout="7"/></operations>
  </primitive>
  <clone id="c"><group id="g"><primitive id="b" {DUMMY}/></group></clone>
  <master id="m"><primitive id="d" {DUMMY}/></master>
  <primitive id="f" class="stonith" type="fence_xvm"/>
  <bundle id="box"><podman image="i"/>
    <network><port-mapping id="pm" port="80" internal-port="81"/></network>
    <storage><storage-mapping id="sm" source-dir="/a" target-dir="/b" options="ro"/>
    </storage></bundle>
</resources>
<constraints>
  <rsc_location id="l" rsc="m" node="n1" score="5" role="Promoted"
    resource-discovery="never"/>
  <rsc_location id="lr" rsc-pattern="a.*"><rule id="lr1" score="4" role="Promoted">
    <expression id="lr2" attribute="x" operation="defined"/></rule>
    <lifetime><rule id="lr3"><expression id="lr4" attribute="y" operation="defined"/>
    </rule></lifetime></rsc_location>
  <rsc_colocation id="co" rsc="a" with-rsc="m" with-rsc-role="Promoted" score="9"
    node-attribute="rack" influence="false"/>
  <rsc_order id="or" first="m" first-action="promote" then="a" then-action="start"
    kind="Optional" symmetrical="false" require-all="false"/>
  <rsc_order id="os"><resource_set id="s" sequential="false" action="stop">
    <resource_ref id="a"/><resource_ref id="c"/></resource_set></rsc_order>
  <rsc_ticket id="ti" ticket="site" rsc="m" rsc-role="Promoted" loss-policy="demote"/>
</constraints>
<fencing-topology><fencing-level id="fl" index="2" target="n1" devices="f"/>
</fencing-topology>
<rsc_defaults><meta_attributes id="rd">
  <nvpair id="rd1" name="priority" value="1"/></meta_attributes></rsc_defaults>
<op_defaults><meta_attributes id="od">
  <rule id="od0"><rsc_expression id="od2" class="ocf" provider="p" type="T"/>
    <op_expression id="od3" name="monitor" interval="5s"/></rule>
  <nvpair id="od1" name="timeout" value="9s"/></meta_attributes></op_defaults>
<tags><tag id="tag"><obj_ref id="a"/></tag></tags>
<alerts><alert id="al" path="/bin/alert"><select><select_nodes/></select>
  <recipient id="re" value="me"/></alert></alerts>
</configuration></cib>""".encode()
"""A CIB in which everything except the ids has an effect."""


def outcome(root: etree._Element) -> object:
    """Return the configuration and the report's texts."""
    found = import_cib(etree.tostring(root))
    return found.configuration, sorted(each.text for each in found.report)


def variants() -> Iterator[tuple[etree._Element, etree._Element]]:
    """Yield a fresh document and one of its elements, for every element."""
    for number in range(1, sum(1 for _ in etree.fromstring(FULL).iter())):
        root = etree.fromstring(FULL)
        yield root, list(root.iter())[number]


def left(**sections: str) -> str:
    """Import a CIB and return what the report names as not imported."""
    report = import_cib(text_of(**sections)).report
    return "\n".join(e.text for e in report if e.disposition is Disposition.LEFT)


def test_supported_cib_has_nothing_left_behind() -> None:
    found = import_cib(FULL)

    assert not found.errors
    assert [e.text for e in found.report if e.disposition is Disposition.LEFT] == []


def test_unknown_attribute_is_imported_or_reported_on_every_element() -> None:
    root = etree.fromstring(FULL)
    names = [f"unknown-{number}-" for number, _ in enumerate(root.iter())]
    for name, each in zip(names, root.iter(), strict=True):
        each.set(name, "1")

    found = repr(outcome(root))

    assert [name for name in names if name not in found] == []


def test_unknown_child_is_reported_in_every_element() -> None:
    root = etree.fromstring(FULL)
    parents = list(root.iter())
    for number, each in enumerate(parents * 2):  # More than the reader's warnings.
        etree.SubElement(each, f"unknown-{number}")

    found = repr(outcome(root))

    assert [n for n in range(len(parents) * 2) if f"<unknown-{n}>" not in found] == []


@pytest.mark.long
def test_every_attribute_listed_as_used_changes_the_result_or_the_report() -> None:
    before = outcome(etree.fromstring(FULL))
    silent = set()
    for root, element in variants():
        for name in {*element.attrib, *USED.get(element.tag, "").split()} - {"id"}:
            old = element.get(name)
            element.set(name, "0" if old == "1" else "1")
            if outcome(root) == before:
                silent.add((element.tag, name))
            if old is None:
                del element.attrib[name]
            else:
                element.set(name, old)

    assert silent == SAME_AS_ABSENT


SAME_AS_ABSENT = {
    ("resource_set", "require-all"),
    ("rsc_order", "symmetrical"),
    ("cluster_property_set", "score"),
    ("instance_attributes", "score"),
    ("meta_attributes", "score"),
    ("utilization", "score"),
}
"""Flags that are true by default, and scores of blocks that have no competitor."""

A = f'<primitive id="a" {DUMMY}/>'
RULE = '<rule id="r" score="1"><expression id="e" attribute="x" operation="defined"/></rule>'  # noqa: E501


def meta(pairs: str) -> str:
    """Return a primitive with these meta attributes."""
    block = f'<meta_attributes id="m">{pairs}</meta_attributes>'
    return f'<primitive id="a" {DUMMY}>{block}</primitive>'


@pytest.mark.parametrize(
    ("sections", "named"),
    [
        ({"attributes": 'remote-tls-port="1234"'}, "`remote-tls-port`"),
        ({"more": f"<resources>{A}</resources>"}, "can have only one"),
        ({"resources": f'<template id="t" {DUMMY}/>'}, "unused template `t`"),
        ({"resources": meta('<nvpair id="p" name="x"/>')}, "`x` has no value"),
        ({"resources": meta('<nvpair name="x" value="1"/>' * 2)}, "already set"),
        ({"resources": meta('<nvpair name="restart-type" value="1"/>')}, "obsolete"),
        (
            {"resources": f'<clone id="c">{A}<primitive id="b" {DUMMY}/></clone>'},
            "`<primitive>` `b`",
        ),
        (
            {
                "resources": A,
                "constraints": '<rsc_location id="l" rsc="a" node="n" score="1">'
                f"{RULE}</rsc_location>",
            },
            "`<rule>` `r`",
        ),
        (
            {
                "resources": A + '<primitive id="old" class="upstart" type="x"/>',
                "constraints": '<rsc_order id="o" first="old" then="a"/>',
            },
            "rsc_order `o`",
        ),
        (
            {
                "options": '<cluster_property_set id="o"><nvpair id="p"'
                ' name="migration-limit" value="2"/></cluster_property_set>'
            },
            "`migration-limit` has no effect",
        ),
    ],
)
def test_ignored_part_is_named(sections: dict[str, str], named: str) -> None:
    assert named in left(**sections)
