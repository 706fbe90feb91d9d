"""Keep what a stop needs running until that stop has ended, also after a lost lease.

The guard removes addresses and kills class `process` at once. If a dependent can only
be ended by its stop action, it defers that for as long as the dependent may take, and
the prerequisite is released with class `stop`.

The node lags behind the log. So the coordinator waits for a longer deferral at once,
and stops waiting for it only when the node has confirmed the shorter one.
"""

from collections.abc import Iterable
from dataclasses import replace

from clusterd.model.exclusive import activating_operation
from clusterd.model.format_changes import ORDERED_RELEASE_FORMAT
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.resource import Release
from clusterd.model.status import NodeHistory, history_key
from clusterd.model.stop_plan import inherited_limits
from clusterd.state.command import Admit, Command, ConfirmDeferrals, Intend, Record
from clusterd.state.replicated import Replicated
from clusterd.state.reply import Accepted, Reply, not_safe


def update_deferrals(
    before: Replicated, state: Replicated, command: Command
) -> Replicated:
    """Bring the deferrals of the online nodes up to date after `command`."""
    if state.format < ORDERED_RELEASE_FORMAT:
        return state
    members = filter(None, map(state.member, _changed_nodes(before, state, command)))
    return _with_histories(
        state,
        (
            history
            for member in members
            if member.state is MemberState.ONLINE
            for history in _changed_deferrals(state, member)
        ),
    )


def confirm_deferrals(
    state: Replicated, command: ConfirmDeferrals
) -> tuple[Replicated, Reply]:
    """End the waits for deferrals that the node's guard no longer has."""
    member = state.member(command.node)
    if member is None or (member.state, member.session) != (
        MemberState.ONLINE,
        command.session,
    ):
        return state, not_safe(f"{command.node} is not online in that session")
    confirmed = (
        replace(each, protection=replace(record, deferral_wait=record.deferral))
        for each in state.status.histories_on(member.name)
        if (record := each.protection) is not None
        and record.deferral < record.deferral_wait
        and record.deferred_at <= command.as_of
    )
    return _with_histories(state, confirmed), Accepted(index=state.index)


def missing_confirmation(state: Replicated, own: Member) -> ConfirmDeferrals | None:
    """Return what a node proposes once its guard has the deferrals of `state`."""
    changes = [
        record.deferred_at
        for each in state.status.histories_on(own.name)
        if (record := each.protection) is not None
        and record.deferral < record.deferral_wait
    ]
    if not changes:
        return None
    return ConfirmDeferrals(node=own.name, session=own.session, as_of=max(changes))


def required_stops(state: Replicated, member: Member) -> dict[ResourceName, float]:
    """Return the time limits of the resources that only their stop can end there."""
    # With a watchdog, class `fence` is ended by the reset, which comes sooner.
    classes = (Release.STOP,) if member.watchdog else (Release.STOP, Release.FENCE)
    return {
        history_name(each.instance): record.stop_within
        for each in state.status.histories_on(member.name)
        if (record := each.protection) is not None
        and record.release in classes
        and not record.is_left_alone
        and (each.last is not None or activating_operation(each) is not None)
    }


def _changed_nodes(
    before: Replicated, state: Replicated, command: Command
) -> Iterable[NodeName]:
    if isinstance(command, Intend):
        return dict.fromkeys(e.node for e in command.operations if not e.interval)
    if isinstance(command, Record):
        return dict.fromkeys(each.node for each in command.results)
    if isinstance(command, Admit):
        return [command.node]
    is_same = (
        state.status.history is before.status.history
        and state.configuration is before.configuration
        and state.format == before.format
    )
    return () if is_same else [each.name for each in state.hosts]


def _changed_deferrals(state: Replicated, member: Member) -> Iterable[NodeHistory]:
    wanted = inherited_limits(state.configuration, required_stops(state, member))
    for each in state.status.histories_on(member.name):
        if (old := each.protection) is None:
            continue
        deferral = wanted.get(history_name(each.instance), 0.0)
        if deferral != old.deferral:
            new = replace(
                old,
                deferral=deferral,
                deferral_wait=max(deferral, old.deferral_wait),
                deferred_at=state.index,
            )
            yield replace(each, protection=new)


def _with_histories(state: Replicated, histories: Iterable[NodeHistory]) -> Replicated:
    changed = {history_key(e.node, history_name(e.instance)): e for e in histories}
    if not changed:
        return state
    history = {**state.status.history, **changed}
    return replace(state, status=replace(state.status, history=history))
