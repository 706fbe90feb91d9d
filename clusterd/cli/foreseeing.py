"""Preview a change by running the scheduler locally, as `simulate` does."""

from dataclasses import replace
from typing import cast

from clusterd.api.protocol import Json
from clusterd.cli.options import UsageFault
from clusterd.cli.render.config import ComparisonDocument, diagnostics_text
from clusterd.cli.render.outlook import BreakDocument, OutlookDocument
from clusterd.cli.scene import LiveScene, Scene, live_scene
from clusterd.cli.session import Session
from clusterd.cli.simulation import simulate, simulation_document
from clusterd.model.configuration import Configuration
from clusterd.state.replicated import Replicated
from clusterd.wire.codec import from_data


def with_configuration(session: Session, configuration: Json) -> OutlookDocument:
    """Return the effects of applying a configuration. Raises AnswerFault."""
    return _outlook(_configured(live_scene(session), configuration))


def reconfigured(
    session: Session, scenario: LiveScene, text: str, file: str
) -> LiveScene:
    """Return the scenario with another configuration, parsed by the daemon.

    Raises AnswerFault or CommandLineError.
    """
    args: dict[str, Json] = {"text": text, "file": file, "with_configuration": True}
    response = cast("ComparisonDocument", session.change("config-diff", args))
    if "configuration" not in response:
        raise UsageFault(diagnostics_text(response["diagnostics"]))
    return replace(
        _configured(scenario, response["configuration"]),
        title=f"live state with {file}",
    )


def _configured(scenario: LiveScene, configuration: Json) -> LiveScene:
    parsed = from_data(Configuration, configuration)
    return replace(scenario, state=replace(scenario.state, configuration=parsed))


def with_state(session: Session, state: Json) -> OutlookDocument:
    """Return the effects of a changed replicated state. Raises AnswerFault."""
    scenario = live_scene(session)
    current = scenario.state
    changed = from_data(Replicated, state)
    view = changed.view(has_quorum=current.has_quorum, now_wall=current.now_wall)
    return _outlook(replace(scenario, state=view))


def _outlook(scenario: Scene) -> OutlookDocument:
    document = simulation_document(simulate(scenario, ()))
    interruptions = [
        BreakDocument(
            resource=each["resource"],
            seconds=each["seconds"],
            measured=each["measured"],
            staying=each["staying"],
            copies=each["copies"],
        )
        for each in document["interruptions"]
    ]
    return OutlookDocument(steps=len(document["steps"]), interruptions=interruptions)
