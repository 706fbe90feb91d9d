"""The paths that agents look up in a CIB."""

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


def test_a_step_finds_elements_at_any_depth() -> None:
    """`//nvpair`."""
    assert values("//nvpair") == ["rabbit@n1", "rabbit@n2"]


def test_a_test_narrows_a_step() -> None:
    """The path of rabbitmq-cluster."""
    path = "//node_state[@crmd='online']//nvpair[@name='rmq']"

    assert values(path) == ["rabbit@n1"]


def test_several_tests_must_all_hold() -> None:
    """Whichever quotes they are in."""
    assert values("""//nvpair[@name="rmq"][@value='rabbit@n2']""") == ["rabbit@n2"]


def test_a_slash_within_quotes_is_no_step() -> None:
    """Values are anything."""
    assert values("//nvpair[@value='a/b']") == []


def test_a_path_nobody_understands_is_refused() -> None:
    """No answer is better than a wrong one."""
    with pytest.raises(ToolError) as failed:
        values("//nvpair[position()=1]")

    assert failed.value.status == UNIMPLEMENTED


def test_a_value_cannot_break_the_text() -> None:
    """One element stays one line."""
    element = Element("nvpair", value='<a "b">&\nc')

    assert list(element.lines()) == [
        '<nvpair value="&lt;a &quot;b&quot;&gt;&amp;&#10;c"/>'
    ]
