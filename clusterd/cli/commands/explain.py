"""`clusterctl explain`: show the reasons for a resource's placement."""

import time
from typing import TypedDict, Unpack

import click

from clusterd.analysis.explanation import (
    ExplanationDocument,
    PlacementReport,
    explain_resource,
    explanation_document,
)
from clusterd.analysis.scenario import (
    LiveScenario,
    Scenario,
)
from clusterd.api.client import ApiError, describe_os_error
from clusterd.api.errors import unknown_node, unknown_resource
from clusterd.api.protocol import Exit
from clusterd.cli.click_types import Command
from clusterd.cli.errors import CommandLineError, api_error
from clusterd.cli.options import (
    at_option,
    complete_nodes,
    complete_resources,
    node_option,
    saved_option,
    session_options,
)
from clusterd.cli.render.explain import render_explanation, render_why_not
from clusterd.cli.render.waits import render_waits
from clusterd.cli.replay import replay
from clusterd.cli.scenario import live_scenario, read_cib_scenario
from clusterd.cli.session import Session, now_wall
from clusterd.cli.simulation_events import parse_timestamp
from clusterd.config.cib.errors import CibError
from clusterd.model.cluster import ClusterState
from clusterd.model.names import InstanceName, history_name
from clusterd.model.resource import names_within
from clusterd.policy.events import UnknownObjectError


class ExplainOptions(TypedDict):
    """The arguments and options of `explain`."""

    resource: str
    node: str | None
    why_not_node: str | None
    file: str | None
    transition: str | None
    saved: str | None
    at: str | None


@click.command(cls=Command)
@click.argument("resource", shell_complete=complete_resources)
@node_option("Show only the given node's scores.")
@click.option(
    "--why-not", "why_not_node", metavar="NODE", shell_complete=complete_nodes,
    help="Explain why the resource does not run on NODE: list the placement conditions"
    " up to the first that NODE does not meet.",
)  # fmt: skip
@click.option(
    "--cib",
    "file",
    metavar="FILE",
    help="Read a CIB file (- for stdin); needs no daemon.",
)
@click.option(
    "--transition",
    metavar="ID",
    help="Explain a past transition, from its saved scheduler input.",
)
@saved_option
@at_option
@session_options()
def explain(session: Session, **options: Unpack[ExplainOptions]) -> int:
    """Explain why RESOURCE runs where it does, and not elsewhere.

    Shows each node's score with the components that add up to it, separately for each
    clone instance. Scheduler rule IDs such as PLC-33 are listed in
    docs/reference/scheduler-rules.md.

    Examples:
      clusterctl explain vip
      clusterctl explain vip --node node2  the scores on one node
      clusterctl explain vip --why-not node2
      clusterctl explain vip --cib cib.xml
      clusterctl explain vip -o json       scores with their components
    """
    why_not_node, node = options["why_not_node"], options["node"]
    scenario = _load_scenario(session, options)
    report = _explain(scenario, options["resource"], why_not_node, node)
    if session.is_data_output:
        session.print_document(ExplanationDocument, explanation_document(report))
    elif why_not_node is not None:
        session.print_lines(
            render_why_not(report.why_not, session.width, is_live=report.is_live)
        )
    else:
        session.print_lines(
            render_explanation(report, node, time.localtime, session.width)
        )
        if isinstance(scenario, LiveScenario) and not options["transition"]:
            _print_waits(session, scenario.state, options["resource"])
    if isinstance(scenario, LiveScenario):
        for warning in scenario.warnings:
            session.inform(warning)
    return Exit.DONE


def _print_waits(session: Session, state: ClusterState, resource: str) -> None:
    """Show the operations of a resource that wait for a load balancer."""
    top = state.configuration.top_of(history_name(InstanceName(resource)))
    if top is None or not state.configuration.load_balancers:
        return
    names = names_within(top)
    operations = session.status()["operations"]
    own = [each for each in operations if each["resource"].partition(":")[0] in names]
    if lines := render_waits(own, session.width):
        session.print_lines(lines)


def _explain(
    scenario: Scenario, resource: str, why_not_node: str | None, node: str | None
) -> PlacementReport:
    """Build the report. Raises ApiError for an unknown resource or node."""
    try:
        report = explain_resource(
            scenario, resource, why_not_node, with_what_if=why_not_node is None
        )
    except UnknownObjectError as error:
        members = scenario.state.members if isinstance(scenario, LiveScenario) else ()
        if error.what != "node" and resource in {each.name for each in members}:
            text = f"{resource} is a node, not a resource"
            hint = f"clusterctl node show {resource}"
            raise api_error("E-UNKNOWN-RES", text, hint, Exit.NOT_FOUND) from None
        unknown = unknown_node if error.what == "node" else unknown_resource
        raise ApiError(unknown(error.name, error.known).fault) from None
    known = {each.node for i in report.explanation.instances for each in i.nodes}
    if node is not None and known and node not in known:
        raise ApiError(unknown_node(node, sorted(known)).fault)
    return report


def _load_scenario(session: Session, options: ExplainOptions) -> Scenario:
    at = parse_timestamp(options["at"]) if options["at"] is not None else None
    if options["transition"] is not None:
        return replay(options["transition"], options["saved"]).scenario
    if options["file"] is not None:
        return _read_cib(options["file"], at)
    named = filter(None, (options["node"], options["why_not_node"]))
    return live_scenario(session, at).with_sample(named)


def _read_cib(file: str, at: float | None) -> Scenario:
    try:
        return read_cib_scenario(file, at, now_wall())
    except CibError as error:
        raise CommandLineError(str(error)) from None
    except OSError as error:
        raise CommandLineError(f"{file}: {describe_os_error(error)}") from None
