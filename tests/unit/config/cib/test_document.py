"""Safe XML parsing and `id-ref` resolution."""

import pytest

from clusterd.config.cib.document import COPIED_MAX, SIZE_MAX, TAGS_MAX
from clusterd.config.cib.errors import CibError
from clusterd.config.diagnostic import Code
from tests.cibs import read_cib
from tests.unit.config.cib.texts import DUMMY, cib, primitive, refused, warned


@pytest.mark.parametrize(
    "text",
    [
        b"",
        b"  \n",
        b"cib",
        b"\x00\x01\x02",
        b"<cib",
        b"<cib><configuration></cib>",
        b"<cib><configuration/></cib><cib/>",
        b'<cib a="1" a="2"><configuration/></cib>',
        b"<cib><configuration/>&secret;</cib>",
        b'<cib a="\xe4"><configuration/></cib>',
        "<cib><configuration/></cib>".encode("utf-16"),
    ],
)
def test_malformed_or_non_utf_8_xml_is_rejected(text: bytes) -> None:
    assert refused(text) == [Code.CIB_SYNTAX]


def test_syntax_error_has_line_and_excerpt() -> None:
    text = b"<cib>\n<configuration>\n</nodes>\n</configuration></cib>"

    with pytest.raises(CibError) as caught:
        read_cib(text)

    assert caught.value.line == 3
    assert caught.value.diagnostics[0].excerpt == "</nodes>"
    assert "line 3, column" not in str(caught.value)


@pytest.mark.parametrize(
    "declared",
    [
        b'<!DOCTYPE cib [<!ENTITY a "b">]>',
        b'<!DOCTYPE cib SYSTEM "file:///etc/passwd">',
        b'<!DOCTYPE cib [<!ATTLIST cib have-quorum CDATA "true">]>',
    ],
)
def test_doctype_is_rejected(declared: bytes) -> None:
    text = b"<?xml version='1.0'?>\n" + declared + b"<cib><configuration/></cib>"

    assert refused(text) == [Code.CIB_UNSAFE]


@pytest.mark.variation
def test_oversized_input_is_rejected_before_parsing() -> None:
    assert refused(b" " * (SIZE_MAX + 1)) == [Code.CIB_UNSAFE]
    assert refused(b"<" * (TAGS_MAX + 1)) == [Code.CIB_UNSAFE]


def test_deep_nesting_is_rejected() -> None:
    text = b"<cib>" + b"<a>" * 5000 + b"</a>" * 5000 + b"</cib>"

    assert refused(text) == [Code.CIB_SYNTAX]


def test_comments_and_processing_instructions_are_ignored() -> None:
    text = f"<!-- a --><primitive id='a' {DUMMY}><?b c?><!-- d --></primitive>"

    assert primitive(text).id == "a"


def test_attributes_of_foreign_namespaces_are_dropped() -> None:
    """They are for other programs, and their names are no names here."""
    read = cib(attributes='xmlns:x="urn:x" x:dc-uuid="1" dc-uuid="2"')

    assert read.attributes == {"dc-uuid": "2"}


def test_id_ref_resolves_by_tag_and_id() -> None:
    """Covers INP-4."""
    text = f"""
    <primitive id="a" {DUMMY}><operations id-ref="shared"/></primitive>
    <primitive id="b" {DUMMY}>
      <meta_attributes id="shared"/>
      <operations id="shared"><op id="m" name="monitor" interval="5s"/></operations>
    </primitive>"""

    first, second = cib(resources=text).primitives()

    assert first.operations == second.operations
    assert first.operations[0].get("interval") == "5s"


def test_dangling_id_ref_is_ignored_with_warning() -> None:
    """Covers INP-4."""
    text = f'<primitive id="a" {DUMMY}><operations id-ref="none"/></primitive>'

    assert primitive(text).operations == ()
    assert warned(resources=text) == [Code.CIB_REFERENCE]


def test_excessive_id_ref_expansion_is_rejected() -> None:
    pairs = "".join(f'<nvpair name="{n}" value=""/>' for n in range(999))
    uses = '<cluster_property_set id-ref="o"/>' * (COPIED_MAX // 1000 + 1)
    text = f'<cluster_property_set id="o">{pairs}</cluster_property_set>{uses}'

    with pytest.raises(CibError, match="expand to more than") as caught:
        cib(options=text)

    assert [each.code for each in caught.value.diagnostics] == [Code.CIB_UNSAFE]


def test_very_long_number_is_rejected() -> None:
    text = b"<cib><configuration/>\n<x y='" + b"9" * 1_000 + b"'/></cib>"

    assert refused(text) == [Code.CIB_UNSAFE]
