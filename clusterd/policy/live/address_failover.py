"""Move an IP address away from a failed clone instance, to a healthy one.

Pacemaker keeps a resource that is colocated with a clone on its node while the instance
there is restarted. An address moves within a fraction of a second, so its clients need
not wait for that. It prefers the nodes with a healthy instance until the failed one has
started again, and its start does not wait for the clone's other instances.

The rule applies only if the move takes nothing else along and restarts nothing else.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass

from clusterd.model.activity import may_be_active
from clusterd.model.address_agents import is_network_agent
from clusterd.model.backoff import on_fail_values
from clusterd.model.cluster import ClusterState
from clusterd.model.configuration import Configuration
from clusterd.model.constraint import (
    Colocation,
    Order,
    OrderKind,
    SetColocation,
    SetOrder,
)
from clusterd.model.identity_cache import IdentityCache
from clusterd.model.membership import MemberState
from clusterd.model.names import NodeName, ResourceName, history_name
from clusterd.model.resource import Clone, Group, Primitive, Resource, primitives_of
from clusterd.model.score import INFINITY
from clusterd.model.status import NodeHistory


@dataclass(frozen=True, slots=True, kw_only=True)
class AddressFailover:
    """An address, or a group of them, whose clone has failed and healthy instances."""

    address: ResourceName
    clone: ResourceName
    score: int
    """The score of their colocation."""
    healthy: tuple[NodeName, ...]
    """The nodes with a healthy instance."""
    preferred: tuple[NodeName, ...]
    """Those nodes, and the address's own unless its instance has failed."""


def address_failovers(state: ClusterState) -> Iterator[AddressFailover]:
    """Yield the addresses that have to avoid a failed clone instance."""
    configuration = state.configuration
    failed: dict[ResourceName, set[NodeName]] = {}
    for count in state.status.fail_counts:
        name = history_name(count.instance)
        top, history = configuration.top_of(name), state.status.of(count.node, name)
        # With an infinite count the clone is banned there, and so is the address.
        if top is not None and count.count < INFINITY and _is_failed(state, history):
            failed.setdefault(top.name, set()).add(count.node)
    for name in sorted(failed):
        for address, clone, score in _colocated_addresses(configuration).get(name, ()):
            others = [
                each.name
                for each in state.members
                if each.state is MemberState.ONLINE and each.name not in failed[name]
            ]
            if healthy := [each for each in others if _is_healthy(state, clone, each)]:
                holders = [e for e in others if _may_be_active(state, address, e)]
                yield AddressFailover(
                    address=address.name,
                    clone=name,
                    score=score,
                    healthy=tuple(healthy),
                    preferred=tuple(dict.fromkeys((*healthy, *holders))),
                )


def _is_failed(state: ClusterState, history: NodeHistory | None) -> bool:
    """Tell whether a failure calls for a restart, and that has not succeeded yet."""
    if history is None or (failure := history.last_failure) is None:
        return False
    name, start = history_name(history.instance), history.last_start
    if on_fail_values(state.configuration, name, failure) - {"restart"}:
        return False
    is_restarted = start is not None and start.finished_wall >= failure.finished_wall
    is_current = history.failure is not None or not is_restarted
    return is_current and not failure.was_interrupted and not _runs(history)


def _is_healthy(state: ClusterState, clone: Clone, node: NodeName) -> bool:
    return all(_runs(state.status.of(node, e.name)) for e in primitives_of(clone))


def _runs(history: NodeHistory | None) -> bool:
    """Tell whether a primitive is known to run, and is not about to change."""
    return (
        history is not None
        and history.last is not None
        and history.failure is None
        and may_be_active(history)
        and not any(each.operation in ("start", "stop") for each in history.pending)
    )


def _may_be_active(state: ClusterState, top: Resource, node: NodeName) -> bool:
    histories = (state.status.of(node, each.name) for each in primitives_of(top))
    return any(each is not None and may_be_active(each) for each in histories)


@IdentityCache
def _colocated_addresses(
    configuration: Configuration,
) -> Mapping[ResourceName, Sequence[tuple[Resource, Clone, int]]]:
    """Return, by clone, each address that may leave it and their colocation's score."""
    tied = _tied_addresses(configuration)
    found: dict[ResourceName, list[tuple[Resource, Clone, int]]] = {}
    for each in configuration.constraints:
        if not isinstance(each, Colocation) or each.score <= 0 or each.node_attribute:
            continue
        clone = configuration.top_of(each.with_resource)
        if isinstance(clone, Clone) and _has_equal_instances(clone):
            for top in _tops(configuration, [each.resource]):
                if _is_address(top) and top.name not in tied:
                    found.setdefault(clone.name, []).append((top, clone, each.score))
    return found


def _tied_addresses(configuration: Configuration) -> set[ResourceName]:
    """Return the addresses whose move could move, restart or stop another service."""
    tied: set[ResourceName] = set()
    together: list[set[ResourceName]] = []
    for each in configuration.constraints:
        if isinstance(each, Colocation):
            dependents = _tops(configuration, [each.resource])
            primaries = _tops(configuration, [each.with_resource])
            if all(map(_is_address, dependents)):
                primaries = [e for e in primaries if not _has_equal_instances(e)]
            tops = [*dependents, *primaries]
            is_harmless = each.score > -INFINITY
        elif isinstance(each, Order) and each.kind is OrderKind.MANDATORY:
            if not any(map(_is_address, _tops(configuration, [each.first]))):
                continue
            tops, is_harmless = _tops(configuration, [each.first, each.then]), True
        elif isinstance(each, SetColocation | SetOrder):
            members = [name for one in each.sets for name in one.members]
            tops, is_harmless = _tops(configuration, members), False
        else:
            continue
        names = {top.name for top in tops}
        if is_harmless and all(map(_is_address, tops)):
            together.append(names)
        else:
            tied |= names
    while more := [e for e in together if e & tied and not e <= tied]:
        tied = tied.union(*more)
    return tied


def _tops(configuration: Configuration, names: list[ResourceName]) -> list[Resource]:
    """Return the top-level resources that resource or tag names stand for."""
    members = (member for name in names for member in configuration.members_of(name))
    return [top for top in map(configuration.top_of, members) if top is not None]


def _is_address(top: Resource) -> bool:
    return isinstance(top, Primitive | Group) and all(
        is_network_agent(each.agent.provider or "", each.agent.type)
        for each in primitives_of(top)
    )


def _has_equal_instances(top: Resource) -> bool:
    """Tell whether it is a clone of which any instance can replace any other."""
    return isinstance(top, Clone) and not (
        top.promotable or top.copies or top.globally_unique
    )
