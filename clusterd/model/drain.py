"""How the holds of `clusterd drain` are recognized."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:  # Loading the model would double the start time of `clusterctl`.
    from clusterd.model.status import Status

SHUTDOWN, SERVICE_STOP = "system shutdown", "service stop"
"""The messages of its standby."""
STOPPING_MARKER = "service-stopping"
"""A file in the runtime directory, from the stop of the service to its next start."""


def restart_message(node: str) -> str:
    """Return the message of the maintenance that keeps a resource during a restart."""
    return f"service restart on {node}"


def is_service_stopped(status: "Status", node: str) -> bool:
    """Tell whether `node` was drained for a stop of its service, and is not back."""
    return any((e.node, e.message) == (node, SERVICE_STOP) for e in status.holds)
