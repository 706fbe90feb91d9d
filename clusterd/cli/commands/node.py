"""`clusterctl node list`, `show`, `confirm-off`, `fence`, `remove`, and the group."""

import time
from typing import Unpack, cast

import click

from clusterd.api.protocol import Exit, Json
from clusterd.cli.changing import Manner, MannerOptions, carry_out
from clusterd.cli.commands.node_attr import attr
from clusterd.cli.commands.node_link import link
from clusterd.cli.commands.standby import online, standby
from clusterd.cli.commands.status import narrowed
from clusterd.cli.options import (
    FORMATS,
    UsageFault,
    changing_options,
    complete_nodes,
    message_option,
    session_options,
)
from clusterd.cli.picture import EMPTY, Picture, line
from clusterd.cli.render.history import history_picture
from clusterd.cli.render.inventory import leaves, nodes_picture, resources_picture
from clusterd.cli.session import Session
from clusterd.cli.verb import Noun
from clusterd.state.documents import HistoryDocument, NodeDocument, StatusDocument


@click.group(cls=Noun)
def node() -> None:
    """Inspect, fence and remove nodes.

    Examples:
      clusterctl node list
      clusterctl node show node1
      clusterctl node confirm-off node1
    """


node.add_command(attr)
node.add_command(link)
node.borrow("clusterd.cli.commands.node_settings", "label", "utilization")
node.add_command(standby)
node.add_command(online)


@node.command("list")
@session_options(*FORMATS)
def list_nodes(session: Session) -> int:
    """List the nodes and their states.

    Examples:
      clusterctl node list
      clusterctl node list -o name
    """
    document = cast("StatusDocument", session.ask("status"))
    if session.is_data:
        session.items(NodeDocument, document["nodes"])
    else:
        _draw(session, document)
    return int(Exit.DONE)


@node.command()
@click.argument("name", shell_complete=complete_nodes)
@session_options(*FORMATS)
def show(session: Session, name: str) -> int:
    """Show a node's state, resources and recent history.

    Examples:
      clusterctl node show node1
    """
    document = cast("StatusDocument", session.ask("status"))
    selected = narrowed(document, [name])
    if not selected["nodes"]:
        raise UsageFault(f"{name} is not a node; try: clusterctl resource show {name}")
    if session.is_data:
        session.data(NodeDocument, selected["nodes"][0])
        return int(Exit.DONE)
    _draw(session, selected)
    here = [each for each in leaves(document["resources"]) if name in each["nodes"]]
    if here:
        shown = resources_picture({**document, "resources": here}, session.width)
        session.draw((EMPTY, *shown))
    session.draw(_recent(session, name))
    return int(Exit.DONE)


def _draw(session: Session, document: StatusDocument) -> None:
    now = document["now_wall"]
    session.draw(nodes_picture(document["nodes"], now, session.width))


def _recent(session: Session, name: str) -> Picture:
    response = session.ask("history", {"node": name, "limit": 10})
    entries = response.get("entries") if isinstance(response, dict) else []
    found = cast("list[HistoryDocument]", entries)
    return (
        EMPTY,
        line("Recent history"),
        *history_picture(found, time.localtime, session.width),
    )


@node.command("confirm-off")
@click.argument("name", shell_complete=complete_nodes)
@changing_options
@session_options()
def confirm_off(session: Session, name: str, **options: Unpack[MannerOptions]) -> int:
    """Confirm that a lost node is powered off, so that others can take over.

    This is manual fencing. If the node is still running, its resources may run on two
    nodes at once.

    Examples:
      clusterctl node confirm-off node1
    """
    mode = Manner(**options)
    if not mode.yes and not mode.dry_run:
        if not session.is_terminal:
            raise UsageFault(f"pass --yes if you are certain that {name} is off")
        question = (
            f"If {name} is still running, data may be lost. Type its name to confirm"
        )
        if click.prompt(question, err=True) != name:
            raise click.Abort
    return carry_out(session, "confirm-off", {"node": name}, mode)


@node.command()
@click.argument("name", shell_complete=complete_nodes)
@click.option(
    "--off",
    is_flag=True,
    help="Power the node off, regardless of the configured action.",
)
@click.option(
    "--override", type=click.Choice(["quorum"]), multiple=True,
    help="Fence the node even if that loses quorum.",
)  # fmt: skip
@message_option
@changing_options
@session_options()
def fence(
    session: Session,
    name: str,
    off: bool,  # noqa: FBT001  # Passed by click.
    override: tuple[str, ...],
    message: str,
    **options: Unpack[MannerOptions],
) -> int:
    """Power off or reset a node immediately through its fence devices.

    Its resources start on other nodes. To drain a healthy node, use `clusterctl
    standby`.

    Examples:
      clusterctl node fence node1
      clusterctl node fence node1 --off -m "smoke in rack 3"
    """
    mode = Manner(**options)
    if not mode.yes and not mode.dry_run:
        if not session.is_terminal:
            raise UsageFault(
                f"{name} would be powered off or reset; pass --yes to confirm"
            )
        question = f"{name} will be powered off or reset. Type its name to confirm"
        if click.prompt(question, err=True) != name:
            raise click.Abort
    args: dict[str, Json] = {
        "node": name,
        "off": off,
        "override": list(override),
        "message": message,
    }
    return carry_out(session, "fence", args, mode)


@node.command()
@click.argument("name", shell_complete=complete_nodes)
@changing_options
@session_options()
def remove(session: Session, name: str, **options: Unpack[MannerOptions]) -> int:
    """Remove a permanently failed node from the cluster.

    A lost node must be confirmed off first. Its vote no longer counts afterwards. To
    remove a running node, run `clusterctl cluster leave` on it.

    Examples:
      clusterctl node remove node1
    """
    mode = Manner(**options)
    if not mode.yes and not mode.dry_run:
        if not session.is_terminal:
            raise UsageFault(
                f"{name} would be removed permanently; pass --yes to confirm"
            )
        click.confirm(f"Remove {name} permanently?", err=True, abort=True)
    return carry_out(session, "node-remove", {"node": name}, mode)
