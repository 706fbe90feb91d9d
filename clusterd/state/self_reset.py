"""Apply a node's reports about resetting its own host.

See docs/decisions/guard-resets-its-host.md.
"""

from dataclasses import replace

from clusterd.model.format_changes import RESET_LIMIT_FORMAT
from clusterd.model.membership import MemberState
from clusterd.model.names import ResourceName
from clusterd.model.reset_limit import SelfReset, with_reset
from clusterd.model.resource import Release
from clusterd.model.stop_plan import stop_plan
from clusterd.state.command import ReportReset, ReportResetAbility, ReportStops
from clusterd.state.history import accept, entry
from clusterd.state.hosts import hosts_of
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
    """Add a reset to the history and count it against its resources, once."""
    errors = command.errors
    event = entry(
        "self-reset",
        f"{command.node} reset itself: {describe_reset(command)}",
        command.wall,
        node=command.node,
        cause="; ".join(f"stop of {name} {text}" for name, text in errors.items()),
    )
    is_known = any(
        (e.at_wall, e.text) == (event.at_wall, event.text) for e in state.history
    ) or any(
        (e.node, e.wall) == (event.node, event.at_wall) for e in state.status.resets
    )
    if is_known:
        return state, Accepted(index=state.index)
    if state.format >= RESET_LIMIT_FORMAT and not command.is_class_fence:
        state = _count(state, command)
    return accept(state, replace(event, subjects=command.resources))


def describe_reset(report: ReportReset) -> str:
    """Return why the node has reset itself."""
    names = abbreviate(report.resources)
    if report.is_class_fence:
        return f"its lease ended while it held {names}, of release class `fence`"
    return f"{names} did not stop in time after the node's lease had ended"


def _count(state: Replicated, command: ReportReset) -> Replicated:
    """Count a reset against the exclusive resources that its node may run."""
    resets, leased = state.status.resets, stop_plan(state.configuration)
    for name in map(ResourceName, dict.fromkeys(command.resources)):
        if name in leased and any(
            e.name == command.node for e in hosts_of(state, name)
        ):
            error = command.errors.get(name, "")
            new = SelfReset(
                resource=name, node=command.node, wall=command.wall, error=error
            )
            resets = with_reset(resets, new)
    return replace(state, status=replace(state.status, resets=resets))
