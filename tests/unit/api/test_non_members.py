"""The warning about configured nodes that are not cluster members."""

import pytest

from clusterd.api.config_checks import warn_non_members
from clusterd.config.loader import load
from clusterd.model.names import NodeName


@pytest.mark.parametrize(
    ("configured", "members", "hints"),
    [
        ("a.example.org b", "a b", ["the cluster knows this node as `a`"]),
        ("a b", "A.example.org b", ["the cluster knows this node as `A.example.org`"]),
        ("x y", "a", ["the members are a"] * 2),
        ("a not-joined-yet", "a", []),
        ("a.east a.west", "a.east", []),
    ],
)
def test_node_that_is_probably_misnamed_gets_a_warning(
    configured: str, members: str, hints: list[str]
) -> None:
    text = "nodes:\n" + "".join(f"  {each}: {{}}\n" for each in configured.split())
    loaded = load(text, file="f", metadata=None)

    checked = warn_non_members(loaded, text, "f", list(map(NodeName, members.split())))

    assert checked.configuration is not None
    assert [str(e.hint).partition(";")[0] for e in checked.diagnostics] == hints
