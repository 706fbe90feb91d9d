"""Apply a restart or reload request by marking the resource's parameters as outdated.

The Raft log command `Restart` invalidates the parameter digest in the resource's
operation history.

The running resource then appears to have outdated parameters, so the scheduler restarts
it and its dependents in one transition. The next start records a fresh digest. The
restart therefore completes even if the client disconnects.
"""

from dataclasses import replace

from clusterd.model.names import history_name
from clusterd.model.result import OperationResult
from clusterd.model.status import RELOAD_ASKED, RESTART_ASKED, NodeHistory
from clusterd.state.activity import is_active
from clusterd.state.command import Restart
from clusterd.state.history import accept, entry
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Refusal, Refused, Reply
from clusterd.state.resource_state import parts_of


def restart(state: Replicated, command: Restart) -> tuple[Replicated, Reply]:
    """Mark the active primitives of a resource for a restart or reload."""
    names = parts_of(command.resource, state)
    if not names:
        text = f'no resource "{command.resource}"'
        return state, Refused(why=Refusal.UNKNOWN_RESOURCE, text=text)
    history = {
        key: _mark_outdated(each, is_reload=command.is_reload)
        if history_name(each.instance) in names
        and command.node in (None, each.node)
        and is_active(each)
        else each
        for key, each in state.status.history.items()
    }
    where = f" on {command.node}" if command.node else ""
    what = "reload" if command.is_reload else "restart"
    event = entry(
        what,
        f"{what} of {command.resource}{where}",
        command.wall,
        resource=command.resource,
        node=command.node or "",
        author=command.author,
        cause=command.message,
    )
    changed = replace(state, status=replace(state.status, history=history))
    return accept(changed, event)


def can_reload(history: NodeHistory) -> bool:
    """Tell whether the running resource's agent supports reload.

    If it does, the digest has a second half that covers the non-reloadable parameters.
    """
    start = history.last_start
    return start is not None and "/" in start.digest


def _mark_outdated(history: NodeHistory, *, is_reload: bool) -> NodeHistory:
    """Invalidate the recorded digests; the resource still counts as running."""
    if is_reload and not can_reload(history):
        return history
    return replace(
        history,
        last=_with_restart_digest(history.last, is_reload=is_reload),
        last_start=_with_restart_digest(history.last_start, is_reload=is_reload),
    )


def _with_restart_digest(
    result: OperationResult | None, *, is_reload: bool
) -> OperationResult | None:
    if result is None:
        return None
    kept = result.digest.partition("/")[2]
    digest = RELOAD_ASKED + kept if is_reload else RESTART_ASKED
    return replace(result, digest=digest)
