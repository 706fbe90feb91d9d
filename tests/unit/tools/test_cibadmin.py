"""The XPath subset of `cibadmin --query`."""

import pytest
from lxml import etree

from clusterd.tools.exit_codes import UNIMPLEMENTED, ToolError
from clusterd.tools.xml import Element
from clusterd.tools.xpath import select


def a_cib() -> Element:
    """Return two nodes, one of them gone, with an attribute each."""
    root = Element("cib")
    for name, crmd in (("n1", "online"), ("n2", "offline")):
        state = root.add(Element("node_state", uname=name, crmd=crmd))
        pairs = state.add(Element("instance_attributes"))
        pairs.add(Element("nvpair", name="rmq", value=f"rabbit@{name}"))
    return root


def values(path: str) -> list[str]:
    """Return the values that a path selects."""
    return [each.attributes.get("value", "") for each in select(a_cib(), path)]


def test_step_matches_at_any_depth() -> None:
    assert values("//nvpair") == ["rabbit@n1", "rabbit@n2"]


def test_predicate_filters_a_step() -> None:
    path = "//node_state[@crmd='online']//nvpair[@name='rmq']"

    assert values(path) == ["rabbit@n1"]


def test_all_predicates_must_match() -> None:
    assert values("""//nvpair[@name="rmq"][@value='rabbit@n2']""") == ["rabbit@n2"]


def test_quoted_slash_does_not_split_path() -> None:
    assert values("//nvpair[@value='a/b']") == []


def test_unsupported_xpath_is_rejected() -> None:
    with pytest.raises(ToolError) as failed:
        values("//nvpair[position()=1]")

    assert failed.value.status == UNIMPLEMENTED


def test_attribute_value_is_escaped() -> None:
    element = Element("nvpair", value='<a "b">&\nc')

    assert list(element.lines()) == [
        '<nvpair value="&lt;a &quot;b&quot;&gt;&amp;&#10;c"/>'
    ]


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        ("//nvpair[starts-with(@value, 'rabbit@n2')]", ["rabbit@n2"]),
        ("//nvpair[contains(@value,'@n1')]", ["rabbit@n1"]),
        ("//nvpair[@name='rmq' and @value='rabbit@n1']", ["rabbit@n1"]),
        ("//nvpair[@value='*']", []),
    ],
)
def test_functions_and_conjunctions_filter(path: str, expected: list[str]) -> None:
    assert values(path) == expected


@pytest.mark.parametrize(
    "path", ["//nvpair[@a='1' or @b='2']", "//a|//b", "//nvpair/@value", "//a[@b='"]
)
def test_xpath_is_refused_rather_than_misread(path: str) -> None:
    with pytest.raises(ToolError) as failed:
        values(path)

    assert failed.value.status == UNIMPLEMENTED


def test_any_attribute_name_and_value_give_one_well_formed_line() -> None:
    value = "".join(map(chr, (*range(0x100), 0x2028, 0xDC80, 0xFFFF)))
    element = Element("a", **{"1 <x>": "", "tag": "", "v": value})

    (line,) = "\n".join(element.lines()).splitlines()

    assert "\t\n\ufffd\ufffd\r" in etree.fromstring(line.encode()).get("v", "")
