"""`clusterctl explain`: why a resource is where it is, and why not elsewhere."""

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
    """What the command line says."""

    resource: str
    node: str | None
    asked: str | None
    file: str | None
    transition: str | None
    saved: str | None
    at: str | None


@click.command(cls=Verb)
@click.argument("resource", shell_complete=complete_resources)
@click.option("--node", help="Only this node.", shell_complete=complete_nodes)
@click.option(
    "--why-not", "asked", metavar="NODE", shell_complete=complete_nodes,
    help="Every check of RESOURCE on NODE, up to the one that fails.",
)  # fmt: skip
@click.option("--cib", "file", metavar="FILE", help="Of a CIB; - is stdin. No daemon.")
@click.option("--transition", metavar="ID", help="As it was when that was decided.")
@click.option("--saved", metavar="DIR", help="Where saved inputs are, if elsewhere.")
@click.option("--at", metavar="TIME", help="As if it were then: 2026-02-28T12:30Z.")
@session_options()
def explain(session: Session, **options: Unpack[ExplainOptions]) -> int:
    """Say why RESOURCE is where it is, and not elsewhere.

    The parts of each score add up to its total. Copies of a clone are told one by one.

    Examples:
      clusterctl explain vip
      clusterctl explain vip --node node2  why there, or why not
      clusterctl explain vip --why-not node2
      clusterctl explain vip --cib cib.xml
      clusterctl explain vip -o json       scores with their components
    """
    asked, node = options["asked"], options["node"]
    found = _answer(_scene(session, options), options["resource"], asked, node)
    if session.is_data:
        session.data(ExplanationDocument, answer_document(found))
    elif asked is not None:
        session.draw(why_not_picture(found.asked, session.width, is_live=found.is_live))
    else:
        session.draw(explain_picture(found, node, time.localtime, session.width))
    return 0


def _answer(scene: Scene, resource: str, asked: str | None, node: str | None) -> Answer:
    """Ask the scene. Raises AnswerFault for names nobody knows."""
    try:
        found = answer(scene, resource, asked, curious=asked is None)
    except UnknownObjectError as error:
        members = scene.state.members if isinstance(scene, LiveScene) else ()
        if error.what != "node" and resource in {each.name for each in members}:
            text = f"{resource} is a node, no resource"
            hint = f"clusterctl node show {resource}"
            fault = Fault(
                code="E-UNKNOWN-RES", text=text, hint=hint, exit=Exit.NOT_FOUND
            )
            raise ApiError(fault) from None
        unknown = unknown_node if error.what == "node" else unknown_resource
        raise ApiError(unknown(error.name, error.known).fault) from None
    known = {each.node for i in found.explanation.instances for each in i.nodes}
    if node is not None and known and node not in known:
        raise ApiError(unknown_node(node, sorted(known)).fault)
    return found


def _scene(session: Session, options: ExplainOptions) -> Scene:
    """Return what is to be looked at."""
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
