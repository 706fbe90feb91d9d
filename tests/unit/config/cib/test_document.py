"""XML text to elements: what is refused, and what an `id-ref` stands for."""

import pytest

from clusterd.config.cib.document import COPIED_MAX, SIZE_MAX, TAGS_MAX
from clusterd.config.cib.errors import CibError
from clusterd.config.cib.reader import read_cib
from clusterd.config.diagnostic import Code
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
def test_what_is_no_xml_in_utf_8_is_refused(text: bytes) -> None:
    """Nothing is guessed: half a document could start half of the resources."""
    assert refused(text) == [Code.CIB_SYNTAX]


def test_a_syntax_error_tells_its_place() -> None:
    """Line and column are where the parser could not go on."""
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
def test_a_document_type_is_refused(declared: bytes) -> None:
    """Entities multiply, load files and give attributes nobody sees."""
    text = b"<?xml version='1.0'?>\n" + declared + b"<cib><configuration/></cib>"

    assert refused(text) == [Code.CIB_UNSAFE]


def test_a_text_beyond_the_limits_is_refused_unparsed() -> None:
    """The limits hold before memory is spent."""
    assert refused(b" " * (SIZE_MAX + 1)) == [Code.CIB_UNSAFE]
    assert refused(b"<" * (TAGS_MAX + 1)) == [Code.CIB_UNSAFE]


def test_elements_beyond_any_depth_are_refused() -> None:
    """Recursion over the tree must end."""
    text = b"<cib>" + b"<a>" * 5000 + b"</a>" * 5000 + b"</cib>"

    assert refused(text) == [Code.CIB_SYNTAX]


def test_comments_and_instructions_say_nothing() -> None:
    """They may stand anywhere, even between pairs."""
    text = f"<!-- a --><primitive id='a' {DUMMY}><?b c?><!-- d --></primitive>"

    assert primitive(text).id == "a"


def test_attributes_of_foreign_namespaces_are_dropped() -> None:
    """They are for other programs, and their names are no names here."""
    read = cib(attributes='xmlns:x="urn:x" x:dc-uuid="1" dc-uuid="2"')

    assert read.attributes == {"dc-uuid": "2"}


def test_a_reference_stands_for_the_element_of_its_tag_and_id() -> None:
    """INP-4: anywhere in the document, before or after."""
    text = f"""
    <primitive id="a" {DUMMY}><operations id-ref="shared"/></primitive>
    <primitive id="b" {DUMMY}>
      <meta_attributes id="shared"/>
      <operations id="shared"><op id="m" name="monitor" interval="5s"/></operations>
    </primitive>"""

    first, second = cib(resources=text).primitives()

    assert first.operations == second.operations
    assert first.operations[0].get("interval") == "5s"


def test_a_dangling_reference_is_ignored_with_a_warning() -> None:
    """INP-4: the rest of the document still counts."""
    text = f'<primitive id="a" {DUMMY}><operations id-ref="none"/></primitive>'

    assert primitive(text).operations == ()
    assert warned(resources=text) == [Code.CIB_REFERENCE]


def test_references_that_multiply_are_refused() -> None:
    """A few thousand characters could stand for more than any memory holds."""
    pairs = "".join(f'<nvpair name="{n}" value=""/>' for n in range(999))
    uses = '<cluster_property_set id-ref="o"/>' * (COPIED_MAX // 1000 + 1)
    text = f'<cluster_property_set id="o">{pairs}</cluster_property_set>{uses}'

    with pytest.raises(CibError, match="stand for more than") as caught:
        cib(options=text)

    assert [each.code for each in caught.value.diagnostics] == [Code.CIB_UNSAFE]


def test_a_number_without_end_is_refused() -> None:
    """Nothing in a CIB is that large, and reading it would take for ever."""
    text = b"<cib><configuration/>\n<x y='" + b"9" * 1_000 + b"'/></cib>"

    assert refused(text) == [Code.CIB_UNSAFE]
