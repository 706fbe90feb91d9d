"""Find the clones whose instances on remote members can be planned separately.

Such a clone has one anonymous instance on every node that allows it, and nothing else
depends on the whole of it. What happens on one remote member then follows from that
member and the full members alone.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import combinations, product
from typing import NamedTuple

from clusterd.model.configuration import Configuration, PlacementStrategy
from clusterd.model.constraint import (
    Colocation,
    Order,
    OrderKind,
    SetColocation,
    SetOrder,
)
from clusterd.model.identity_cache import IdentityCache
from clusterd.model.names import ResourceName
from clusterd.model.resource import Clone, Resource, primitives_of

_Graph = Mapping[ResourceName, set[ResourceName]]


@dataclass(frozen=True, slots=True, kw_only=True)
class Dependencies:
    """The relations between top-level resources that decide how planning is split."""

    independent: frozenset[ResourceName]
    """The clones that can be planned for each remote member separately."""
    restarted_by: _Graph
    """The resources whose restart on any node restarts all instances of a clone."""
    follows: _Graph
    """The resources that a resource is ordered after, even if optionally."""
    needs: _Graph
    """The resources that can change where, or whether, a resource runs."""
    one_per_node: frozenset[ResourceName]
    """The clones whose placement does not depend on the load of the nodes."""

    def context_of(self, clones: Iterable[ResourceName]) -> set[ResourceName]:
        """Return the clones and the resources that their plan depends on."""
        pending = [e for name in clones for e in (name, *self.follows.get(name, ()))]
        found: set[ResourceName] = set()
        while pending:
            name = pending.pop()
            if name not in found:
                found.add(name)
                pending += self.needs.get(name, ())
        return found


class _Ordering(NamedTuple):
    first: ResourceName
    then: ResourceName
    kind: OrderKind


@IdentityCache
def dependencies_of(configuration: Configuration) -> Dependencies:
    """Analyze the constraints of a configuration."""
    clones = {e.name: e for e in configuration.resources if isinstance(e, Clone)}
    one_per_node = {
        name for name, each in clones.items() if _is_one_per_node(configuration, each)
    }
    coupled = {
        name
        for name, each in clones.items()
        if each.notify or each.ordered or each.minimum is not None
    }
    interleaved = {name for name, each in clones.items() if each.interleave}
    needs: dict[ResourceName, set[ResourceName]] = {}
    for names, is_local in _colocations(configuration):
        if not is_local:
            coupled |= names
        for name in names:
            needs.setdefault(name, set()).update(names)
    follows: dict[ResourceName, set[ResourceName]] = {}
    restarted_by: dict[ResourceName, set[ResourceName]] = {}
    for first, then, kind in _orderings(configuration):
        follows.setdefault(then, set()).add(first)
        if kind is OrderKind.SERIALIZE:
            coupled |= {first, then}
        elif kind is OrderKind.MANDATORY:
            needs.setdefault(then, set()).add(first)
            if not {first, then} <= interleaved:
                coupled.add(first)
                restarted_by.setdefault(then, set()).add(first)
    return Dependencies(
        independent=frozenset(one_per_node - coupled),
        restarted_by=restarted_by,
        follows=follows,
        needs=needs,
        one_per_node=frozenset(one_per_node),
    )


def _is_one_per_node(configuration: Configuration, clone: Clone) -> bool:
    if clone.copies or clone.promotable or clone.maximum is not None:
        return False
    strategy = configuration.properties.placement_strategy
    return strategy in (None, PlacementStrategy.DEFAULT) or not any(
        each.utilization or any(rule.utilization for rule in each.rules)
        for each in primitives_of(clone)
    )


def _colocations(
    configuration: Configuration,
) -> Iterator[tuple[set[ResourceName], bool]]:
    """Yield the resources of each colocation, and if it acts within single nodes."""
    for each in configuration.constraints:
        if isinstance(each, Colocation):
            tops = _tops(configuration, (each.resource, each.with_resource))
        elif isinstance(each, SetColocation):
            tops = _tops(configuration, (e for one in each.sets for e in one.members))
        else:
            continue
        scores = [each.score]
        if isinstance(each, SetColocation):
            scores += (one.score or 0 for one in each.sets)
        # Clones that avoid each other are not interleaved (`cib_configuration`).
        avoid = min(scores) < 0 and sum(isinstance(e, Clone) for e in tops) > 1
        is_by_name = each.node_attribute in (None, "#uname")
        yield {top.name for top in tops}, is_by_name and not avoid


def _orderings(configuration: Configuration) -> Iterator[_Ordering]:
    """Yield the ordered pairs; a set order counts with its strictest kind."""
    for each in configuration.constraints:
        if isinstance(each, Order):
            names, kinds = [each.first, each.then], {each.kind}
        elif isinstance(each, SetOrder):
            names = [name for one in each.sets for name in one.members]
            kinds = {each.kind, *(one.kind or each.kind for one in each.sets)}
        else:
            continue
        strictest = (OrderKind.SERIALIZE, OrderKind.MANDATORY, OrderKind.OPTIONAL)
        kind = next(e for e in strictest if e in kinds)
        tops = [_tops(configuration, (name,)) for name in names]
        for firsts, thens in combinations(tops, 2):
            for first, then in product(firsts, thens):
                if first is not then:
                    yield _Ordering(first.name, then.name, kind)


def _tops(configuration: Configuration, names: Iterable[str]) -> list[Resource]:
    """Return the top-level resources behind the names of resources and tags."""
    members = (each for name in names for each in configuration.members_of(name))
    found = map(configuration.top_of, members)
    return [each for each in found if each is not None]
