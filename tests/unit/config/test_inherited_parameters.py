"""Parameters of groups, clones and rules are checked against each member's agent."""

import pytest

from clusterd.config.diagnostic import Code, Severity
from clusterd.config.loader import load
from clusterd.model.agent import AgentMetadata, AgentName, Parameter

PARENTS = [
    "groups: {g: {members: [a], params: {NAME: x}}}",
    "clones: {c: {resource: a, params: {NAME: x}}}",
    "groups: {g: {members: [a]}}\nclones: {c: {resource: g, params: {NAME: x}}}",
]


def _diagnostics(provider: str, parent: str, name: str):
    agent = AgentMetadata(
        name=AgentName("ocf", provider, "Job"), parameters=(Parameter(name="workdir"),)
    )
    text = f"resources: {{a: {{agent: '{provider}:Job'}}}}\n{parent}\n"
    metadata = {str(agent.name): agent}
    return load(text.replace("NAME", name), file="f", metadata=metadata).diagnostics


@pytest.mark.parametrize("parent", PARENTS)
@pytest.mark.parametrize(
    ("provider", "severity"), [("clusterd", Severity.ERROR), ("acme", Severity.WARNING)]
)
def test_undeclared_parameter_is_reported(
    parent: str, provider: str, severity: Severity
) -> None:
    (found,) = _diagnostics(provider, parent, "wrokdir")

    assert (found.code, found.severity) == (Code.UNKNOWN_PARAMETER, severity)
    assert found.hint == "did you mean `workdir`?"


@pytest.mark.parametrize("name", ["workdir", "trace_ra"])
def test_declared_or_common_parameter_is_accepted(name: str) -> None:
    assert not _diagnostics("clusterd", PARENTS[0], name)
