"""Decide whether and how long a resource operation waits for HAProxy to drain traffic.

The node that runs the operation keeps the time; `status` shows the same decision.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from clusterd.model.balancer_state import BalancerState
from clusterd.model.configuration import Configuration
from clusterd.model.load_balancer import Algorithm, LoadBalancer
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.resource import Clone, primitives_of
from clusterd.model.status import NodeHistory, Operation
from clusterd.model.stop_plan import needed_by, prerequisites
from clusterd.state.activity import is_promoted
from clusterd.state.hosts import hosts_of
from clusterd.state.load_balancers.followed import (
    DRAINED_ACTIONS,
    BalancerIndex,
    indexes_of,
    instance_key,
    is_healthy,
    proxy_nodes,
    running_proxy,
)
from clusterd.state.load_balancers.servers import has_usable_server, server_name
from clusterd.state.load_balancers.writers import SWITCHOVER_GRACE, switchover_limit
from clusterd.state.replicated import Replicated
from clusterd.state.resource_state import wants_promotion


@dataclass(frozen=True, slots=True, kw_only=True)
class DrainWait:
    """An operation waits, at most `limit` seconds, for the proxies on `nodes`."""

    balancer: ResourceName
    nodes: tuple[NodeName, ...]
    limit: float
    since_wall: float
    """When the draining began; 0 if that is unknown."""


@dataclass(slots=True, kw_only=True)
class _Draining:
    """The servers (`POOL/NAME`) that have been draining since log index `since`."""

    since: int
    since_wall: float = 0.0
    servers: set[str] = field(default_factory=set)
    is_last: bool = False
    """One of their pools has no other server that takes clients."""
    is_switching: bool = False
    """One of them is the old writer in a switchover."""


class DrainWaits:
    """Finds what operations wait for. One object caches across successive states."""

    def __init__(self) -> None:
        self._servers: dict[ResourceName, tuple[int, dict[str, _Draining]]] = {}
        self._configuration: Configuration | None = None
        self._graph: Mapping[str, Sequence[str]] = {}

    def drain_wait(self, state: Replicated, operation: Operation) -> DrainWait | None:
        """Return the longest wait of a planned operation on a member, or None.

        A pool without another server refuses clients while it drains. The wait is then
        limited to `move_pause`, so that a long connection does not prolong the outage.
        No limit ends the wait before a switchover has cut the connections.
        """
        if operation.operation not in DRAINED_ACTIONS:
            return None
        waits: list[DrainWait] = []
        caps: list[float] = []
        floors: list[float] = []
        for name, index in indexes_of(state.configuration).items():
            known, balancer = state.balancers[name], index.balancer
            draining = self._draining(state, index, known, operation)
            if draining is None:
                continue
            if draining.is_last:
                caps.append(balancer.move_pause)
            nodes = [
                node
                for node in proxy_nodes(state, balancer, known)
                if not _has_drained(known, node, draining)
            ]
            if nodes and draining.is_switching:
                floors.append(switchover_limit(balancer) + SWITCHOVER_GRACE)
            if nodes:
                wait = DrainWait(
                    balancer=name,
                    nodes=tuple(nodes),
                    limit=balancer.drain_timeout,
                    since_wall=draining.since_wall,
                )
                waits.append(wait)
        if not waits or self._delays_recovery(state, operation):
            return None
        longest = max(waits, key=lambda each: each.limit)
        capped = min([longest.limit, *caps])
        return replace(longest, limit=max([capped, *floors]))

    def gating(self, state: Replicated, operation: Operation) -> list[LoadBalancer]:
        """Return the load balancers whose local proxy gates this stop of an address."""
        if operation.operation != "stop":
            return []
        node, name = operation.node, history_name(operation.instance)
        found = [
            each
            for each in state.configuration.load_balancers
            if any(address.resource == name for address in each.addresses)
            and instance_key(node, name, None) in state.balancers[each.name].instances
            and running_proxy(each, state.balancers[each.name], node)
        ]
        return [] if found and self._delays_recovery(state, operation) else found

    def _draining(
        self,
        state: Replicated,
        index: BalancerIndex,
        known: BalancerState,
        operation: Operation,
    ) -> _Draining | None:
        name = history_name(operation.instance)
        if name in known.removed:
            history = state.status.of(operation.node, name)
            return _Draining(since=known.revision) if is_healthy(history) else None
        keys = [
            instance_key(operation.node, each.resource, each.role)
            for each in index.by_primitive.get(name, ())
            if each.is_member
        ]
        if not keys:
            return None
        revision, by_key = self._servers.get(known.name, (0, {}))
        if revision != known.revision:
            by_key = _draining_instances(state, index.balancer, known)
            self._servers[known.name] = known.revision, by_key
        parts = [by_key[key] for key in keys if key in by_key]
        if not parts:
            return None
        return _Draining(
            since=max([each.since for each in parts]),
            since_wall=max([each.since_wall for each in parts]),
            servers={one for each in parts for one in each.servers},
            is_last=any(each.is_last for each in parts),
            is_switching=any(each.is_switching for each in parts),
        )

    def _delays_recovery(self, state: Replicated, operation: Operation) -> bool:
        """Tell whether its clone, or something that it needs, has failed or is lost.

        Its recovery waits for this operation, although the resource itself is healthy.
        """
        name = history_name(operation.instance)
        if _is_clone_recovering(state, name, operation.node):
            return True
        if state.configuration is not self._configuration:
            self._configuration = state.configuration
            self._graph = prerequisites(state.configuration)
        needed = needed_by(name, self._graph)
        return any(_is_unavailable(state, each, operation.node) for each in needed)


def _draining_instances(
    state: Replicated, balancer: LoadBalancer, known: BalancerState
) -> dict[str, _Draining]:
    """Return the draining members by `instance_key`."""
    found: dict[str, _Draining] = {}
    for pool in balancer.pools:
        is_single = pool.algorithm is Algorithm.SINGLE
        is_empty = not has_usable_server(state, known, pool)
        for member in pool.members:
            if member.resource is None:
                continue
            for node in [each.name for each in hosts_of(state, member.resource)]:
                key = instance_key(node, member.resource, member.role)
                instance = known.instances.get(key)
                if instance is None or not instance.is_draining:
                    continue
                name = server_name(member, node)
                has_clients = not is_single or name == known.writers.get(pool.name)
                old = found.get(key) or _Draining(since=instance.since)
                old.servers.add(f"{pool.name}/{name}")
                old.is_last = old.is_last or (is_empty and has_clients)
                old.is_switching |= has_clients and pool.name in known.switchovers
                old.since_wall = instance.draining_wall
                found[key] = old
    return found


def _has_drained(known: BalancerState, node: NodeName, draining: _Draining) -> bool:
    report = known.reports.get(node)
    return (
        report is not None
        and report.applied >= draining.since
        and draining.servers.isdisjoint(report.busy)
    )


def _is_clone_recovering(state: Replicated, name: ResourceName, node: NodeName) -> bool:
    """Tell whether the primitive's clone restarts an instance or lacks a promoted one.

    A clone starts and promotes only after all of its stops.
    """
    top = state.configuration.top_of(name)
    if not isinstance(top, Clone):
        return False
    if top.promotable and _is_unavailable(state, name, node):
        return True
    return any(
        history.failure is not None
        and any(each.operation in DRAINED_ACTIONS for each in history.pending)
        for member in hosts_of(state, top.name)
        for primitive in primitives_of(top)
        if (history := state.status.of(member.name, primitive.name)) is not None
    )


def _is_unavailable(state: Replicated, name: ResourceName, node: NodeName) -> bool:
    """Tell whether a primitive has failed on `node`, or serves nowhere.

    In planned work it still runs, because its dependents stop first.
    """
    local = state.status.of(node, name)
    if local is not None and local.failure is not None:
        return True
    top = state.configuration.top_of(name)
    names = [name]
    if isinstance(top, Clone) and top.copies:
        names = [each.name for each in primitives_of(top)]
    healthy: list[NodeHistory | None] = [
        history
        for member in hosts_of(state, top.name if top else name)
        if member.state is MemberState.ONLINE
        for each in names
        if is_healthy(history := state.status.of(member.name, each))
    ]
    if isinstance(top, Clone) and top.promotable and wants_promotion(top, state):
        return not any(is_promoted(each) for each in healthy)
    return not healthy
