"""Keep `on-doubt: start` to one holder when a node is evicted although it is heard.

No lease removes these resources from such a node. They start nowhere else until it is
readmitted with them, has stopped them (`node.isolation`), or has gone silent.
See docs/decisions/node-isolated-start.md.
"""

from dataclasses import replace

from clusterd.coordinator.membership import Context, has_rebooted, is_reachable
from clusterd.model.cluster import ClusterState
from clusterd.model.isolation import started_without_quorum
from clusterd.model.membership import Member, MemberState
from clusterd.model.names import NodeName, ResourceName
from clusterd.model.status import Hold, HoldKind
from clusterd.state.held_resources import started_without_quorum_on
from clusterd.state.replicated import Replicated


def evicted_hosts(state: Replicated) -> tuple[NodeName, ...]:
    """Return the nodes that should leave these resources to an online one."""
    if not started_without_quorum(state.configuration):
        return ()
    hosts = [each for each in state.full_members if not each.is_witness]
    names = tuple(e.name for e in hosts if e.state is not MemberState.ONLINE)
    return names if len(names) < len(hosts) else ()


def kept_by_evicted(context: Context) -> frozenset[ResourceName]:
    """Return the top-level resources that only an evicted, reachable node runs."""
    state = context.state
    if not (evicted := evicted_hosts(state)):
        return frozenset()
    members = state.full_members
    holders = [e for e in members if e.name in evicted and _keeps(context, e)]
    online = [each for each in members if each.state is MemberState.ONLINE]
    return _running_on(state, holders) - _running_on(state, online)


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


def _keeps(context: Context, member: Member) -> bool:
    membership = context.membership
    own = member.name == context.node
    report = membership if own else membership.peers.get(member.name)
    return (
        is_reachable(context, member)
        and not report.has_stopped_unleased
        and not has_rebooted(context, member)
    )


def _running_on(state: Replicated, members: list[Member]) -> frozenset[ResourceName]:
    return frozenset(
        top.name
        for each in members
        for name in started_without_quorum_on(state, each.name)
        if (top := state.configuration.top_of(name)) is not None
    )
