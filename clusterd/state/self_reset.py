"""Apply a node's reports about resetting its own host.

See docs/decisions/guard-resets-its-host.md.
"""

from dataclasses import replace

from clusterd.model.membership import MemberState
from clusterd.model.resource import Release
from clusterd.state.command import ReportReset, ReportResetAbility, ReportStops
from clusterd.state.history import accept, entry
from clusterd.state.name_lists import abbreviate
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Reply, not_safe, unknown_node


def report_ability(
    state: Replicated, command: ReportResetAbility
) -> tuple[Replicated, Reply]:
    """Record whether the node's guard can reset its host."""
    member = state.member(command.node)
    if member is None:
        return state, unknown_node(command.node)
    changed = replace(member, reported_reset=command.ability)
    return state.with_member(changed), Accepted(index=state.index)


def report_stops(state: Replicated, command: ReportStops) -> tuple[Replicated, Reply]:
    """Begin or end the wait for a node's stops, unless time has released them."""
    member = state.member(command.node)
    if member is None:
        return state, unknown_node(command.node)
    if (
        member.session != command.session
        or member.state not in (MemberState.ONLINE, MemberState.LOST)
        or Release.STOP in member.cleared
    ):
        return state, not_safe(f"the cluster no longer waits for {member.name}")
    if command.is_overdue:
        member = replace(member, overdue_session=command.session)
    elif member.overdue_session < command.session:
        member = replace(member, overdue_session=0)
    return state.with_member(member), Accepted(index=state.index)


def report_reset(state: Replicated, command: ReportReset) -> tuple[Replicated, Reply]:
    """Add a reset to the history, once."""
    event = entry(
        "self-reset",
        f"{command.node} reset itself: {abbreviate(command.resources)} did not stop in"
        " time after the node's lease had ended",
        command.wall,
        node=command.node,
    )
    if any((e.at_wall, e.text) == (event.at_wall, event.text) for e in state.history):
        return state, Accepted(index=state.index)
    return accept(state, replace(event, subjects=command.resources))
