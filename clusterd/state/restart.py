"""Apply a restart or reload request by marking the resource's parameters as outdated.

The Raft log command `Restart` invalidates the parameter digest in the resource's
operation history.

The running resource then appears to have outdated parameters, so the scheduler restarts
it and its dependents in one transition. The next start records a fresh digest. The
restart therefore completes even if the client disconnects or the node is probed again.
"""

from collections.abc import Mapping
from dataclasses import replace
from functools import partial

from clusterd.model.activity import may_be_active
from clusterd.model.agent import Standard
from clusterd.model.format_changes import UNIT_RELOAD_FORMAT
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.result import OperationResult
from clusterd.model.status import RELOAD_ASKED, RESTART_ASKED, NodeHistory
from clusterd.state.activity import is_active
from clusterd.state.command import Restart
from clusterd.state.formats import FORMAT_3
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
    history = _mark_requested(state, command, state.status.history)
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


def with_requests_since(
    state: Replicated, index: int, histories: Mapping[str, NodeHistory]
) -> Mapping[str, NodeHistory]:
    """Mark `histories` for the restarts and reloads requested after a log index."""
    for event in state.history:
        if event.index > index and event.kind in ("restart", "reload"):
            command = Restart(
                resource=ResourceName(event.resource),
                node=NodeName(event.node) if event.node else None,
                is_reload=event.kind == "reload",
            )
            histories = _mark_requested(state, command, histories)
    return histories


def _mark_requested(
    state: Replicated, command: Restart, histories: Mapping[str, NodeHistory]
) -> dict[str, NodeHistory]:
    names = parts_of(command.resource, state)
    is_unit = is_single_unit(state, command.resource)
    return {
        key: _mark_outdated(
            each, state.format, is_reload=command.is_reload, is_unit=is_unit
        )
        if history_name(each.instance) in names and command.node in (None, each.node)
        else each
        for key, each in histories.items()
    }


def can_reload(history: NodeHistory) -> bool:
    """Tell whether the running resource's agent supports reload.

    If it does, the digest has a second half that covers the non-reloadable parameters.
    """
    start = history.last_start
    return start is not None and "/" in start.digest


def is_single_unit(state: Replicated, resource: ResourceName) -> bool:
    """Tell whether a reload of `resource` is that of one systemd unit.

    A group's units are not reloaded, because some of them may be unable to.
    """
    names = parts_of(resource, state)
    if state.format < UNIT_RELOAD_FORMAT or len(names) != 1:
        return False
    primitive = state.configuration.primitive(*names)
    return primitive is not None and primitive.agent.standard == Standard.SYSTEMD.value


def keep_request(history: NodeHistory, probe: OperationResult) -> OperationResult:
    """Return the result of a probe, with the mark of a request that is still open."""
    digest = history.started.digest if history.started else ""
    return replace(probe, digest=digest) if digest.startswith(RESTART_ASKED) else probe


def _mark_outdated(
    history: NodeHistory, log_format: int, *, is_reload: bool, is_unit: bool
) -> NodeHistory:
    """Invalidate the recorded digests; the resource still counts as running."""
    mark = partial(_marked, is_reload=is_reload, is_unit=is_unit)
    started = history.started
    if log_format >= FORMAT_3 and started is not None and may_be_active(history):
        # Only this digest outlasts a probe, which may already be due.
        if is_reload and not is_unit and "/" not in started.digest:
            return history
        digest = mark(started.digest)
        history = replace(history, started=replace(started, digest=digest))
    if not is_active(history) or (
        is_reload and not is_unit and not can_reload(history)
    ):
        return history
    last, start = history.last, history.last_start
    return replace(
        history,
        last=last and replace(last, digest=mark(last.digest)),
        last_start=start and replace(start, digest=mark(start.digest)),
    )


def _marked(digest: str, *, is_reload: bool, is_unit: bool) -> str:
    """Return the mark; a reload keeps the part of the digest that needs a restart."""
    if not is_reload:
        return RESTART_ASKED
    whole, _, half = digest.partition("/")
    return RELOAD_ASKED + (half or whole if is_unit else half)
