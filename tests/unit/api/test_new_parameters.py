"""Agents and parameters that an older member would lack, refuse or ignore."""

from dataclasses import replace

import pytest

from clusterd.state.formats import FORMAT_5
from tests.compat.release import LATEST
from tests.compat.surface import shipped_agents
from tests.fakes.lbaas import Lbaas


@pytest.mark.parametrize(
    ("agent", "old", "new", "name"),
    [
        ("Check", "command: 'true'", "other_role: 22", "other_role"),
        ("Alert", "command: 'true'", "recipient: ops", "recipient"),
        ("Alert", "command: 'true'", "events: incidents", "events: incidents"),
    ],
)
def test_new_parameter_is_refused_until_the_upgrade_is_finalized(agent, old, new, name):
    def errors(params):
        text = f"resources: {{one: {{agent: clusterd:{agent}, params: {{{params}}}}}}}"
        found = api.call("config-validate", text=text)["diagnostics"]
        return [each["message"] for each in found if each["severity"] == "error"]

    api = Lbaas()
    assert errors(f"{old}, {new}") == []

    api.backend.replicated = replace(api.backend.replicated, format=FORMAT_5)

    assert errors(old) == []
    (error,) = errors(f"{old}, {new}")
    assert f"`{name}` needs a finalized upgrade" in error


def test_latest_release_has_each_agent_and_parameter():
    """A new one must be refused until `finalize`, as by `new_agent_features`."""
    released = LATEST.fixture("surface")

    new = [
        f"{subject}: {name}"
        for subject, names, _ in shipped_agents()
        for name in names
        if subject.startswith("agent ")
        and " " not in name
        and name not in released[subject]["has"]
    ]

    assert new == []
