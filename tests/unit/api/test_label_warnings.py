"""The warnings about labels without effect and remote members without resources."""

from dataclasses import replace
from functools import cache

import pytest

from clusterd.api.config_checks import (
    warn_misdeclared_remotes,
    warn_overridden_labels,
    warn_unselected_remotes,
)
from clusterd.config.loader import load
from clusterd.model.attribute import AttributeKind, NodeAttribute
from clusterd.model.names import NodeName
from clusterd.state.replicated import Replicated
from tests.unit.coordinator.site import Site, configuration_of

RESOURCE = 'resources: {a: {agent: "ocf:test:Dummy"}}\n'
RULE = (
    "constraints: {location: [{resource: a, score: 0,"
    " when: {attribute: role, value: %s}}]}"
)
LABEL = "nodes: {c1: {kind: remote, attributes: {role: %s}}}"


@cache
def labelled() -> Replicated:
    """Return a cluster whose remote member `c1` joined with `role=compute`."""
    state = Site(RESOURCE, 1).log.state
    role = NodeAttribute(
        node=NodeName("c1"), name="role", kind=AttributeKind.PERMANENT, value="compute"
    )
    return replace(state, status=replace(state.status, attributes=(role,)))


@pytest.mark.parametrize(
    ("text", "hints"),
    [
        (RESOURCE, ["labels of c1: role=compute"]),
        (RESOURCE + RULE % "compte", ["labels of c1: role=compute"]),
        (RESOURCE + RULE % "compute", []),
        (LABEL % "compute", []),
    ],
)
def test_remote_member_that_nothing_selects_gets_a_warning(
    text: str, hints: list[str]
) -> None:
    loaded = replace(load(text, file="f", metadata=None), diagnostics=())

    checked = warn_unselected_remotes(loaded, text, "f", labelled())

    assert checked.configuration is not None
    assert [str(e.hint).partition("; ")[2] for e in checked.diagnostics] == hints


@pytest.mark.parametrize(
    ("old", "new", "is_warned"),
    [("x", "storage", True), ("x", "compute", False), ("storage", "storage", False)],
)
def test_changed_label_under_a_permanent_attribute_gets_a_warning(
    old: str, new: str, *, is_warned: bool
) -> None:
    state = replace(labelled(), configuration=configuration_of(LABEL % old))
    loaded = load(LABEL % new, file="f", metadata=None)

    checked = warn_overridden_labels(loaded, LABEL % new, "f", state)

    hint = "clusterctl node attr unset c1 role --kind permanent"
    assert [each.hint for each in checked.diagnostics] == [hint] * is_warned


def test_full_member_that_is_declared_remote_gets_a_warning() -> None:
    full = labelled().full_members[0].name
    text = f"nodes: {{{full}: {{kind: remote}}, c1: {{kind: remote}}}}"
    loaded = replace(load(text, file="f", metadata=None), diagnostics=())

    (warning,) = warn_misdeclared_remotes(loaded, text, "f", labelled()).diagnostics

    assert warning.message.endswith(f"clusterctl node convert {full}")
