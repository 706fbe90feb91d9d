"""`clusterctl node` and its `list`, `show`, `confirm-off`, `fence` and `remove`."""

import time
from typing import Unpack, get_args

import click

from clusterd.analysis.status_text import leaf_resources
from clusterd.api.protocol import Json
from clusterd.cli.changes import ChangeOptions, run_change
from clusterd.cli.click_types import Group
from clusterd.cli.commands.node_attr import attr
from clusterd.cli.commands.node_link import link
from clusterd.cli.commands.standby import online, standby
from clusterd.cli.commands.status import filter_status
from clusterd.cli.errors import CommandLineError
from clusterd.cli.layout import BLANK_LINE, line
from clusterd.cli.options import (
    FORMATS,
    change_command,
    complete_nodes,
    message_option,
    session_options,
)
from clusterd.cli.render.history import render_history
from clusterd.cli.render.inventory import render_nodes, render_resources
from clusterd.cli.session import Session
from clusterd.state.documents import NodeDocument, NodeStateName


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
node.add_lazy_commands("node_settings", "label", "utilization")
node.add_lazy_commands("node_address", "address")
node.add_lazy_commands("node_convert", "convert")
node.add_lazy_commands("node_reload", "reload")
node.add_command(standby)
node.add_command(online)


@node.command("list")
@click.option(
    "--state", "states", type=click.Choice(get_args(NodeStateName)), multiple=True,
    help="List only the nodes in this state (repeatable).",
)  # fmt: skip
@session_options(*FORMATS)
def list_nodes(session: Session, states: tuple[str, ...]) -> None:
    """List the nodes and their states.

    Examples:
      clusterctl node list
      clusterctl node list --state offline -o name
    """
    document = session.status()
    nodes = [e for e in document["nodes"] if not states or e["state"] in states]
    if session.is_data_output:
        session.print_list(NodeDocument, nodes)
    elif nodes:
        session.print_lines(render_nodes(nodes, document, session.width))
    else:
        session.write(f"no node is in state {' or '.join(states)}")


@node.command()
@click.argument("name", shell_complete=complete_nodes)
@session_options(*FORMATS)
def show(session: Session, name: str) -> None:
    """Show a node's state, resources and recent history.

    Examples:
      clusterctl node show node1
    """
    document = session.status()
    selected = filter_status(document, [name])
    if not selected["nodes"]:
        raise CommandLineError(
            f"{name} is not a node; try: clusterctl resource show {name}"
        )
    if session.is_data_output:
        session.print_document(NodeDocument, selected["nodes"][0])
        return
    session.print_lines(render_nodes(selected["nodes"], document, session.width))
    here = [
        each for each in leaf_resources(document["resources"]) if name in each["nodes"]
    ]
    if here:
        shown = render_resources({**document, "resources": here}, session.width)
        session.print_lines((BLANK_LINE, *shown))
    if "full_members" in document:  # A remote member has no history.
        return
    entries = session.query_list("history", "entries", {"node": name, "limit": 10})
    history = render_history(entries, time.localtime, session.width)
    session.print_lines((BLANK_LINE, line("Recent history"), *history))


@node.command("confirm-off")
@click.argument("name", shell_complete=complete_nodes)
@change_command
def confirm_off(session: Session, name: str, **options: Unpack[ChangeOptions]) -> int:
    """Confirm that a lost node is powered off, so that its resources can fail over.

    This is manual fencing. If the node is still running, its resources may run on two
    nodes at once.

    Examples:
      clusterctl node confirm-off node1
    """
    if not options["yes"] and not options["dry_run"]:
        session.confirm(
            f"If {name} is still running, data may be lost. Type the node name to"
            " confirm",
            f"pass --yes if you are certain that {name} is off",
            expected=name,
        )
    return run_change(session, "confirm-off", {"node": name}, options)


@node.command()
@click.argument("name", shell_complete=complete_nodes)
@click.option(
    "--off",
    is_flag=True,
    help="Power the node off, even if the configured fencing action is a reboot.",
)
@click.option(
    "--override", type=click.Choice(["quorum"]), multiple=True,
    help="Fence the node even if the cluster would lose quorum.",
)  # fmt: skip
@message_option
@change_command
def fence(
    session: Session,
    name: str,
    off: bool,  # noqa: FBT001  # Passed by click.
    override: tuple[str, ...],
    message: str,
    **options: Unpack[ChangeOptions],
) -> int:
    """Power off or reset a node immediately through its fence devices.

    Its resources start on other nodes. To move resources off a healthy node, use
    `clusterctl standby`.

    Examples:
      clusterctl node fence node1
      clusterctl node fence node1 --off -m "smoke in rack 3"
    """
    if not options["yes"] and not options["dry_run"]:
        session.confirm(
            f"{name} will be powered off or reset. Type the node name to confirm",
            f"{name} would be powered off or reset; pass --yes to confirm",
            expected=name,
        )
    args: dict[str, Json] = {
        "node": name,
        "off": off,
        "override": list(override),
        "message": message,
    }
    return run_change(session, "fence", args, options)


@node.command()
@click.argument("name", shell_complete=complete_nodes)
@click.option(
    "--override", type=click.Choice(["online"]), multiple=True,
    help="Remove a remote member although it is online. Its resources are not stopped.",
)  # fmt: skip
@change_command
def remove(
    session: Session,
    name: str,
    override: tuple[str, ...],
    **options: Unpack[ChangeOptions],
) -> int:
    """Remove a permanently failed node from the cluster.

    For a lost node, run `clusterctl node confirm-off` first. A removed node no longer
    counts toward quorum. To remove a running node, run `clusterctl cluster leave` on
    it.

    Examples:
      clusterctl node remove node1
    """
    if not options["yes"] and not options["dry_run"]:
        refusal = f"{name} would be removed permanently; pass --yes to confirm"
        session.confirm(f"Remove {name} permanently?", refusal)
    args: dict[str, Json] = {"node": name}
    if override:  # An older daemon refuses an unknown argument.
        args["override"] = list(override)
    return run_change(session, "node-remove", args, options)
