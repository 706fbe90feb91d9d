"""A restart that was asked for: an action that leaves nothing behind.

What runs counts as started with other parameters than today's, so the scheduler stops
and starts it in one transition, with what depends on it, in the right order. The next
start ends that; if whoever asked is gone meanwhile, it is finished all the same.
"""

from dataclasses import replace

from clusterd.model.names import history_name
from clusterd.model.result import OperationResult
from clusterd.model.status import RESTART_ASKED, NodeHistory
from clusterd.state.activity import is_active
from clusterd.state.command import Restart
from clusterd.state.history import append_history, entry
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Refusal, Refused, Reply
from clusterd.state.resource_state import parts_of


def restart(state: Replicated, command: Restart) -> tuple[Replicated, Reply]:
    """Let the primitives of a resource start again where they run."""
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
    return append_history(changed, event), Accepted(index=state.index)


def can_reload(history: NodeHistory) -> bool:
    """Tell whether the agent that runs there can take parameters over.

    The digest then has a second half: of the parameters that need a restart.
    """
    start = history.last_start
    return start is not None and "/" in start.digest


def _mark_outdated(history: NodeHistory, *, is_reload: bool) -> NodeHistory:
    """Forget with which parameters it runs; that it runs stays known."""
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
    digest = f"{RESTART_ASKED}/{kept}" if is_reload else RESTART_ASKED
    return replace(result, digest=digest)
