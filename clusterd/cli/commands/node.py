"""`clusterctl node list`, `show`, `confirm-off`, `fence`, `remove`, and the group."""

import time
from typing import Unpack, cast

import click

from clusterd.api.protocol import Exit, Json
from clusterd.cli.changes import ChangeMode, ChangeOptions, run_change
from clusterd.cli.click_types import Group
from clusterd.cli.commands.node_attr import attr
from clusterd.cli.commands.node_link import link
from clusterd.cli.commands.standby import online, standby
from clusterd.cli.commands.status import filter_status
from clusterd.cli.errors import CommandLineError
from clusterd.cli.layout import BLANK_LINE, Lines, line
from clusterd.cli.options import (
    FORMATS,
    change_options,
    complete_nodes,
    message_option,
    session_options,
)
from clusterd.cli.render.history import render_history
from clusterd.cli.render.inventory import leaf_resources, render_nodes, render_resources
from clusterd.cli.session import Session
from clusterd.state.documents import HistoryDocument, NodeDocument, StatusDocument


@click.group(cls=Group)
def node() -> None:
    """Inspect, fence and remove nodes.

    Examples:
      clusterctl node list
      clusterctl node show node1
      clusterctl node confirm-off node1
    """


node.add_command(attr)
node.add_command(link)
node.add_lazy_commands("clusterd.cli.commands.node_settings", "label", "utilization")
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
    document = cast("StatusDocument", session.query("status"))
    if session.is_data_output:
        session.print_list(NodeDocument, document["nodes"])
    else:
        _print_nodes(session, document)
    return int(Exit.DONE)


@node.command()
@click.argument("name", shell_complete=complete_nodes)
@session_options(*FORMATS)
def show(session: Session, name: str) -> int:
    """Show a node's state, resources and recent history.

    Examples:
      clusterctl node show node1
    """
    document = cast("StatusDocument", session.query("status"))
    selected = filter_status(document, [name])
    if not selected["nodes"]:
        raise CommandLineError(
            f"{name} is not a node; try: clusterctl resource show {name}"
        )
    if session.is_data_output:
        session.print_document(NodeDocument, selected["nodes"][0])
        return int(Exit.DONE)
    _print_nodes(session, selected)
    here = [
        each for each in leaf_resources(document["resources"]) if name in each["nodes"]
    ]
    if here:
        shown = render_resources({**document, "resources": here}, session.width)
        session.print_lines((BLANK_LINE, *shown))
    session.print_lines(_recent_history(session, name))
    return int(Exit.DONE)


def _print_nodes(session: Session, document: StatusDocument) -> None:
    now = document["now_wall"]
    session.print_lines(render_nodes(document["nodes"], now, session.width))


def _recent_history(session: Session, name: str) -> Lines:
    response = session.query("history", {"node": name, "limit": 10})
    entries = response.get("entries") if isinstance(response, dict) else []
    found = cast("list[HistoryDocument]", entries)
    return (
        BLANK_LINE,
        line("Recent history"),
        *render_history(found, time.localtime, session.width),
    )


@node.command("confirm-off")
@click.argument("name", shell_complete=complete_nodes)
@change_options
@session_options()
def confirm_off(session: Session, name: str, **options: Unpack[ChangeOptions]) -> int:
    """Confirm that a lost node is powered off, so that others can take over.

    This is manual fencing. If the node is still running, its resources may run on two
    nodes at once.

    Examples:
      clusterctl node confirm-off node1
    """
    mode = ChangeMode(**options)
    if not mode.yes and not mode.dry_run:
        if not session.is_interactive:
            raise CommandLineError(f"pass --yes if you are certain that {name} is off")
        question = (
            f"If {name} is still running, data may be lost. Type its name to confirm"
        )
        if click.prompt(question, err=True) != name:
            raise click.Abort
    return run_change(session, "confirm-off", {"node": name}, mode)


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
@change_options
@session_options()
def fence(
    session: Session,
    name: str,
    off: bool,  # noqa: FBT001  # Passed by click.
    override: tuple[str, ...],
    message: str,
    **options: Unpack[ChangeOptions],
) -> int:
    """Power off or reset a node immediately through its fence devices.

    Its resources start on other nodes. To drain a healthy node, use `clusterctl
    standby`.

    Examples:
      clusterctl node fence node1
      clusterctl node fence node1 --off -m "smoke in rack 3"
    """
    mode = ChangeMode(**options)
    if not mode.yes and not mode.dry_run:
        if not session.is_interactive:
            raise CommandLineError(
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
    return run_change(session, "fence", args, mode)


@node.command()
@click.argument("name", shell_complete=complete_nodes)
@change_options
@session_options()
def remove(session: Session, name: str, **options: Unpack[ChangeOptions]) -> int:
    """Remove a permanently failed node from the cluster.

    A lost node must be confirmed off first. Its vote no longer counts afterwards. To
    remove a running node, run `clusterctl cluster leave` on it.

    Examples:
      clusterctl node remove node1
    """
    mode = ChangeMode(**options)
    if not mode.yes and not mode.dry_run:
        if not session.is_interactive:
            raise CommandLineError(
                f"{name} would be removed permanently; pass --yes to confirm"
            )
        click.confirm(f"Remove {name} permanently?", err=True, abort=True)
    return run_change(session, "node-remove", {"node": name}, mode)
