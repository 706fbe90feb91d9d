"""Deciding about a part of the resources as if the others were there."""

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
    """The resources that rest: they count where they are, in their turn (PLC-35)."""

    turns: list[tuple[tuple[int, int], StableResource]] = field(default_factory=list)
    """Sorted by the base order: priority, then place in the document (PLC-28)."""
    spans: list[tuple[tuple[int, int], tuple[int, int]]] = field(default_factory=list)
    """First and last turn of resting resources that are tied together."""
    places: dict[str, int] = field(default_factory=dict)
    """Of every top-level resource in the document."""
    order_ambiguous: bool = False
    """Somebody's turn came between those of tied ones: their order is unknown."""

    def assign(self, w: World) -> None:
        """Assign every resource of the part, in the base order of the whole.

        Raises Doubt if there is one that is not configured.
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
    """Return what rests while `tops` are decided about."""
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
    for whole in {*dependencies.component_of.values()}:
        turns = [turn_of[name] for name in whole if name in turn_of]
        if turns:
            result.spans.append((min(turns), max(turns)))
    return result
