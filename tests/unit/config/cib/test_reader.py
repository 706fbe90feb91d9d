"""Reading a complete CIB document."""

import pytest

from clusterd.config.cib.errors import MESSAGE_MAX, SHOWN_MAX, CibError
from clusterd.config.cib.reader import read
from clusterd.config.diagnostic import Code, Severity
from clusterd.model.cib import Cib
from tests.cibs import read_cib
from tests.unit.config.cib.texts import cib, refused, text_of, warned


def test_root_attributes_are_kept() -> None:
    """Covers INP-1, INP-2."""
    read = cib(attributes='have-quorum="1" dc-uuid="2" execution-date="3"')

    assert read.attributes == {
        "have-quorum": "1",
        "dc-uuid": "2",
        "execution-date": "3",
    }


def test_minimal_cib_is_accepted() -> None:
    assert read_cib(b"<cib><configuration/></cib>") == Cib()


@pytest.mark.parametrize("text", [b"<html/>", b"<cib/>", b'<cib xmlns="urn:x"/>'])
def test_non_cib_document_is_rejected(text: bytes) -> None:
    assert refused(text) == [Code.CIB_ROOT]


def test_repeated_unknown_element_warns_once() -> None:
    found = read(text_of(resources="<robot/>\n" * 1000 + "<group id='g'/>"))

    assert [each.id for each in found.cib.resources] == ["g"]
    (warning,) = found.warnings
    assert warning.severity is Severity.WARNING
    assert warning.span.line == 5
    assert "unexpected element `<robot>` in `<resources>`" in warning.message


def test_misplaced_element_warns() -> None:
    assert warned(resources='<op id="o"/>') == [Code.CIB_ELEMENT]


def test_acls_alerts_and_topology_do_not_warn() -> None:
    """Covers INP-116."""
    more = """<acls><acl_role id="r"/></acls><alerts><alert id="a" path="/x"/></alerts>
        <fencing-topology><fencing-level/></fencing-topology>"""

    assert warned(more=more) == []


def test_warning_count_is_limited() -> None:
    text = text_of(resources="".join(f"<x{n}/>" for n in range(SHOWN_MAX + 50)))

    assert len(read(text).warnings) == SHOWN_MAX


def test_long_message_is_truncated() -> None:
    (warning,) = read(text_of(resources=f"<{'x' * 10_000}/>")).warnings

    assert len(warning.message) <= MESSAGE_MAX + 3


def test_error_renders_with_excerpt_and_hint() -> None:
    with pytest.raises(CibError) as caught:
        read_cib(b"<html>\n</html>", file="x.xml")

    assert str(caught.value) == "\n".join(
        [
            "error[C162]: the root element is `<html>`, not `<cib>`",
            " --> x.xml:1:2",
            "  |",
            "1 | <html>",
            "  |  ^^^^",
            "hint: expected a complete CIB, as printed by `cibadmin --query`",
        ]
    )
