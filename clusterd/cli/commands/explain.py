"""`clusterctl explain`: show the reasons for a resource's placement."""

import sys
import time
from pathlib import Path
from typing import TypedDict, Unpack

import click

from clusterd.api.client import ApiError
from clusterd.api.errors import unknown_node, unknown_resource
from clusterd.api.protocol import Exit, Fault
from clusterd.cli.explanation import (
    Answer,
    ExplanationDocument,
    answer,
    answer_document,
)
from clusterd.cli.options import (
    UsageFault,
    complete_nodes,
    complete_resources,
    session_options,
)
from clusterd.cli.render.explain import explain_picture
from clusterd.cli.render.why_not import why_not_picture
from clusterd.cli.replay import replay
from clusterd.cli.scene import LiveScene, Scene, live_scene, scene_of_text
from clusterd.cli.session import Session, now_wall
from clusterd.cli.simulated_events import instant_of
from clusterd.cli.verb import Verb
from clusterd.config.cib.errors import CibError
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


@click.command(cls=Verb)
@click.argument("resource", shell_complete=complete_resources)
@click.option(
    "--node", help="Show only this node's scores.", shell_complete=complete_nodes
)
@click.option(
    "--why-not", "why_not_node", metavar="NODE", shell_complete=complete_nodes,
    help="Show the placement checks for NODE, up to the first that fails.",
)  # fmt: skip
@click.option(
    "--cib",
    "file",
    metavar="FILE",
    help="Read a CIB file (- for stdin); needs no daemon.",
)
@click.option(
    "--transition", metavar="ID", help="Use the saved input of this transition."
)
@click.option("--saved", metavar="DIR", help="Directory of saved transition inputs.")
@click.option(
    "--at", metavar="TIME", help="Evaluate at this time, such as 2026-02-28T12:30Z."
)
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
    report = _answer(_scene(session, options), options["resource"], why_not_node, node)
    if session.is_data:
        session.data(ExplanationDocument, answer_document(report))
    elif why_not_node is not None:
        session.draw(
            why_not_picture(report.asked, session.width, is_live=report.is_live)
        )
    else:
        session.draw(explain_picture(report, node, time.localtime, session.width))
    return 0


def _answer(
    scenario: Scene, resource: str, why_not_node: str | None, node: str | None
) -> Answer:
    """Build the report. Raises AnswerFault for an unknown resource or node."""
    try:
        report = answer(
            scenario, resource, why_not_node, with_what_if=why_not_node is None
        )
    except UnknownObjectError as error:
        members = scenario.state.members if isinstance(scenario, LiveScene) else ()
        if error.what != "node" and resource in {each.name for each in members}:
            text = f"{resource} is a node, not a resource"
            hint = f"clusterctl node show {resource}"
            failure = Fault(
                code="E-UNKNOWN-RES", text=text, hint=hint, exit=Exit.NOT_FOUND
            )
            raise ApiError(failure) from None
        unknown = unknown_node if error.what == "node" else unknown_resource
        raise ApiError(unknown(error.name, error.known).fault) from None
    known = {each.node for i in report.explanation.instances for each in i.nodes}
    if node is not None and known and node not in known:
        raise ApiError(unknown_node(node, sorted(known)).fault)
    return report


def _scene(session: Session, options: ExplainOptions) -> Scene:
    at = instant_of(options["at"]) if options["at"] is not None else None
    if options["transition"] is not None:
        return replay(options["transition"], options["saved"]).scene
    if options["file"] is not None:
        return _scene_of(options["file"], at)
    return live_scene(session, at)


def _scene_of(file: str, at: float | None) -> Scene:
    try:
        text = sys.stdin.buffer.read() if file == "-" else Path(file).read_bytes()
        return scene_of_text(text, file, at, now_wall())
    except CibError as error:
        raise UsageFault(str(error)) from None
    except OSError as error:
        raise UsageFault(f"{file}: {(error.strerror or str(error)).lower()}") from None
