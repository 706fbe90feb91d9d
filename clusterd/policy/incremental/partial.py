"""Schedule only the resources that a change affects, using a CIB reduced to them.

The skipped resources still count towards the number of resources on each node.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from clusterd.model.cib import Cib
from clusterd.policy.assign.assignment import assign
from clusterd.policy.incremental.cache import StableResource
from clusterd.policy.incremental.dependencies import (
    Dependencies,
    FullDecisionRequiredError,
    tops_of,
)
from clusterd.policy.world.world import World


def partial_cib(cib: Cib, tops: set[str], dependencies: Dependencies) -> Cib:
    """Return the CIB with these top-level resources only; all nodes stay."""
    ids = {name for name, top in dependencies.top_of.items() if top in tops}
    return replace(
        cib,
        resources=tuple(each for each in cib.resources if each.id in tops),
        constraints=tuple(
            each
            for each in cib.constraints
            if tops_of(each, dependencies.top_of) <= tops
        ),
        node_states=tuple(
            replace(
                state,
                resources=tuple(
                    entry
                    for entry in state.resources
                    if entry.id in ids or entry.id.partition(":")[0] in ids
                ),
            )
            for state in cib.node_states
        ),
    )


@dataclass(slots=True)
class SkippedResources:
    """The skipped resources, which still add to the nodes' counts (PLC-35)."""

    turns: list[tuple[tuple[int, int], StableResource]] = field(default_factory=list)
    """In assignment order: by priority, then by position in the CIB (PLC-28)."""
    spans: list[tuple[tuple[int, int], tuple[int, int]]] = field(default_factory=list)
    """The first and last turn of each connected set of skipped resources."""
    places: dict[str, int] = field(default_factory=dict)
    """The position of each top-level resource in the CIB."""
    order_ambiguous: bool = False
    """A resource was assigned within a span, so the node counts may be inexact."""

    def assign(self, w: World) -> None:
        """Assign the subset's resources in the order that a full run would use.

        Raises FullDecisionRequiredError if one of them is a removed resource.
        """
        waiting = iter(self.turns)
        upcoming = next(waiting, None)
        for resource in w.resources:
            if resource.removed:
                raise FullDecisionRequiredError
            turn = (-resource.priority, self.places[resource.id])
            while upcoming is not None and upcoming[0] < turn:
                _count(w, upcoming[1])
                upcoming = next(waiting, None)
            self.order_ambiguous |= any(
                first < turn < last for first, last in self.spans
            )
            assign(w, resource, None, final=True)
        while upcoming is not None:
            _count(w, upcoming[1])
            upcoming = next(waiting, None)


def _count(w: World, stable: StableResource) -> None:
    for name, count in stable.counts:
        w.nodes_by_name[name.lower()].assigned_count += count


def skipped_resources(
    cib: Cib,
    tops: set[str],
    dependencies: Dependencies,
    stable: Mapping[str, StableResource],
) -> SkippedResources:
    """Return the stable resources that are not in `tops`."""
    result = SkippedResources(
        places={each.id: n for n, each in enumerate(cib.resources)}
    )
    turn_of = {
        name: (-stable[name].priority, place)
        for name, place in result.places.items()
        if name not in tops
    }
    result.turns = sorted(
        ((turn, stable[name]) for name, turn in turn_of.items()),
        key=lambda each: each[0],
    )
    for component in {*dependencies.component_of.values()}:
        turns = [turn_of[name] for name in component if name in turn_of]
        if turns:
            result.spans.append((min(turns), max(turns)))
    return result
