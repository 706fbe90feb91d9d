"""Preview a change by running the scheduler locally, as `simulate` does."""

from dataclasses import replace
from typing import cast

from clusterd.analysis.documents import OutlookDocument
from clusterd.analysis.preview import closed_ports, preview_scenario
from clusterd.analysis.scenario import LiveScenario, scenario_from
from clusterd.api.protocol import Json
from clusterd.cli.config_files import ConfigFile
from clusterd.cli.errors import CommandLineError
from clusterd.cli.preview_documents import ComparisonDocument
from clusterd.cli.render.config import format_diagnostics
from clusterd.cli.scenario import live_scenario
from clusterd.cli.session import Session
from clusterd.model.configuration import Configuration
from clusterd.state.fail_counts import end_pauses
from clusterd.state.replicated import Replicated
from clusterd.state.unready import without_outdated_bans
from clusterd.views.new_checks import with_passing_checks
from clusterd.wire.codec import from_data


def preview_configuration(session: Session, configuration: Json) -> OutlookDocument:
    """Return the effects of applying a configuration. Raises ApiError."""
    before = live_scenario(session)
    after = _with_configuration(before, configuration)
    document = preview_scenario(after)
    document["interruptions"] += closed_ports(before.state, after.state.configuration)
    return document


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
    status = without_outdated_bans(status, scenario.state.configuration, parsed)
    changed = Replicated(
        configuration=parsed, members=scenario.state.members, status=status
    )
    status = with_passing_checks(changed, scenario.state.configuration).status
    state = replace(scenario.state, configuration=parsed, status=status)
    return replace(scenario, state=state)


def preview_state(session: Session, state: Json) -> OutlookDocument:
    """Return the effects of a changed replicated state. Raises ApiError."""
    return preview_scenario(scenario_from(session.status(), state))
