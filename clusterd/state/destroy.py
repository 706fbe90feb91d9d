"""Apply `cluster destroy` to the replicated state, recording who requested it.

The `Audit` command, also applied here, records the requester in the same way for
operations whose data stays out of the Raft log.
"""

from dataclasses import replace

from clusterd.model.names import history_name
from clusterd.state.activity import is_active
from clusterd.state.command import Audit, Destroy
from clusterd.state.history import accept, entry
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Refusal, Refused, Reply, not_safe

DESTROYED = Refused(why=Refusal.STOPPING, text="the cluster has been destroyed")
"""The reply to every command that follows a `Destroy` in the log."""


def destroy_refusal(state: Replicated) -> Refused | None:
    """Refuse to destroy a cluster in which a resource is active or being started."""
    running = {
        history_name(each.instance)
        for each in state.status.history.values()
        if is_active(each) or any(op.operation == "start" for op in each.pending)
    }
    if not running:
        return None
    return not_safe(
        f"{', '.join(sorted(running))} would be left running outside cluster control",
        hint="clusterctl cluster stop --wait",
    )


def destroy(state: Replicated, command: Destroy) -> tuple[Replicated, Reply]:
    """Mark the cluster as destroyed; each daemon then deletes its own data."""
    refused = destroy_refusal(state)
    if refused is not None:
        return state, refused
    origin = requester(command.author, command.node)
    text = f"cluster {state.cluster} destroyed by {origin}"
    event = entry("destroyed", text, command.wall, author=command.author)
    return accept(replace(state, destroyed_by=origin), event)


def audit(state: Replicated, command: Audit) -> tuple[Replicated, Reply]:
    """Record in the history an operation whose data stays out of the log."""
    text = f"{command.action} requested by {requester(command.author, command.node)}"
    event = entry(
        "audit",
        text,
        command.wall,
        node=command.node,
        resource=command.resource,
        author=command.author,
    )
    return accept(state, event)


def requester(author: str, node: str) -> str:
    """Return the origin of a request for audit lines, such as "alice on node1"."""
    return f"{author or 'an unknown user'} on {node}"
