"""Cut a cluster state down to the full members and some of the remote members.

The cost depends on the size of the result, not on the number of omitted members.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Set
from dataclasses import dataclass, replace
from itertools import islice

from clusterd.model.clone_timeouts import deferred_restarts
from clusterd.model.cluster import ClusterState, Scope
from clusterd.model.configuration import Configuration, NodeKind, NodeSettings
from clusterd.model.constraint import (
    Colocation,
    Constraint,
    Location,
    Order,
    RuledLocation,
    SetColocation,
    SetOrder,
)
from clusterd.model.identity_cache import IdentityCache
from clusterd.model.membership import Member
from clusterd.model.names import InstanceName, NodeName, ResourceName, history_name
from clusterd.model.rollout import Rollout
from clusterd.model.status import HoldKind, Status, history_key
from clusterd.policy.live.remote_members import is_trusted
from clusterd.policy.remotes.independence import dependencies_of

FAILED_IN_ROLLOUT_MAX = 8
"""Remote members with new failures that are planned with a rollout; one halts it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class _NodeIndex:
    """The parts of a configuration that grow with the nodes, each with its position."""

    settings: Mapping[NodeName, tuple[int, NodeSettings]]
    declared_full: tuple[NodeName, ...]
    locations: Mapping[str, list[tuple[int, Constraint]]]
    """The locations that name a node, by its lower-case name."""
    general: tuple[tuple[int, Constraint], ...]


def with_remotes(
    state: ClusterState, remotes: Iterable[NodeName], scope: Scope
) -> ClusterState:
    """Return the state of the full members and these remote members."""
    full, by_name = _members(state.members)
    added = sorted((by_name[e] for e in set(remotes)), key=lambda each: each.raft_id)
    index = _node_index(state.configuration)
    names = dict.fromkeys(each.name for each in (*full, *added))
    names.update(dict.fromkeys(e for e in index.declared_full if e not in by_name))
    settings = sorted(index.settings[e] for e in names if e in index.settings)
    constraints = dict(index.general)
    for name in names:
        constraints.update(index.locations.get(name.lower(), ()))
    status = _status_of(state, names, by_name)
    deferred = deferred_restarts(state, status.fail_counts)
    return replace(
        state,
        configuration=replace(
            state.configuration,
            nodes=tuple(each for _, each in settings),
            constraints=tuple(constraints[at] for at in sorted(constraints)),
        ),
        members=(*full, *added),
        status=status,
        scope=replace(
            scope,
            deferred=frozenset((e.node, e.name) for e in deferred if e.node in names),
        ),
    )


def _status_of(
    state: ClusterState, nodes: Collection[NodeName], remotes: Collection[NodeName]
) -> Status:
    status = state.status
    return replace(
        status,
        history={
            history_key(node, history_name(each.instance)): each
            for node in nodes
            for each in status.histories_on(node)
        },
        fail_counts=tuple(e for node in nodes for e in status.fail_counts_on(node)),
        holds=tuple(
            each
            for each in status.holds
            if not each.node or each.node in nodes or each.kind is HoldKind.WAIT
        ),
        attributes=tuple(
            each
            for node in (NodeName(""), *sorted(nodes))
            for each in status.attributes_on(node)
            if each.kind.affects_scheduling
            if node not in remotes or is_trusted(state, each)
        ),
    )


def with_resources(state: ClusterState, tops: Set[ResourceName]) -> ClusterState:
    """Return the state without the other top-level resources and their status."""
    configuration, status = state.configuration, state.status

    def is_kept(name: str | None) -> bool:
        top = name and configuration.top_of(history_name(InstanceName(name)))
        return not top or top.name in tops

    tags = [
        replace(each, members=tuple(filter(is_kept, each.members)))
        for each in configuration.tags
    ]
    constraints: list[Constraint] = []
    for each in configuration.constraints:
        if not all(map(is_kept, _named(each))):
            continue
        if isinstance(each, Location | Colocation | Order) or not each.sets:
            constraints.append(each)
            continue
        sets = (
            replace(e, members=tuple(filter(is_kept, e.members))) for e in each.sets
        )
        if left := tuple(e for e in sets if e.members):
            constraints.append(replace(each, sets=left))
    return replace(
        state,
        configuration=replace(
            configuration,
            resources=tuple(e for e in configuration.resources if e.name in tops),
            constraints=tuple(constraints),
            tags=tuple(tags),
        ),
        status=replace(
            status,
            history={k: e for k, e in status.history.items() if is_kept(e.instance)},
            fail_counts=tuple(e for e in status.fail_counts if is_kept(e.instance)),
            holds=tuple(e for e in status.holds if is_kept(e.resource)),
            moves=tuple(e for e in status.moves if is_kept(e.resource)),
            rollouts=tuple(e for e in status.rollouts if e.clone in tops),
        ),
    )


def _named(constraint: Constraint) -> tuple[ResourceName | None, ...]:
    """Return the resources that a constraint names outside of its sets."""
    match constraint:
        case Colocation():
            return constraint.resource, constraint.with_resource
        case Order():
            return constraint.first, constraint.then
        case SetColocation() | SetOrder():
            return ()
        case _:
            return (constraint.resource,)


def remotes_in_rollouts(state: ClusterState) -> set[NodeName]:
    """Return the remote members that decide whether the rollouts may continue.

    These are the one being updated, the one before it, and those with a new failure.
    """
    _, remotes = _members(state.members)
    found: set[NodeName | None] = set()
    for rollout in state.status.rollouts:
        found |= {rollout.previous, rollout.current.node if rollout.current else None}
        failed = (node for node in _newly_failed(state, rollout) if node in remotes)
        found.update(islice(failed, FAILED_IN_ROLLOUT_MAX))
    return {each for each in found if each is not None and each in remotes}


def _newly_failed(state: ClusterState, rollout: Rollout) -> Iterator[NodeName]:
    """Yield the nodes where the clone or a dependent has failed during the rollout."""
    configuration = state.configuration
    dependencies = dependencies_of(configuration)
    affected = {
        each
        for each in dependencies.independent
        if rollout.clone in dependencies.context_of([each])
    }
    earlier = {(e.node, e.name, e.last_wall) for e in rollout.earlier_failures}
    for count in state.status.fail_counts:
        name = history_name(count.instance)
        top = configuration.top_of(name)
        if top is None or top.name not in affected:
            continue
        is_new = (count.node, name, count.last_wall) not in earlier
        if is_new and count.last_wall >= rollout.since_wall:
            yield count.node


@IdentityCache
def _members(
    members: tuple[Member, ...],
) -> tuple[tuple[Member, ...], Mapping[NodeName, Member]]:
    """Return the full members, and the remote ones by name."""
    full = tuple([each for each in members if not each.is_remote])
    return full, {each.name: each for each in members if each.is_remote}


@IdentityCache
def _node_index(configuration: Configuration) -> _NodeIndex:
    locations: dict[str, list[tuple[int, Constraint]]] = {}
    general: list[tuple[int, Constraint]] = []
    for position, each in enumerate(configuration.constraints):
        if isinstance(each, Location | RuledLocation) and each.node is not None:
            locations.setdefault(each.node.lower(), []).append((position, each))
        else:
            general.append((position, each))
    nodes = configuration.nodes
    return _NodeIndex(
        settings={each.name: (at, each) for at, each in enumerate(nodes)},
        declared_full=tuple(e.name for e in nodes if e.kind is NodeKind.MEMBER),
        locations=locations,
        general=tuple(general),
    )
