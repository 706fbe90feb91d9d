"""Predict the service interruptions that a change would cause.

All transitions that follow from it are simulated, with every action succeeding. The
first shows only one instance of a rollout, and no start that a fail count prevents.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple

from clusterd.analysis.documents import BreakDocument, OutlookDocument, RolloutDocument
from clusterd.analysis.scenario import LiveScenario
from clusterd.analysis.simulation import Simulation, run_simulation, simulation_document
from clusterd.model.cluster import ClusterState
from clusterd.model.configuration import Configuration
from clusterd.model.names import history_name
from clusterd.model.rollout import Rollout, RolloutPhase
from clusterd.model.status import Status
from clusterd.model.transition import ActionKind, Transition
from clusterd.policy.live.cib_rollouts import without_waiting_changes
from clusterd.policy.live.transition import to_transition
from clusterd.state.activity import is_active
from clusterd.state.prediction import state_after
from clusterd.state.replicated import Replicated

EXTRA_TRANSITIONS = 5
"""Transitions to simulate beyond two for each outdated instance."""
LAST_SIMULATED = 4
"""Instances at the end of a rollout that are simulated, in addition to the first.

Each needs several scheduler runs. The order puts the promoted ones at the end.
"""
_ACTIVE_PHASES = (RolloutPhase.UPDATING, RolloutPhase.WAITING)


def preview_scenario(scenario: LiveScenario) -> OutlookDocument:
    """Return the steps and interruptions until the scenario has converged."""
    steps = 0
    interruptions: dict[str, BreakDocument] = {}
    rollouts: dict[str, RolloutDocument] = {}
    for simulation, transition, repeated_steps in forecast(scenario.with_sample()):
        document = simulation_document(simulation)
        steps += len(document["steps"]) + repeated_steps
        for each in document["interruptions"]:
            before = interruptions.get(each["resource"])
            interruptions[each["resource"]] = _merge(before, each) if before else each
        for rollout in transition.rollouts:
            rollouts.setdefault(rollout.clone, _rollout_document(rollout))
    return {
        "steps": steps,
        "interruptions": list(interruptions.values()),
        "rollouts": list(rollouts.values()),
    }


def closed_ports(before: ClusterState, new: Configuration) -> Iterator[BreakDocument]:
    """Yield the ports that running load balancers give up, which needs no operation."""
    kept = {e.name: {each.port for each in e.listeners} for e in new.load_balancers}
    status = before.status
    for old in before.configuration.load_balancers:
        proxies = (status.of(node, old.proxy) for node in status.nodes_with(old.proxy))
        if old.name not in kept or not any(map(is_active, proxies)):
            continue
        for port in sorted({each.port for each in old.listeners} - kept[old.name]):
            yield {
                "resource": old.name,
                "seconds": None,
                "measured": False,
                "staying": 0,
                "copies": 0,
                "promoted": False,
                "outage": True,
                "port": port,
            }


def _merge(first: BreakDocument, then: BreakDocument) -> BreakDocument:
    """Return the worse interruption of a clone, or the sum of two outages."""
    if first["staying"] or then["staying"]:
        return min(first, then, key=lambda each: each["staying"])
    if first["seconds"] is None or then["seconds"] is None:
        return then
    return {
        **then,
        "seconds": first["seconds"] + then["seconds"],
        "measured": first["measured"] and then["measured"],
        "outage": first["outage"] or then["outage"],
    }


def _rollout_document(rollout: Rollout) -> RolloutDocument:
    document: RolloutDocument = {
        "resource": rollout.clone,
        "instances": [[each.instance, each.node] for each in rollout.outdated],
    }
    return {**document, "unlisted": rollout.unlisted} if rollout.unlisted else document


class Stage(NamedTuple):
    """One transition of a change."""

    simulation: Simulation
    transition: Transition
    repeated_steps: int
    """The steps of the instances that are assumed to behave like the current ones."""


def forecast(scenario: LiveScenario) -> Iterator[Stage]:
    """Yield the next transition, and those that complete what it begins."""
    number, limit = 0, EXTRA_TRANSITIONS
    while number < limit:
        number += 1
        simulation = run_simulation(scenario, ())
        state = simulation.result.state
        assert state is not None, "the scenario is a live one"
        transition = to_transition(state, simulation.decision)
        skipped = tuple(map(_middle, transition.rollouts))
        repeated = _repeated_steps(transition, skipped, is_first=number == 1)
        yield Stage(simulation, transition, repeated)
        if not (state.has_quorum and _has_successor(transition)):
            return
        outdated = sum(len(each.outdated) for each in transition.rollouts)
        limit = max(limit, EXTRA_TRANSITIONS + 2 * outdated)
        current = Replicated(
            index=state.index,
            configuration=state.configuration,
            members=state.members,
            status=_as_updated(state, skipped),
            format=state.log_format,
        )
        after = state_after(current, transition)
        state = replace(state, index=after.index, status=after.status)
        scenario = replace(scenario, state=state)


def _middle(rollout: Rollout) -> Rollout:
    """Return the rollout with only those instances waiting that are not simulated."""
    waiting = rollout.waiting[:-LAST_SIMULATED] if rollout.current else ()
    return replace(rollout, waiting=waiting)


def _repeated_steps(
    transition: Transition, skipped: tuple[Rollout, ...], *, is_first: bool
) -> int:
    return sum(
        len(each.waiting) + (each.unlisted if is_first else 0)
        for each in skipped
        for action in transition.actions
        if each.current is not None
        and action.instance is not None
        and action.node == each.current.node
        and history_name(action.instance) in each.current.primitives
    )


def _as_updated(state: ClusterState, skipped: tuple[Rollout, ...]) -> Status:
    """Return the status in which the skipped instances count as up to date."""
    hidden = replace(state, status=replace(state.status, rollouts=skipped))
    history = without_waiting_changes(hidden).status.history
    return replace(state.status, history=history)


def _has_successor(transition: Transition) -> bool:
    kinds = {each.kind for each in transition.actions}
    is_rolling = any(
        each.phase in _ACTIVE_PHASES and each.waiting for each in transition.rollouts
    )
    return ActionKind.FENCE not in kinds and (is_rolling or ActionKind.FORGET in kinds)
