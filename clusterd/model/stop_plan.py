"""Compute the order in which a node stops its resources when it self-fences.

A node self-fences when its lease, the right to run exclusive resources, expires.

The node cannot ask the scheduler then, so the order is derived from groups and order
constraints alone.
"""

from collections import defaultdict
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import pairwise
from typing import TypeAlias

from clusterd.model.configuration import Configuration
from clusterd.model.constraint import Order, OrderKind, SetOrder
from clusterd.model.exclusive import lease_loss_policies
from clusterd.model.guard_rule import StopStep
from clusterd.model.identity_cache import IdentityCache
from clusterd.model.inheritance import longest_timeout
from clusterd.model.names import ResourceName
from clusterd.model.resource import Clone, Group, Primitive, Resource, primitives_of

StopPlan: TypeAlias = Mapping[ResourceName, StopStep]
_Edge: TypeAlias = tuple[Sequence[ResourceName], Sequence[ResourceName]]
"""The resources on the left stop before those on the right."""

_STOPPING = ("stop", "demote")


@IdentityCache
def stop_plan(configuration: Configuration) -> StopPlan:
    """Return the step of every primitive that ends with the lease."""
    leased = {
        n for n, f in lease_loss_policies(configuration).items() if f and f.is_leased
    }
    timeouts = {
        each.name: _timeouts(configuration, top, each)
        for top in configuration.resources
        for each in primitives_of(top)
        if each.name in leased
    }
    before = _graph(configuration)
    done: dict[str, tuple[int, float]] = {}
    plan: dict[ResourceName, StopStep] = {}
    for vertex in _depth_first(timeouts, before):
        known = [done[each] for each in before.get(vertex, ()) if each in done]
        level = max((each for each, _ in known), default=0)
        within = max((each for _, each in known), default=0.0)
        if (name := ResourceName(vertex)) in timeouts:
            stop, demote = timeouts[name]
            within += stop + demote
            plan[name] = StopStep(
                level=level, stop_timeout=stop, demote_timeout=demote, within=within
            )
            level += 1
        done[vertex] = level, within
    return plan


def stop_order(
    configuration: Configuration, names: Iterable[ResourceName]
) -> Iterator[tuple[ResourceName, ResourceName]]:
    """Yield each pair of these leased primitives of which the first stops earlier."""
    plan, before = stop_plan(configuration), _graph(configuration)
    leased = [name for name in names if name in plan]
    for later in leased:
        earlier = set(_depth_first([later], before))
        level = plan[later].level  # It decides within a cycle.
        yield from (
            (e, later) for e in leased if e in earlier and plan[e].level < level
        )


def slowest_related(
    configuration: Configuration, waits: Mapping[str, float]
) -> dict[str, str]:
    """Return, for each of `waits`, the resource whose release its failover waits for.

    A resource starts elsewhere only when its dependents are released too, and when its
    prerequisites have started.
    """
    before = _graph(configuration)
    order = list(_depth_first([*waits, *before], before))
    slowest = {name: (waits.get(name, 0.0), name) for name in order}

    def raise_to(vertex: str, other: str) -> None:
        if slowest[other][0] > slowest[vertex][0]:
            slowest[vertex] = slowest[other]

    for vertex in order:
        for dependent in before.get(vertex, ()):
            raise_to(vertex, dependent)
    for vertex in reversed(order):
        for dependent in before.get(vertex, ()):
            raise_to(dependent, vertex)
    return {name: slowest[name][1] for name in waits}


def prerequisites(configuration: Configuration) -> Mapping[str, Sequence[str]]:
    """Return the graph of what each primitive needs running, for `needed_by`.

    Only groups and mandatory, symmetrical start orders count.
    """
    starts = (
        each
        for each in configuration.constraints
        if not (isinstance(each, Order) and each.then_action in _STOPPING)
    )
    return _mandatory_graph(replace(configuration, constraints=tuple(starts)))


def inherited_limits(
    configuration: Configuration, limits: Mapping[ResourceName, float]
) -> dict[str, float]:
    """Return, for what must stop after one of these, the longest of their `limits`."""
    graph, found = _stops_after(configuration), dict[str, float]()
    for name in sorted(limits, key=lambda each: -limits[each]):
        pending = list(graph.get(name, ()))
        while pending:
            if (vertex := pending.pop()) not in found:
                found[vertex] = limits[name]
                pending += graph.get(vertex, ())
    return found


def stops_before_any(
    configuration: Configuration, name: ResourceName, others: Container[str]
) -> bool:
    """Tell whether one of `others` must stop after `name`."""
    later = _depth_first([name], _stops_after(configuration))
    return any(each != name and each in others for each in later)


def _mandatory_graph(configuration: Configuration) -> Mapping[str, Sequence[str]]:
    """Return what groups and mandatory orders make stop after each vertex."""
    mandatory = tuple(
        each
        for each in configuration.constraints
        if isinstance(each, Order | SetOrder) and each.kind is OrderKind.MANDATORY
    )
    needs: dict[str, list[str]] = defaultdict(list)
    graph = _graph(replace(configuration, constraints=mandatory))
    for vertex, dependents in graph.items():
        for dependent in dependents:
            needs[dependent].append(vertex)
    return dict(needs)


_stops_after = IdentityCache(_mandatory_graph)


def needed_by(
    name: ResourceName, graph: Mapping[str, Sequence[str]]
) -> list[ResourceName]:
    """Return the primitives that `name` needs, directly or not; see `prerequisites`."""
    found = _depth_first([name], graph)
    return [ResourceName(e) for e in found if e != name and not e.startswith("#")]


def direct_prerequisites(
    configuration: Configuration,
) -> dict[str, tuple[ResourceName, ...]]:
    """Return the primitives that stop directly after each one, without any cycle."""
    before = _graph(configuration)
    position = {each: n for n, each in enumerate(_depth_first(before, before))}
    found: dict[str, dict[ResourceName, None]] = defaultdict(dict)
    for later, edges in before.items():
        if later.startswith("#"):
            continue
        for earlier in (each for edge in edges for each in before[edge]):
            if position[earlier] < position[later]:
                found[earlier][ResourceName(later)] = None
    return {name: tuple(each) for name, each in found.items()}


def _graph(configuration: Configuration) -> dict[str, list[str]]:
    """Return what stops before each vertex.

    Each edge is a vertex too, so that two sets of size n cost 2n links and not n².
    """
    before: dict[str, list[str]] = defaultdict(list)
    for number, (earlier, later) in enumerate(_edges(configuration)):
        before[f"#{number}"] = _primitives(configuration, earlier)
        for name in _primitives(configuration, later):
            before[name].append(f"#{number}")
    return dict(before)


def _depth_first(
    roots: Iterable[str], before: Mapping[str, Sequence[str]]
) -> Iterator[str]:
    """Yield each vertex after its predecessors; an edge that closes a cycle is lost."""
    seen: set[str] = set()
    stack = [("", iter(roots))]
    while stack:
        vertex, predecessors = stack[-1]
        following = next((each for each in predecessors if each not in seen), None)
        if following is not None:
            seen.add(following)
            stack.append((following, iter(before.get(following, ()))))
            continue
        stack.pop()
        if stack:
            yield vertex


def _timeouts(
    configuration: Configuration, top: Resource, primitive: Primitive
) -> tuple[float, float]:
    """Return the stop and demote timeouts; the longest, if a rule decides."""
    defaults = configuration.operation_defaults
    is_promotable = isinstance(top, Clone) and top.promotable
    demote = longest_timeout(defaults, primitive, "demote") if is_promotable else 0.0
    return longest_timeout(defaults, primitive, "stop"), demote


def _edges(configuration: Configuration) -> Iterator[_Edge]:
    for top in configuration.resources:
        group = top.child if isinstance(top, Clone) else top
        if isinstance(group, Group) and group.ordered:
            for first, then in pairwise(group.members):
                yield [then.name], [first.name]
    for each in configuration.constraints:
        if isinstance(each, Order):
            yield from _ordered(each, [each.first], [each.then], each.then_action)
        elif isinstance(each, SetOrder):
            yield from _set_edges(each)


def _set_edges(order: SetOrder) -> Iterator[_Edge]:
    for each in order.sets:
        if each.sequential is not False:
            for first, then in pairwise(each.members):
                yield from _ordered(order, [first], [then], each.action)
    for earlier, later in pairwise(order.sets):
        yield from _ordered(order, earlier.members, later.members, later.action)


def _ordered(
    order: Order | SetOrder,
    first: Sequence[ResourceName],
    then: Sequence[ResourceName],
    then_action: str | None,
) -> Iterator[_Edge]:
    if then_action in _STOPPING:
        yield first, then
    elif order.symmetrical and order.kind is not OrderKind.SERIALIZE:
        yield then, first


def _primitives(configuration: Configuration, names: Iterable[str]) -> list[str]:
    """Return the primitives that resource or tag names stand for."""
    found: list[str] = []
    for name in (member for each in names for member in configuration.members_of(each)):
        top = configuration.top_of(name)
        parts = [] if top is None else [each.name for each in primitives_of(top)]
        found += [name] if name in parts else parts
    return found
