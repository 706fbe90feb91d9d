"""Apply `StartFencing` and `EndFencing`, and keep the fencing history."""

from dataclasses import replace

from clusterd.model.fencing import FenceAction, Fencing, FencingState
from clusterd.model.format_changes import POWER_ON_RESULT_FORMAT
from clusterd.model.history import HistoryEntry
from clusterd.model.membership import Proof
from clusterd.state.command import EndFencing, Release, StartFencing
from clusterd.state.configuration import UNCONFIRMED_RESTORE
from clusterd.state.history import accept, append_history, entry
from clusterd.state.membership import is_releasable, release
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Reply, unknown_node

FENCINGS_KEPT = 100
"""Completed operations to keep; pending ones are always kept."""
_SUCCESS_TEXT = {
    FenceAction.OFF: "was powered off",
    FenceAction.REBOOT: "was fenced",
    FenceAction.ON: "was switched on",
}


def start_fencing(state: Replicated, command: StartFencing) -> tuple[Replicated, Reply]:
    """Record a fencing request; the reply's `detail` is its number."""
    member = state.member(command.target)
    if member is None:
        return state, unknown_node(command.target)
    if state.awaits_confirmation and command.action is not FenceAction.ON:
        return state, UNCONFIRMED_RESTORE  # The devices may control the old hosts.
    for known in state.fencings:
        wanted = (known.target, known.action) == (command.target, command.action)
        if wanted and known.is_pending:
            joined = replace(
                known, by_operator=known.by_operator or command.by_operator
            )
            accepted = Accepted(index=state.index, detail=known.number)
            return _with_fencing(state, joined), accepted
    fencing = Fencing(
        number=state.index,
        target=command.target,
        action=command.action,
        reason=command.reason,
        session=member.session,
        requested_by=command.author,
        by_operator=command.by_operator,
        began_wall=command.wall,
    )
    event = entry(
        "fencing",
        f"fencing of {command.target} requested ({command.action.value})",
        command.wall,
        node=command.target,
        author=command.author if command.by_operator else "",
        cause=command.reason,
    )
    changed = replace(state, fencings=(*state.fencings, fencing))
    return accept(changed, event, detail=fencing.number)


def end_fencing(state: Replicated, command: EndFencing) -> tuple[Replicated, Reply]:
    """Record the outcome of a fencing; a success releases a target that is lost."""
    accepted = Accepted(index=state.index)
    fencing = next((e for e in state.fencings if e.number == command.number), None)
    if fencing is not None and _is_power_on_result(state, fencing, command):
        return _end_power_on(state, fencing, command), accepted
    if fencing is None or not fencing.is_pending:
        # Confirmed manually in the meantime, or the node was removed.
        return state, accepted
    ended = replace(
        fencing,
        state=command.state,
        ended_wall=command.wall,
        delegate=command.delegate,
        detail=command.detail,
    )
    changed = _trimmed(_with_fencing(state, ended))
    changed = append_history(changed, _history_entry(ended, command.wall))
    member = changed.member(ended.target)
    if (
        member is None
        or not command.proves
        or not is_releasable(changed, member, Proof.FENCED)
        or member.session != command.session
    ):
        return changed, accepted
    freed = Release(
        node=member.name, session=member.session, proof=Proof.FENCED, wall=command.wall
    )
    return release(changed, freed)


def _is_power_on_result(
    state: Replicated, fencing: Fencing, command: EndFencing
) -> bool:
    """Tell whether the command reports the `on` of a reboot that has ended."""
    return (
        state.format >= POWER_ON_RESULT_FORMAT
        and command.session is None
        and fencing.action is FenceAction.REBOOT
        and not fencing.is_pending
        and fencing.power_on is None
    )


def _end_power_on(
    state: Replicated, fencing: Fencing, command: EndFencing
) -> Replicated:
    ended = replace(fencing, power_on=command.state)
    # After a failed fencing, the node is not known to be off.
    if (fencing.state, command.state) != (FencingState.SUCCEEDED, FencingState.FAILED):
        return _with_fencing(state, ended)
    node, why = fencing.target, command.detail
    text = f"{node} could not be switched on again"
    event = entry("power-on-failed", text, command.wall, node=node, cause=why)
    return append_history(_with_fencing(state, replace(ended, detail=why)), event)


def _history_entry(ended: Fencing, wall: float) -> HistoryEntry:
    if ended.state is FencingState.SUCCEEDED:
        text = f"{ended.target} {_SUCCESS_TEXT[ended.action]} by {ended.delegate}"
        return entry("fenced", text, wall, node=ended.target, cause=ended.reason)
    if ended.state is FencingState.WITHDRAWN:
        kind, text = "fencing-withdrawn", f"fencing of {ended.target} cancelled"
    else:
        kind, text = "fencing-failed", f"fencing of {ended.target} failed"
    return entry(kind, text, wall, node=ended.target, cause=ended.detail)


def _with_fencing(state: Replicated, fencing: Fencing) -> Replicated:
    fencings = tuple(
        fencing if each.number == fencing.number else each for each in state.fencings
    )
    return replace(state, fencings=fencings)


def _trimmed(state: Replicated) -> Replicated:
    """Drop the oldest completed operations beyond `FENCINGS_KEPT`."""
    surplus = sum(not each.is_pending for each in state.fencings) - FENCINGS_KEPT
    kept = []
    for each in state.fencings:
        if surplus > 0 and not each.is_pending:
            surplus -= 1
        else:
            kept.append(each)
    return replace(state, fencings=tuple(kept))
