"""Parameter values are checked against types that agents often declare wrongly."""

import pytest

from clusterd.config.loader import load
from clusterd.model.agent import AgentMetadata, AgentName, Parameter


@pytest.mark.parametrize(
    ("agent", "kind", "default", "value", "expected"),
    [
        ("ocf:acme:A", "integer", "5s", "5s", []),
        ("ocf:acme:A", "integer", "5s", "30s", []),
        ("ocf:acme:A", "boolean", "/var/lib/a", "/srv/a", []),
        ("ocf:acme:A", "integer", "", "", []),
        ("ocf:acme:A", "integer", "2", "3s", ["warning"]),
        ("ocf:acme:A", "boolean", "", "sdb", ["warning"]),
        ("fence:fence_a", "integer", "5s", "3s", []),
        ("fence:fence_a", "integer", "623", "ipmi", ["error"]),
        ("ocf:clusterd:A", "integer", "2", "3s", ["error"]),
    ],
)
def test_type_is_enforced_only_where_it_is_reliable(
    agent, kind, default, value, expected
) -> None:
    parameter = Parameter(name="p", kind=kind, default=default)
    metadata = AgentMetadata(name=AgentName.parse(agent), parameters=(parameter,))
    text = f'resources: {{a: {{agent: "{agent}", params: {{p: "{value}"}}}}}}'

    loaded = load(text, file="f", metadata={agent: metadata})

    assert [each.severity.value for each in loaded.diagnostics] == expected
