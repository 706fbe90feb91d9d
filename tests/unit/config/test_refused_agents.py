"""`config apply` refuses resources that cannot work, unless they are already stored."""

import pytest

from clusterd.config.diagnostic import Severity
from clusterd.config.findings import ALL_FINDINGS
from clusterd.config.loader import load
from clusterd.model.agent import AgentMetadata, AgentName

TEXT = """\
cluster: {properties: {tolerant: true}}
resources:
  a: {agent: "%s"}
"""


@pytest.mark.parametrize(
    ("agent", "reason"),
    [
        ("ocf:pacemaker:controld", "DLM, which needs Corosync"),
        ("systemd:dlm", "DLM, which needs Corosync"),
        ("ocf:clusterd:Tiebreaker", "is not a resource agent"),
    ],
)
def test_resource_is_refused_if_new_and_loads_if_stored(agent, reason) -> None:
    text = TEXT % agent
    metadata = {agent: AgentMetadata(name=AgentName.parse(agent))}

    new = load(text, file="f", metadata=metadata)
    stored = load(text, file="f", metadata=metadata, accepted=ALL_FINDINGS)

    assert new.configuration is None
    assert reason in new.diagnostics[0].message
    assert stored.configuration is not None
    assert [each.severity for each in stored.diagnostics] == [Severity.WARNING]
