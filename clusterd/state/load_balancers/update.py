"""Recompute load balancers' backend servers and drains after each Raft log entry.

This is part of `apply`, so a lost node leaves its pools, and a writer is replaced, in
the very entry that evicts the node, and on all nodes alike.
"""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from itertools import zip_longest

from clusterd.model.attribute import AttributeKind
from clusterd.model.balancer_state import (
    AttributeAddress,
    BalancerState,
    DrainHold,
    ServingInstance,
)
from clusterd.model.history import HistoryEntry
from clusterd.model.load_balancer import LoadBalancer
from clusterd.model.membership import Member
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.state.command import Command, Intend, Record
from clusterd.state.history import append_history
from clusterd.state.hosts import hosts_of
from clusterd.state.load_balancers.followed import (
    BalancerIndex,
    Followed,
    indexes_of,
    instance_key,
    observe,
    proxy_nodes,
    running_proxy,
)
from clusterd.state.load_balancers.preference import with_preferences
from clusterd.state.load_balancers.servers import connection_cap, pool_servers
from clusterd.state.load_balancers.writers import choose_writers, failing_servers
from clusterd.state.replicated import Replicated

_VALUE_MAX = 64
"""Characters kept of an address attribute; no IP address is longer."""


def update_balancers(
    before: Replicated, state: Replicated, command: Command
) -> Replicated:
    """Return `state`, which `command` made of `before`, with its balancers updated."""
    if not state.configuration.load_balancers and not state.balancers:
        return state
    wall = _wall_of(command, state)
    balancers: dict[ResourceName, BalancerState] = {}
    events: list[HistoryEntry] = []
    for name, index in indexes_of(state.configuration).items():
        old = state.balancers.get(name) or BalancerState(name=name)
        new = _follow(before, state, command, index, old, wall)
        if new is not before.balancers.get(name):
            new = _drop_outdated(state, index.balancer, new)
            if _may_change_writers(before, state, index.balancer, new):
                new, changes = choose_writers(state, index.balancer, new, wall)
                events += changes
        balancers[name] = new
    if len(balancers) == len(state.balancers) and all(
        each is state.balancers.get(name) for name, each in balancers.items()
    ):
        return state
    state = with_preferences(replace(state, balancers=balancers))
    return append_history(state, *events)


def _may_change_writers(
    before: Replicated, state: Replicated, balancer: LoadBalancer, known: BalancerState
) -> bool:
    old = before.balancers.get(balancer.name)
    return (
        old is None
        or bool(known.switchovers)
        or old.revision != known.revision
        or failing_servers(before, balancer, old)
        != failing_servers(state, balancer, known)
    )


def _follow(
    before: Replicated,
    state: Replicated,
    command: Command,
    index: BalancerIndex,
    known: BalancerState,
    wall: float,
) -> BalancerState:
    """Take over the changes of configuration, nodes, attributes and resources."""
    is_configured = state.configuration is not before.configuration
    has_new_members = state.members is not before.members
    if is_configured:
        known = _after_configure(before, state, index, known)
    if (is_configured or state.format != before.format) and (
        connection_cap(state, index.balancer) != connection_cap(before, index.balancer)
    ):
        known = replace(known, revision=state.index, version=state.version)
    has_new_attributes = state.status.attributes is not before.status.attributes
    may_select_others = is_configured or has_new_members or has_new_attributes
    if may_select_others and _links(state, index) != _links(before, index):
        known = replace(known, revision=state.index)
    if is_configured or has_new_members:
        drains = _valid_drains(state, index.balancer, known)
        known = known if drains == known.drains else replace(known, drains=drains)
    if index.attributes and may_select_others:
        addresses = _attribute_addresses(state, index, known.addresses)
        if addresses != known.addresses:
            known = replace(known, addresses=addresses, revision=state.index)
    if isinstance(command, Intend | Record):
        places = list(_touched(index, command))
        return _observe(state, places, known, wall, is_complete=False)
    has_new_history = state.status.history is not before.status.history
    if is_configured:
        places = [
            (each, host.name)
            for each in index.followed
            for host in hosts_of(state, each.resource)
        ]
        return _observe(state, places, known, wall, is_complete=True)
    if has_new_members or has_new_history:
        nodes = _changed_nodes(before, state)
        places = [(each, node) for each in index.followed for node in nodes]
        return _observe(state, places, known, wall, is_complete=False)
    return known


def _changed_nodes(before: Replicated, state: Replicated) -> list[NodeName]:
    """Return the nodes whose member record or operation history was replaced."""
    pairs: list[tuple[Member | None, Member | None]] = []
    if state.members is not before.members:
        pairs = [*zip_longest(before.members, state.members)]
    nodes = {e.name for old, new in pairs if old is not new for e in (old, new) if e}
    was, now = before.status.history, state.status.history
    if was is not now:
        nodes.update([e.node for key, e in now.items() if was.get(key) is not e])
        nodes.update([was[key].node for key in was.keys() - now.keys()])
    return sorted(nodes)


def _after_configure(
    before: Replicated, state: Replicated, index: BalancerIndex, known: BalancerState
) -> BalancerState:
    old = indexes_of(before.configuration).get(known.name)
    if old is not None and old.balancer == index.balancer:
        return known
    were = set() if old is None else _member_primitives(old)
    removed = (were | set(known.removed)) - _member_primitives(index)
    return replace(
        known,
        revision=state.index,
        version=state.version,
        addresses=known.addresses if index.attributes else {},
        removed=tuple(sorted(removed)),
    )


def _member_primitives(index: BalancerIndex) -> set[ResourceName]:
    return {name for e in index.followed if e.is_member for name in e.primitives}


def _links(state: Replicated, index: BalancerIndex) -> list[tuple[NodeName, str]]:
    """Return the addresses of the nodes that can be HAProxy peers or servers."""
    return [(each.name, each.address) for each in _hosts(state, index)]


def _hosts(state: Replicated, index: BalancerIndex) -> list[Member]:
    names = [index.balancer.proxy, *(e.resource for e in index.followed if e.is_member)]
    return [*{e.name: e for name in names for e in hosts_of(state, name)}.values()]


def _valid_drains(
    state: Replicated, balancer: LoadBalancer, known: BalancerState
) -> tuple[DrainHold, ...]:
    """Return the holds whose member or server still exists."""
    pools = {each.pool for each in known.drains}
    targets = {
        (pool.name, target)
        for pool in balancer.pools
        if pool.name in pools
        for each in pool_servers(state, known, pool)
        for target in (each.name, each.member.resource)
    }
    return tuple(each for each in known.drains if (each.pool, each.target) in targets)


def _attribute_addresses(
    state: Replicated, index: BalancerIndex, old: Mapping[str, AttributeAddress]
) -> dict[str, AttributeAddress]:
    """Return the hosts' values of these attributes; transient ones take precedence.

    A transient value is kept when a session or runner ends, until an agent sets or
    deletes it again. Otherwise a runner restart would remove healthy servers.
    """
    names, hosts = index.attributes, _hosts(state, index)
    found = {
        f"{node.name}/{name}": AttributeAddress(value=value[:_VALUE_MAX])
        for node in state.configuration.nodes
        for name, value in node.attributes.items()
        if name in names
    }
    transient = {key: each for key, each in old.items() if each.is_transient}
    for each in state.status.attributes:
        if each.name not in names:
            continue
        key = f"{each.node}/{each.name}"
        is_transient = each.kind is AttributeKind.TRANSIENT
        if each.value is None:
            if is_transient:
                transient.pop(key, None)
        elif is_transient or each.kind is AttributeKind.PERMANENT:
            value = each.value[:_VALUE_MAX]
            address = AttributeAddress(value=value, is_transient=is_transient)
            (transient if is_transient else found)[key] = address
    found.update(transient)
    keys = [f"{host.name}/{name}" for host in hosts for name in names]
    return {key: found[key] for key in keys if key in found}


def _touched(
    index: BalancerIndex, command: Intend | Record
) -> Iterator[tuple[Followed, NodeName]]:
    if isinstance(command, Intend):
        pairs = [(each.instance, each.node) for each in command.operations]
    else:
        pairs = [(each.instance, each.node) for each in command.results]
    for instance, node in pairs:
        for followed in index.by_primitive.get(history_name(instance), ()):
            yield followed, node


def _observe(
    state: Replicated,
    places: list[tuple[Followed, NodeName]],
    known: BalancerState,
    wall: float,
    *,
    is_complete: bool,
) -> BalancerState:
    """Update the instances at `places`; if that is all of them, drop any others."""
    if not places and not is_complete:
        return known
    instances: dict[str, ServingInstance] = {} if is_complete else {**known.instances}
    revision = known.revision
    for followed, node in places:
        key = instance_key(node, followed.resource, followed.role)
        old, member = known.instances.get(key), state.member(node)
        new = None if member is None else observe(state, followed, member, old, wall)
        if new is None:
            instances.pop(key, None)
        else:
            instances[key] = new
        if new is not old and followed.is_member:
            revision = state.index
    if instances == known.instances:
        return known
    return replace(known, instances=instances, revision=revision)


def _drop_outdated(
    state: Replicated, balancer: LoadBalancer, known: BalancerState
) -> BalancerState:
    """Drop the reports of proxies that have ended, and removals that all have seen."""
    reports = {
        node: report
        for node, report in known.reports.items()
        if (proxy := running_proxy(balancer, known, node)) is not None
        and proxy.since == report.started
    }
    is_applied = all(
        node in reports and reports[node].applied >= known.revision
        for node in proxy_nodes(state, balancer, known)
    )
    return replace(known, reports=reports, removed=() if is_applied else known.removed)


def _wall_of(command: Command, state: Replicated) -> float:
    """Return the time of a command, or else that of the latest history entry."""
    if isinstance(command, Record):
        wall = max([each.finished_wall for each in command.results], default=0.0)
    else:
        wall = getattr(command, "wall", 0.0)
    return wall or (state.history[-1].at_wall if state.history else 0.0)
