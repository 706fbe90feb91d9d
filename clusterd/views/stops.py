"""Advice on stops that have failed."""

from clusterd.model.format_changes import FAILED_STOP_FORMAT
from clusterd.model.names import NodeName, ResourceName
from clusterd.state.failed_stops import is_remembered, unconfirmed_stops
from clusterd.state.replicated import Replicated


def override_hint(state: Replicated, name: ResourceName, node: NodeName) -> str:
    """Say how to end a failed stop that a plain cleanup only repeats; else empty."""
    if not any(map(is_remembered, unconfirmed_stops(state, name, node))):
        return ""
    step = f"clusterctl cleanup {name} --node {node} --override failed-stop"
    if state.format < FAILED_STOP_FORMAT:
        return (
            f"if the stop cannot succeed, reboot {node}; or stop it by hand, finalize"
            f" the upgrade, and run: {step}"
        )
    return f"if you have stopped it by hand: {step}"
