"""Holders of `on-doubt: start` resources about which the log is out of date.

No lease removes these resources from a node that is evicted although it is heard. They
start nowhere else until it is readmitted with them, has stopped them
(`no_quorum.isolation`), or has gone silent.
See docs/decisions/node-isolated-start.md.
"""

from collections.abc import Iterable
from dataclasses import replace

from clusterd.coordinator.membership import (
    Context,
    is_reachable,
    report_of,
)
from clusterd.model.cluster import ClusterState
from clusterd.model.isolation import started_without_quorum
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.status import Hold, HoldKind
from clusterd.state.held_resources import started_without_quorum_on
from clusterd.state.replicated import Replicated

_RETURN_LEASES = 3
"""Leases after the first contact in which a node is readmitted, or else stops them."""
_EVICTION_LEASES = 3
"""Leases in which a new coordinator evicts a node that is off."""


def evicted_hosts(state: Replicated) -> tuple[NodeName, ...]:
    """Return the nodes that should leave these resources to an online one."""
    if not started_without_quorum(state.configuration):
        return ()
    hosts = [each for each in state.full_members if not each.is_witness]
    names = tuple(e.name for e in hosts if e.state is not MemberState.ONLINE)
    return names if len(names) < len(hosts) else ()


def kept_by_evicted(context: Context) -> frozenset[ResourceName]:
    """Return the top-level resources that only an evicted, reachable node may run."""
    state = context.state
    if not (evicted := evicted_hosts(state)):
        return frozenset()
    members = state.full_members
    holders = [e for e in members if e.name in evicted and _keeps(context, e)]
    online = [each for each in members if each.state is MemberState.ONLINE]
    kept = _running_on(state, holders)
    if any(_has_just_returned(context, each) for each in holders):
        # The log does not know yet what it has started while it was cut off.
        kept = _tops(state, started_without_quorum(state.configuration))
    return kept - _running_on(state, online)


def has_unconfirmed_holder(context: Context, took_over_at: float) -> bool:
    """Tell whether the log shows two holders, of which one may run nothing.

    Without quorum, a node that is off is not evicted. Until the log has its eviction or
    its new boot ID, a plan could stop the only real holder.
    """
    state = context.state
    if not started_without_quorum(state.configuration):
        return False
    online = [e for e in state.full_members if e.state is MemberState.ONLINE]
    return any(
        _running_on(state, [each])
        & _running_on(state, [e for e in online if e is not each])
        for each in online
        if _is_unconfirmed(context, each, took_over_at)
    )


def with_bans(state: ClusterState, tops: frozenset[ResourceName]) -> ClusterState:
    """Return the scheduler's input in which these resources may start nowhere."""
    if not tops:
        return state
    ban = Hold(kind=HoldKind.BAN, message="an evicted node still runs it")
    bans = (
        replace(ban, node=each.name, resource=top)
        for top in sorted(tops)
        for each in state.members
    )
    holds = (*state.status.holds, *bans)
    return replace(state, status=replace(state.status, holds=holds))


def _is_unconfirmed(context: Context, member: Member, took_over_at: float) -> bool:
    if is_reachable(context, member) and (boot := report_of(context, member).boot):
        return boot != member.boot  # Its readmission is due.
    # A node that the other voters hear is not evicted, so this wait needs a limit.
    return context.now - took_over_at < _EVICTION_LEASES * context.timing.lease


def _keeps(context: Context, member: Member) -> bool:
    """Tell whether it may run them; after a reboot it may have started them alone."""
    return (
        is_reachable(context, member)
        and not report_of(context, member).has_stopped_unleased
    )


def _has_just_returned(context: Context, member: Member) -> bool:
    peers = [member]
    if member.name == context.node:
        others = (e for e in context.state.full_members if e.name != context.node)
        peers = [each for each in others if is_reachable(context, each)]
    since = context.now - _RETURN_LEASES * context.timing.lease
    return all(context.membership.peers.get(e.name).heard_since > since for e in peers)


def _running_on(state: Replicated, members: list[Member]) -> frozenset[ResourceName]:
    names = (n for e in members for n in started_without_quorum_on(state, e.name))
    return _tops(state, names)


def _tops(state: Replicated, names: Iterable[ResourceName]) -> frozenset[ResourceName]:
    tops = map(state.configuration.top_of, names)
    return frozenset(each.name for each in tops if each is not None)
