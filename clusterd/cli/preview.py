"""Preview a change by running the scheduler locally, as `simulate` does."""

from dataclasses import replace
from typing import cast

from clusterd.api.protocol import Json
from clusterd.cli.config_files import ConfigFile
from clusterd.cli.errors import CommandLineError
from clusterd.cli.preview_documents import ComparisonDocument, OutlookDocument
from clusterd.cli.render.config import format_diagnostics
from clusterd.cli.scenario import LiveScenario, Scenario, live_scenario
from clusterd.cli.session import Session
from clusterd.cli.simulation import run_simulation, simulation_document
from clusterd.model.configuration import Configuration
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
    response = cast("ComparisonDocument", session.change("config-diff", args))
    if "configuration" not in response:
        raise CommandLineError(
            format_diagnostics(file.relocate(response["diagnostics"]))
        )
    return replace(
        _with_configuration(scenario, response["configuration"]),
        title=f"live state with {file.path}",
    )


def _with_configuration(scenario: LiveScenario, configuration: Json) -> LiveScenario:
    parsed = from_data(Configuration, configuration)
    return replace(scenario, state=replace(scenario.state, configuration=parsed))


def preview_state(session: Session, state: Json) -> OutlookDocument:
    """Return the effects of a changed replicated state. Raises ApiError."""
    scenario = live_scenario(session)
    current = scenario.state
    changed = from_data(Replicated, state)
    view = changed.view(has_quorum=current.has_quorum, now_wall=current.now_wall)
    return _preview(replace(scenario, state=view))


def _preview(scenario: Scenario) -> OutlookDocument:
    document = simulation_document(run_simulation(scenario, ()))
    return {"steps": len(document["steps"]), "interruptions": document["interruptions"]}
