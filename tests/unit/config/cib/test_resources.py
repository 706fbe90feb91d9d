"""Reading CIB groups, clones and bundles."""

import pytest

from clusterd.config.cib.errors import CibError
from clusterd.config.diagnostic import Code
from clusterd.model.cib import (
    CibBundle,
    CibClone,
    CibGroup,
    CibPrimitive,
    PortMapping,
    StorageMapping,
)
from tests.unit.config.cib.texts import (
    DUMMY,
    bundle,
    cib,
    clone,
    constraints,
    group,
    refused,
    text_of,
    warned,
)

A = f'<primitive id="a" {DUMMY}/>'
B = f'<primitive id="b" {DUMMY}/>'
OLD = '<primitive id="old" class="upstart" type="x"/>'


def test_resources_keep_document_order() -> None:
    """Covers INP-39."""
    text = f"""<bundle id="4"/><clone id="3">{A}</clone><group id="2">{B}</group>
        <primitive id="1" {DUMMY}/>"""

    read = cib(resources=text).resources

    assert [type(each) for each in read] == [
        CibBundle,
        CibClone,
        CibGroup,
        CibPrimitive,
    ]


def test_group_keeps_member_order() -> None:
    """Covers INP-52."""
    read = group(f'<group id="g" description="d">{B}{A}<meta_attributes/></group>')

    assert [each.id for each in read.members] == ["b", "a"]
    assert read.attributes == {"description": "d"}
    assert len(read.meta) == 1


def test_empty_group_is_kept() -> None:
    """Covers INP-52."""
    assert group('<group id="g"/>').members == ()


def test_clone_uses_first_child() -> None:
    """Covers INP-52."""
    read = clone(f'<clone id="c"><group id="g">{A}</group>{B}</clone>')

    assert isinstance(read.child, CibGroup)
    assert read.child.members[0].id == "a"


def test_master_is_always_promotable() -> None:
    """Covers INP-3, INP-40."""
    read = clone(f"""<master id="m"><meta_attributes id="mm">
        <nvpair id="p" name="promotable" value="false"/></meta_attributes>{A}
        </master>""")

    assert read.attributes["promotable"] == "true"
    assert read.child is not None


def test_bundle_has_engine_network_storage_and_child() -> None:
    """Covers INP-70, INP-74."""
    read = bundle(f"""<bundle id="b"><podman image="i" replicas="2"/>
        <network control-port="3121" ip-range-start="10.0.0.1">
          <port-mapping id="p1" port="80" internal-port="8080"/>
          <port-mapping id="p2" range="1-9"/>
        </network>
        <storage><storage-mapping id="s" source-dir="/a" target-dir="/b" options="rw"/>
        </storage>{A}</bundle>""")

    assert (read.engine, dict(read.container)) == (
        "podman",
        {"image": "i", "replicas": "2"},
    )
    assert read.network == {"control-port": "3121", "ip-range-start": "10.0.0.1"}
    assert read.ports == (
        PortMapping(port="80", internal_port="8080"),
        PortMapping(range="1-9"),
    )
    assert read.storage == (
        StorageMapping(source_dir="/a", target_dir="/b", options="rw"),
    )
    assert read.child is not None
    assert read.child.id == "a"


def test_bundle_network_is_optional() -> None:
    """Covers INP-71."""
    read = bundle('<bundle id="b"><docker image="i" masters="1"/></bundle>')

    assert read.network is None
    assert read.container["promoted-max"] == "1"


def test_duplicate_resource_ids_are_rejected() -> None:
    text = text_of(resources=f'{A}\n<group id="g">\n{A}</group>{B}\n<template id="b"/>')

    assert refused(text) == [Code.CIB_TWIN, Code.CIB_TWIN]


def test_duplicate_id_error_names_both_lines() -> None:
    with pytest.raises(CibError) as caught:
        cib(resources=f"\n{A}\n{A}\n")

    (diagnostic,) = caught.value.diagnostics
    assert diagnostic.span.line == 7
    assert diagnostic.excerpt == A
    assert diagnostic.hint is not None
    assert "line 6" in diagnostic.hint


@pytest.mark.parametrize(
    "text",
    [
        OLD,
        '<primitive id="old" class="nagios" type="x"/>',
        f'<group id="g">{OLD}</group>',
        f'<clone id="c">{OLD}</clone>',
        f'<clone id="c"><group id="g">{OLD}</group></clone>',
        '<bundle id="old"><rkt image="i"/></bundle>',
    ],
)
def test_obsolete_resource_and_emptied_parents_are_dropped(text: str) -> None:
    """Covers INP-3."""
    read = cib(resources=text + A)

    assert [each.id for each in read.resources] == ["a"]
    assert set(warned(resources=text + A)) == {Code.CIB_OBSOLETE}


def test_group_survives_dropped_member() -> None:
    """Covers INP-3."""
    assert [each.id for each in group(f'<group id="g">{OLD}{A}</group>').members] == [
        "a"
    ]


def test_references_to_dropped_resources_are_removed() -> None:
    """Covers INP-3."""
    read = cib(
        resources=OLD + A,
        constraints="""
        <rsc_order id="o1" first="a" then="old"/>
        <rsc_order id="o2"><resource_set id="s1"><resource_ref id="old"/></resource_set>
          <resource_set id="s2"><resource_ref id="a"/><resource_ref id="old"/>
          </resource_set></rsc_order>
        <rsc_colocation id="c"><resource_set id="s3"><resource_ref id="old"/>
          </resource_set></rsc_colocation>""",
        more='<tags><tag id="t"><obj_ref id="old"/><obj_ref id="a"/></tag></tags>',
    )

    (order,) = read.constraints
    assert [each.id for each in order.sets] == ["s2"]
    assert order.sets[0].members == ("a",)
    assert read.tags[0].members == ("a",)


def test_reference_to_unknown_resource_is_kept() -> None:
    """Covers INP-107."""
    (read,) = constraints('<rsc_order id="o" first="a" then="b"/>')

    assert read.get("then") == "b"
