"""Predict the service interruptions that a change would cause."""

from clusterd.analysis.documents import BreakDocument, OutlookDocument, RolloutDocument
from clusterd.analysis.forecast import forecast
from clusterd.analysis.scenario import LiveScenario
from clusterd.analysis.simulation import simulation_document
from clusterd.model.rollout import Rollout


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


def _merge(first: BreakDocument, then: BreakDocument) -> BreakDocument:
    """Return the worse interruption of a clone, or the sum for another resource."""
    if first["copies"]:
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
