"""The XPath subset of `cibadmin --query`."""

import pytest

from clusterd.tools.cibadmin import select
from clusterd.tools.exit_codes import UNIMPLEMENTED, ToolError
from clusterd.tools.xml import Element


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
