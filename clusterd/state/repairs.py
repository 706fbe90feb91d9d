"""Record in the history that a node has repaired a resource in place."""

from clusterd.state.command import ReportRepair
from clusterd.state.history import accept, entry
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Reply


def report_repair(state: Replicated, command: ReportRepair) -> tuple[Replicated, Reply]:
    """Append the entry; the resource has no failure and no recovery."""
    event = entry(
        "repaired",
        f"{command.instance} was put back on {command.node}",
        command.wall,
        node=command.node,
        resource=command.instance,
        cause=f"another program or a link flap had removed it: {command.cause}",
    )
    return accept(state, event)
