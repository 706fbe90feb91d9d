"""Parsing agent names and querying agent metadata."""

import pytest

from clusterd.model.agent import (
    AgentMetadata,
    AgentName,
    OperationAdvice,
    Parameter,
)

VIP = AgentName("ocf", "clusterd", "VIP")


@pytest.mark.parametrize(
    ("text", "name"),
    [
        pytest.param("ocf:clusterd:VIP", VIP, id="in full"),
        pytest.param("clusterd:VIP", VIP, id="ocf is what is meant without a word"),
        pytest.param("systemd:nginx", AgentName("systemd", "", "nginx"), id="systemd"),
        pytest.param("lsb:foo", AgentName("lsb", "", "foo"), id="lsb"),
        pytest.param("fence:ipmi", AgentName("fence", "", "ipmi"), id="fence"),
    ],
)
def test_agent_name_has_two_or_three_parts(text: str, name: AgentName) -> None:
    assert AgentName.parse(text) == name


@pytest.mark.parametrize("name", [VIP, AgentName("systemd", "", "nginx")])
def test_agent_name_round_trips(name: AgentName) -> None:
    assert AgentName.parse(str(name)) == name


@pytest.mark.parametrize(
    "text", ["", "VIP", "ocf:clusterd:VIP:extra", ":VIP", "clusterd:", "ocf::VIP"]
)
def test_invalid_agent_name_is_quoted_in_the_error(text: str) -> None:
    with pytest.raises(
        ValueError, match="does not have the form PROVIDER:TYPE"
    ) as caught:
        AgentName.parse(text)

    assert f"`{text}`" in str(caught.value)


def test_metadata_lookup_by_name() -> None:
    ip = Parameter(name="ip", required=True)
    advice = OperationAdvice(name="monitor", timeout=20.0)
    metadata = AgentMetadata(name=VIP, parameters=(ip,), operations=(advice,))

    assert metadata.parameter("ip") == ip
    assert metadata.parameter("IP") is None
    assert metadata.supports("monitor")
    assert not metadata.supports("promote")
