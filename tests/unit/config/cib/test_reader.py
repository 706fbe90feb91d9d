"""The whole document."""

import pytest

from clusterd.config.cib.errors import MESSAGE_MAX, SHOWN_MAX, CibError
from clusterd.config.cib.reader import read, read_cib
from clusterd.config.diagnostic import Code, Severity
from clusterd.model.cib import Cib
from tests.unit.config.cib.texts import cib, refused, text_of, warned


def test_the_attributes_of_the_cib_stay() -> None:
    """INP-1, INP-2: have-quorum, dc-uuid, execution-date are read by the scheduler."""
    read = cib(attributes='have-quorum="1" dc-uuid="2" execution-date="3"')

    assert read.attributes == {
        "have-quorum": "1",
        "dc-uuid": "2",
        "execution-date": "3",
    }


def test_an_empty_cib_is_an_empty_cib() -> None:
    """No section is needed but the configuration."""
    assert read_cib(b"<cib><configuration/></cib>") == Cib()


@pytest.mark.parametrize("text", [b"<html/>", b"<cib/>", b'<cib xmlns="urn:x"/>'])
def test_what_is_no_cib_is_refused(text: bytes) -> None:
    """A status without a configuration would stop everything that runs."""
    assert refused(text) == [Code.CIB_ROOT]


def test_strange_elements_are_told_once_and_ignored() -> None:
    """Where and what; a thousand of a kind are one mistake."""
    found = read(text_of(resources="<robot/>\n" * 1000 + "<group id='g'/>"))

    assert [each.id for each in found.cib.resources] == ["g"]
    (warning,) = found.warnings
    assert warning.severity is Severity.WARNING
    assert warning.span.line == 5
    assert "`<robot>` has no meaning in `<resources>`" in warning.message


def test_what_is_in_the_wrong_place_is_a_stranger() -> None:
    """An operation belongs to a primitive."""
    assert warned(resources='<op id="o"/>') == [Code.CIB_ELEMENT]


def test_access_rules_alerts_and_topology_are_known_but_not_read() -> None:
    """INP-116: they say nothing about where resources run."""
    more = """<acls><acl_role id="r"/></acls><alerts><alert id="a" path="/x"/></alerts>
        <fencing-topology><fencing-level/></fencing-topology>"""

    assert warned(more=more) == []


def test_no_document_drowns_its_reader_in_warnings() -> None:
    """Nobody reads more than that."""
    text = text_of(resources="".join(f"<x{n}/>" for n in range(SHOWN_MAX + 50)))

    assert len(read(text).warnings) == SHOWN_MAX


def test_messages_stay_short_whatever_they_quote() -> None:
    """A name may have thousands of characters."""
    (warning,) = read(text_of(resources=f"<{'x' * 10_000}/>")).warnings

    assert len(warning.message) <= MESSAGE_MAX + 3


def test_a_refusal_can_be_drawn_for_people() -> None:
    """Place, excerpt, hint: in the style of every diagnostic of ours."""
    with pytest.raises(CibError) as caught:
        read_cib(b"<html>\n</html>", file="x.xml")

    assert str(caught.value) == "\n".join(
        [
            "error[C162]: the document is a `<html>`, not a `<cib>`",
            " --> x.xml:1:2",
            "  |",
            "1 | <html>",
            "  |  ^^^^",
            "hint: a whole CIB is needed, as `cibadmin --query` prints it",
        ]
    )
