"""Plan the live cluster incrementally, reusing the placement of unchanged resources."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace

from clusterd.model.cluster import ClusterState
from clusterd.model.names import InstanceName, ResourceName, history_name
from clusterd.model.resource import Primitive, primitives_of
from clusterd.model.status import NodeHistory
from clusterd.model.transition import Transition
from clusterd.policy.incremental.cache import DecisionCache
from clusterd.policy.incremental.decide import IncrementalDecision, decide_incrementally
from clusterd.policy.live.address_conflicts import is_as_configured
from clusterd.policy.live.cib import to_cib
from clusterd.policy.live.placements import as_configured
from clusterd.policy.live.transition import to_transition


@dataclass(frozen=True, slots=True, kw_only=True)
class Planned:
    """A transition, with the input and cache that the next plan can reuse."""

    state: ClusterState
    transition: Transition
    memory: DecisionCache | None


def plan_incrementally(state: ClusterState, before: Planned | None) -> Planned:
    """Return the same transition as `plan(state)`, reusing `before` where possible."""
    cib = to_cib(state)
    is_alike = before is not None and _same_global_state(before.state, state)
    known = before.memory if before is not None and is_alike else None
    found = decide_incrementally(cib, state.now_wall, known)
    if before is not None and found.skipped:
        transition = _merge_unchanged(state, found, before)
        if transition is not None:
            return Planned(state=state, transition=transition, memory=found.cache)
        found = decide_incrementally(cib, state.now_wall, None)
    transition = to_transition(state, found.decision)
    return Planned(state=state, transition=transition, memory=found.cache)


def _same_global_state(old: ClusterState, new: ClusterState) -> bool:
    """Tell whether everything that can appear in any resource's reasons is equal."""
    configuration = replace(
        new.configuration,
        resources=old.configuration.resources,
        constraints=old.configuration.constraints,
    )
    status = replace(
        new.status, history=old.status.history, fail_counts=old.status.fail_counts
    )
    return old == replace(
        new,
        index=old.index,
        version=old.version,
        now_wall=old.now_wall,
        configuration=configuration,
        status=status,
    )


def _merge_unchanged(
    state: ClusterState, found: IncrementalDecision, before: Planned
) -> Transition | None:
    """Add the placements of skipped resources; None if a full plan is needed."""
    unchanged = {
        each.name: each
        for top in state.configuration.resources
        if top.name in found.skipped
        for each in primitives_of(top)
    }
    if not unchanged.keys().isdisjoint(_affected_primitives(state, before)):
        return None
    if any(_is_outdated(each, unchanged) for each in state.status.history.values()):
        return None
    made = to_transition(state, found.decision)
    kept = (
        each
        for each in before.transition.placements
        if history_name(each.instance) in unchanged
    )
    return replace(made, placements=as_configured(state, (*kept, *made.placements)))


def _is_outdated(
    history: NodeHistory, unchanged: Mapping[ResourceName, Primitive]
) -> bool:
    """Tell whether a skipped resource has old parameters (`address_conflicts`)."""
    primitive = unchanged.get(history_name(history.instance))
    started = history.started
    return not (
        primitive is None or started is None or is_as_configured(started, primitive)
    )


def _affected_primitives(
    state: ClusterState, before: Planned
) -> Iterator[ResourceName]:
    """Yield the primitives whose history changed or that were in the last summary."""
    old, new = before.state.status.history, state.status.history
    for key in old.keys() | new.keys():
        if old.get(key) != new.get(key):
            yield history_name((new.get(key) or old[key]).instance)
    for line in before.transition.summary:
        yield history_name(InstanceName(line.subject))
