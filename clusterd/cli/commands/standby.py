"""`clusterctl standby`, `maintenance` and `online`: prepare for planned work."""

from collections.abc import Collection, Sequence
from typing import Unpack

import click

from clusterd.api.protocol import Json
from clusterd.cli.changes import ChangeOptions, run_change, wants_wait
from clusterd.cli.click_types import Command
from clusterd.cli.commands.status import filter_status
from clusterd.cli.errors import CommandLineError
from clusterd.cli.options import (
    change_command,
    complete_nodes,
    complete_resources,
    expiry_options,
    expiry_time,
    message_option,
    node_option,
)
from clusterd.cli.session import Session
from clusterd.state.documents import ResourceDocument


class StandbyOptions(ChangeOptions):
    """The options of `standby`."""

    override: tuple[str, ...]
    all_but: bool
    until_reboot: bool
    duration: float | None
    until: str | None
    message: str


@click.command(cls=Command)
@click.argument("nodes", nargs=-1, shell_complete=complete_nodes)
@click.option(
    "--override", type=click.Choice(["last-home"]), multiple=True,
    help="Proceed even if a resource has no other eligible node.",
)  # fmt: skip
@click.option("--all-but", is_flag=True, help="Put every node except NODES in standby.")
@click.option(
    "--until-reboot", is_flag=True,
    help="End standby after the node's next reboot. NODES defaults to this node.",
)  # fmt: skip
@expiry_options
@message_option
@change_command
def standby(
    session: Session, nodes: tuple[str, ...], **options: Unpack[StandbyOptions]
) -> int:
    """Put NODES in standby: move their resources off and place no new ones.

    Warns if a replicated database would be left unable to commit or to fail over.

    Examples:
      clusterctl standby node1 -m "kernel update"
      clusterctl standby node1 --for 2h    expires after two hours
      clusterctl standby node1 --until-reboot && reboot
      clusterctl standby node1 --dry-run   preview the moves
      clusterctl online node1              end standby
    """
    targets = _target_nodes(session, nodes, options)
    args: dict[str, Json] = {
        "nodes": [*targets],
        "message": options["message"],
        "until_wall": expiry_time(session, options["duration"], options["until"]),
        "until_reboot": options["until_reboot"],
        "override": list(options["override"]),
    }
    is_summarized = wants_wait(session, options) and not (
        options["dry_run"] or session.is_data_output
    )
    resources = session.status()["resources"] if is_summarized else []
    hosted = {e["name"] for e in resources if not set(targets).isdisjoint(e["nodes"])}
    return run_change(
        session,
        "standby",
        args,
        options,
        undo=f"clusterctl online {' '.join(targets)}",
        summarize=lambda _: _drain_summary(session, targets, hosted),
    )


def _target_nodes(
    session: Session, nodes: tuple[str, ...], options: StandbyOptions
) -> list[str]:
    """Return the nodes to put in standby."""
    if not nodes and not options["until_reboot"]:
        raise CommandLineError("specify at least one node")
    if nodes and not options["all_but"]:
        return list(nodes)
    status = session.status()
    if not nodes:
        return [status["node"]]
    filter_status(status, nodes)  # A typo would drain the node that should stay online.
    return [e["name"] for e in status["nodes"] if e["name"] not in nodes]


def _drain_summary(
    session: Session, nodes: Sequence[str], hosted: Collection[str]
) -> str:
    """Say whether the nodes are empty, and what they `hosted` runs elsewhere."""
    status = session.status()
    busy = [e for e in status["nodes"] if e["name"] in nodes and e["resources"]]
    if not busy:
        verb = "is" if len(nodes) == 1 else "are"
        drained = f"{', '.join(nodes)} {verb} drained"
        down = [
            each["name"]
            for each in status["resources"]
            if each["name"] in hosted and _is_down(each)
        ]
        if not down:
            return f"{drained} and ready for maintenance work"
        return (
            f"{drained}, but no other node runs {', '.join(down)}; see: clusterctl"
            f" explain {down[0]}"
        )
    name, count = busy[0]["name"], busy[0]["resources"]
    return f"{name} still runs {count} resource(s); see: clusterctl node show {name}"


def _is_down(resource: ResourceDocument) -> bool:
    """Tell whether a resource runs nowhere, or is a group that lacks a member."""
    is_partial = resource["running"] < resource["expected"]
    return not resource["running"] or (resource["kind"] == "group" and is_partial)


@click.command(cls=Command)
@click.argument("nodes", nargs=-1, required=True, shell_complete=complete_nodes)
@change_command
def online(
    session: Session, nodes: tuple[str, ...], **options: Unpack[ChangeOptions]
) -> int:
    """Take NODES out of standby and maintenance mode.

    Examples:
      clusterctl online node1
      clusterctl online node1 node2 --wait
    """
    return run_change(session, "online", {"nodes": list(nodes)}, options)


@click.command(cls=Command)
@click.argument("state", type=click.Choice(["on", "off"]))
@node_option("Apply to this node instead of the whole cluster.")
@click.option(
    "--resource",
    help="Apply to this resource instead of the whole cluster.",
    shell_complete=complete_resources,
)
@expiry_options
@message_option
@change_command
def maintenance(
    session: Session,
    state: str,
    node: str | None,
    resource: str | None,
    duration: float | None,
    until: str | None,
    message: str,
    **options: Unpack[ChangeOptions],
) -> int:
    """Turn maintenance mode on or off for the cluster, a node or a resource.

    Resources keep running, but the cluster neither monitors nor restarts them.

    Examples:
      clusterctl maintenance on --for 1h -m "switch firmware"
      clusterctl maintenance on --resource galera
      clusterctl maintenance off
    """
    where = {"node": node, "resource": resource}
    flags = "".join(f" --{key} {value}" for key, value in where.items() if value)
    end = expiry_time(session, duration, until)
    args: dict[str, Json] = {
        "on": state == "on",
        **where,
        "message": message,
        "until_wall": end,
    }
    undo = f"clusterctl maintenance off{flags}" if state == "on" else ""
    return run_change(session, "maintenance", args, options, undo=undo)
