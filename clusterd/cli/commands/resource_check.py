"""`clusterctl resource check` and `debug`: run a resource's agent on this node."""

from typing import cast

import click

from clusterd.api.client import ApiError
from clusterd.api.protocol import Exit, Fault
from clusterd.cli.commands.agent_run import run
from clusterd.cli.commands.restart import containing
from clusterd.cli.options import complete_resources, session_options
from clusterd.cli.rebasing import text_of
from clusterd.cli.rewriting import in_words
from clusterd.cli.session import Session
from clusterd.cli.verb import Verb
from clusterd.config.editing.objects import UnknownObjectError
from clusterd.config.live_bundles import expand_bundles
from clusterd.config.loader import load
from clusterd.model.resource import Primitive
from clusterd.state.documents import StatusDocument

HARMLESS = ("monitor", "status", "validate-all", "meta-data")
"""These actions change nothing, so they do not require maintenance mode."""


@click.command(cls=Verb)
@click.argument("name", shell_complete=complete_resources)
@session_options()
@click.pass_context
def check(ctx: click.Context, session: Session, name: str) -> int:
    """Probe resource NAME on this node now.

    Exits with 0 if it is running, 2 if it is not, and 1 if it has failed.

    Examples:
      clusterctl resource check db
    """
    return _by_hand(ctx, session, name, "monitor")


@click.command(cls=Verb)
@click.argument("name", shell_complete=complete_resources)
@click.argument("action")
@session_options()
@click.pass_context
def debug(ctx: click.Context, session: Session, name: str, action: str) -> int:
    """Run ACTION of resource NAME on this node and show the agent's output.

    Actions that change the resource are allowed only in maintenance mode.

    Examples:
      clusterctl maintenance on --resource db
      clusterctl resource debug db start
      clusterctl maintenance off --resource db
    """
    return _by_hand(ctx, session, name, action)


def _by_hand(ctx: click.Context, session: Session, name: str, action: str) -> int:
    status = cast("StatusDocument", session.ask("status"))
    primitive = _configured(session, name)
    if action not in HARMLESS and not _is_left_alone(status, name):
        text = (
            f"{name} is managed by the cluster; a manual {action} could make it run"
            " twice"
        )
        hint = f"clusterctl maintenance on --resource {name}"
        error = Fault(code="E-NOT-SAFE", text=text, hint=hint, exit=Exit.NOT_SAFE)
        raise ApiError(error)
    if action in ("start", "promote"):
        _refuse_second_copy(status, name)
    params = tuple(f"{key}={value}" for key, value in primitive.params.items())
    code = ctx.invoke(
        run,
        name=str(primitive.agent),
        action=action,
        param_options=params,
        node=status["node"],
        instance=name,
        output=session.output,
    )
    return int(code)


def _refuse_second_copy(status: StatusDocument, name: str) -> None:
    """Raise AnswerFault if an exclusive resource is running on another node."""
    top = containing(status, name)
    if top is None:
        return
    # A clone may run on every node, but a named instance on only one.
    found = next((each for each in top["members"] if each["name"] == name), top)
    others = [each for each in found["nodes"] if each != status["node"]]
    if others and found["kind"] != "clone":
        text = (
            f"{name} is running on {', '.join(others)}; a second instance could cause"
            " damage"
        )
        hint = f"on {others[0]}: clusterctl resource debug {name} stop"
        error = Fault(code="E-NOT-SAFE", text=text, hint=hint, exit=Exit.NOT_SAFE)
        raise ApiError(error)


def _configured(session: Session, name: str) -> Primitive:
    """Return the resource's configuration. Raises AnswerFault."""
    text = text_of(session)["text"]
    found = load(text, file="configuration", metadata=None).configuration
    primitives = expand_bundles(found).primitives() if found is not None else ()
    known = {str(each.name): each for each in primitives}
    with in_words():
        if name not in known:
            raise UnknownObjectError("resource", name, tuple(known))
    return known[name]


def _is_left_alone(status: StatusDocument, name: str) -> bool:
    """Return whether maintenance mode covers the resource on this node."""
    top = containing(status, name)
    return any(
        hold["kind"] == "maintenance"
        and hold["resource"] in (None, name, top and top["name"])
        and hold["node"] in (None, status["node"])
        for hold in status["holds"]
    )
