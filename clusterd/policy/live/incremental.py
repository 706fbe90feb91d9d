"""Plan the live cluster incrementally, reusing the placement of unchanged resources."""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from clusterd.model.at_most_once import AtMostOnce
from clusterd.model.cluster import ClusterState
from clusterd.model.names import InstanceName, ResourceName, history_name
from clusterd.model.reason import Placement
from clusterd.model.rejoin import wanted_operations
from clusterd.model.resource import primitives_of
from clusterd.model.transition import Transition
from clusterd.policy.incremental.cache import DecisionCache
from clusterd.policy.incremental.decide import IncrementalDecision, decide_incrementally
from clusterd.policy.live.address_conflicts import outdated_primitives
from clusterd.policy.live.cib import to_cib
from clusterd.policy.live.context import DecisionContext
from clusterd.policy.live.outdated import outdated_clones
from clusterd.policy.live.placements import as_configured
from clusterd.policy.live.rollouts import decide_with_rollouts
from clusterd.policy.live.transition import build_transition


@dataclass(frozen=True, slots=True, kw_only=True)
class Planned:
    """A transition, with the input and cache that the next plan can reuse."""

    state: ClusterState
    transition: Transition
    memory: DecisionCache | None
    outdated: frozenset[ResourceName] = frozenset()
    """Primitives with old parameters, which `address_conflicts` must see."""


def plan_incrementally(state: ClusterState, before: Planned | None) -> Planned:
    """Return the same transition as `plan(state)`, reusing `before` where possible."""
    cib = to_cib(state)
    is_alike = before is not None and _same_global_state(before.state, state)
    # A rejoin falls due without any change, and needs its clone in the decision.
    is_alike = is_alike and not any(wanted_operations(state, AtMostOnce.of(state)))
    known = before.memory if before is not None and is_alike else None
    found = decide_incrementally(cib, state.now_wall, known)
    kept: tuple[Placement, ...] | None = None
    if before is not None and found.skipped:
        kept = _unchanged_placements(state, found, before)
        if kept is None:
            found = decide_incrementally(cib, state.now_wall, None)
    context = DecisionContext(state=state, decision=found.decision)
    if state.status.rollouts or outdated_clones(context):
        transition = build_transition(decide_with_rollouts(state))
        return Planned(state=state, transition=transition, memory=None)
    transition = build_transition(context)
    if kept is not None:
        placements = as_configured(state, (*kept, *transition.placements))
        transition = replace(transition, placements=placements)
    return Planned(
        state=state,
        transition=transition,
        memory=found.cache,
        outdated=outdated_primitives(context) if found.cache else frozenset(),
    )


def _same_global_state(old: ClusterState, new: ClusterState) -> bool:
    """Tell whether everything that can appear in any resource's reasons is equal."""
    configuration = replace(
        new.configuration,
        resources=old.configuration.resources,
        constraints=old.configuration.constraints,
    )
    status = replace(
        new.status,
        history=old.status.history,
        fail_counts=old.status.fail_counts,
        killed=old.status.killed,
    )
    return old == replace(
        new,
        index=old.index,
        version=old.version,
        now_wall=old.now_wall,
        configuration=configuration,
        status=status,
    )


def _unchanged_placements(
    state: ClusterState, found: IncrementalDecision, before: Planned
) -> tuple[Placement, ...] | None:
    """Return the placements of skipped resources; None if a full plan is needed."""
    unchanged = {
        each.name
        for top in state.configuration.resources
        if top.name in found.skipped
        for each in primitives_of(top)
    }
    if not unchanged.isdisjoint(
        (*before.outdated, *_affected_primitives(state, before))
    ):
        return None
    return tuple(
        each
        for each in before.transition.placements
        if history_name(each.instance) in unchanged
    )


def _affected_primitives(
    state: ClusterState, before: Planned
) -> Iterator[ResourceName]:
    """Yield the primitives that changed, have failed or were in the last summary."""
    old, new = before.state.status.history, state.status.history
    for key in old.keys() | new.keys():
        if old.get(key) != new.get(key):
            yield history_name((new.get(key) or old[key]).instance)
    for count in (*before.state.status.fail_counts, *state.status.fail_counts):
        yield history_name(count.instance)  # The CIB does not show its backoff.
    for line in before.transition.summary:
        yield history_name(InstanceName(line.subject))
