"""Accept systemd units that are installed only on the remote members that run them.

A configuration is checked on a full member, which need not have a compute node's
packages. Unlike an OCF agent, a unit has no parameters to check.
"""

from dataclasses import replace

from clusterd.agents import lsb
from clusterd.config.diagnostic import Code, Diagnostic, Severity
from clusterd.config.late_diagnostics import locate_diagnostic
from clusterd.model.agent import AgentMetadata, AgentName
from clusterd.model.configuration import Configuration
from clusterd.model.remote_placement import RemotePlacement
from clusterd.model.resource import primitives_of
from clusterd.state.replicated import Replicated


def remote_unit_metadata(
    missing: set[AgentName], configuration: Configuration, state: Replicated
) -> dict[str, AgentMetadata]:
    """Return metadata for the `missing` units that a remote member may run."""
    units = {each for each in missing if each.standard == "systemd"}
    if not units:
        return {}
    placement = RemotePlacement(configuration, state.status)
    selected = {name for e in state.remotes for name in placement.resources_on(e.name)}
    for top in configuration.resources:
        if top.name not in selected:
            units -= {each.agent for each in primitives_of(top)}
    return {
        str(name): AgentMetadata(
            name=name, version="1.0", summary=name.type, operations=lsb.OPERATIONS
        )
        for name in units
    }


def unchecked_unit_warning(agent: str, text: str, file: str) -> Diagnostic:
    """Return the warning for a unit that `remote_unit_metadata` has accepted."""
    message = (
        f"`{agent}` is not installed on this node; assuming that remote members have it"
    )
    return replace(
        locate_diagnostic(message, text, file),
        code=Code.UNKNOWN_AGENT,
        severity=Severity.WARNING,
        hint="after applying, `clusterctl cluster health` checks every node",
    )
