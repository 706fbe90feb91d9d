"""Preview a change by running the scheduler locally, as `simulate` does."""

from dataclasses import replace
from typing import cast

from clusterd.api.protocol import Json
from clusterd.cli.config_files import ConfigFile
from clusterd.cli.errors import CommandLineError
from clusterd.cli.forecast import forecast
from clusterd.cli.preview_documents import (
    BreakDocument,
    ComparisonDocument,
    OutlookDocument,
    RolloutDocument,
)
from clusterd.cli.render.config import format_diagnostics
from clusterd.cli.scenario import LiveScenario, live_scenario
from clusterd.cli.session import Session
from clusterd.cli.simulation import simulation_document
from clusterd.model.configuration import Configuration
from clusterd.model.rollout import Rollout
from clusterd.state.fail_counts import end_pauses
from clusterd.state.replicated import Replicated
from clusterd.wire.codec import from_data


def preview_configuration(session: Session, configuration: Json) -> OutlookDocument:
    """Return the effects of applying a configuration. Raises ApiError."""
    return _preview(_with_configuration(live_scenario(session), configuration))


def with_config_text(
    session: Session, scenario: LiveScenario, file: ConfigFile
) -> LiveScenario:
    """Return the scenario with another configuration, parsed by the daemon.

    Raises ApiError or CommandLineError.
    """
    args: dict[str, Json] = {**file.request, "with_configuration": True}
    response = cast(
        "ComparisonDocument", session.send_configuration("config-diff", args)
    )
    if "configuration" not in response:
        raise CommandLineError(
            format_diagnostics(file.relocate(response["diagnostics"]))
        )
    return replace(
        _with_configuration(scenario, response["configuration"]),
        title=f"live state with {file.path}",
    )


def _with_configuration(scenario: LiveScenario, configuration: Json) -> LiveScenario:
    """Return the scenario after a commit, which also ends all backoff pauses."""
    parsed = from_data(Configuration, configuration)
    status = end_pauses(Replicated(status=scenario.state.status)).status
    state = replace(scenario.state, configuration=parsed, status=status)
    return replace(scenario, state=state)


def preview_state(session: Session, state: Json) -> OutlookDocument:
    """Return the effects of a changed replicated state. Raises ApiError."""
    scenario = live_scenario(session)
    current = scenario.state
    changed = from_data(Replicated, state)
    view = changed.view(has_quorum=current.has_quorum, now_wall=current.now_wall)
    return _preview(replace(scenario, state=view))


def _preview(scenario: LiveScenario) -> OutlookDocument:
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
