"""Init scripts that are named by their path."""

from dataclasses import replace

import pytest

from clusterd.host.agent_files import agent_argv
from clusterd.model.agent import AgentName
from clusterd.state.formats import FORMAT_2
from tests.fakes.lbaas import Lbaas


@pytest.fixture
def script(tmp_path):
    file = tmp_path / "gate"
    file.write_text("#!/bin/sh\nsystemctl start gate\n")
    file.chmod(0o755)
    return file


@pytest.mark.parametrize("standard", ["lsb", "service"])
def test_script_is_called_with_lsb_actions(script, standard):
    name = AgentName.parse(f"{standard}:{script}")

    assert agent_argv(name, (), "monitor") == (str(script), "status")


@pytest.mark.parametrize(
    "name", ["ocf:x:FILE", "fence:FILE", "systemd:FILE", "lsb:../..FILE", "lsb:FILE/.."]
)
def test_no_other_name_leads_to_a_path(script, name):
    agent = AgentName.parse(name.replace("FILE", str(script)))

    assert agent_argv(agent, [script.parent], "start") is None


def test_path_is_refused_while_a_member_may_not_find_it(script):
    api, text = Lbaas(), f"resources: {{gate: {{agent: 'lsb:{script}'}}}}"
    assert api.call("config-validate", text=text)["ok"]

    api.backend.replicated = replace(api.backend.replicated, format=FORMAT_2)

    (error,) = api.call("config-validate", text=text)["diagnostics"]
    assert "finalize" in error["hint"]
