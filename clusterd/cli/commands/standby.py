"""`clusterctl standby` and `online`: drain nodes and return them to service."""

import time
from collections.abc import Sequence
from typing import Unpack, cast

import click

from clusterd.api.protocol import Json
from clusterd.cli.changing import Manner, MannerOptions, carry_out, manner_of
from clusterd.cli.commands.status import narrowed
from clusterd.cli.durations import parse_instant
from clusterd.cli.options import (
    UsageFault,
    changing_options,
    complete_nodes,
    message_option,
    session_options,
    until_options,
)
from clusterd.cli.session import Session, now_wall
from clusterd.cli.verb import Verb
from clusterd.state.documents import StatusDocument


class StandbyOptions(MannerOptions):
    """The options of `standby`."""

    override: tuple[str, ...]
    all_but: bool
    until_reboot: bool
    duration: float | None
    until: str | None
    message: str


@click.command(cls=Verb)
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
@until_options
@message_option
@changing_options
@session_options()
def standby(
    session: Session, nodes: tuple[str, ...], **options: Unpack[StandbyOptions]
) -> int:
    """Put NODES in standby: move their resources off and place no new ones.

    Examples:
      clusterctl standby node1 -m "kernel update"
      clusterctl standby node1 --for 2h    expires after two hours
      clusterctl standby node1 --until-reboot && reboot
      clusterctl standby node1 --dry-run   preview the moves
      clusterctl online node1              end standby
    """
    targets = _meant(session, nodes, options)
    args: dict[str, Json] = {
        "nodes": [*targets],
        "message": options["message"],
        "until_wall": end_of(options["duration"], options["until"]),
        "until_reboot": options["until_reboot"],
        "override": list(options["override"]),
    }
    return carry_out(
        session,
        "standby",
        args,
        manner_of(options),
        undo=f"clusterctl online {' '.join(targets)}",
        summarize=lambda: _still_there(session, targets),
    )


def _meant(
    session: Session, nodes: tuple[str, ...], options: StandbyOptions
) -> list[str]:
    """Return the nodes to put in standby."""
    if not nodes and not options["until_reboot"]:
        raise UsageFault("specify at least one node")
    if nodes and not options["all_but"]:
        return list(nodes)
    status = cast("StatusDocument", session.ask("status"))
    if not nodes:
        return [status["node"]]
    narrowed(status, nodes)  # A typo would drain the node that should stay online.
    return [e["name"] for e in status["nodes"] if e["name"] not in nodes]


def _still_there(session: Session, nodes: Sequence[str]) -> str:
    """Return a message that says whether these nodes still run resources."""
    status = cast("StatusDocument", session.ask("status"))
    busy = [e for e in status["nodes"] if e["name"] in nodes and e["resources"]]
    if not busy:
        verb = "is" if len(nodes) == 1 else "are"
        return f"{', '.join(nodes)} {verb} drained: safe to work on"
    name, count = busy[0]["name"], busy[0]["resources"]
    return f"{name} still runs {count} resource(s); see: clusterctl node show {name}"


@click.command(cls=Verb)
@click.argument("nodes", nargs=-1, required=True, shell_complete=complete_nodes)
@changing_options
@session_options()
def online(
    session: Session, nodes: tuple[str, ...], **options: Unpack[MannerOptions]
) -> int:
    """End standby and maintenance of NODES.

    Examples:
      clusterctl online node1
      clusterctl online node1 node2 --wait
    """
    return carry_out(session, "online", {"nodes": list(nodes)}, Manner(**options))


def end_of(duration: float | None, until: str | None) -> float | None:
    """Return the Unix timestamp given by `--for` or `--until`, or None."""
    if duration is not None and until is not None:
        raise UsageFault("--for and --until are mutually exclusive")
    if duration is not None:
        if not duration:
            raise UsageFault("--for must be greater than 0")
        return now_wall() + duration
    if until is None:
        return None
    try:
        return parse_instant(until, now_wall(), time.localtime)
    except ValueError as error:
        raise UsageFault(f"--until: {error}") from None
