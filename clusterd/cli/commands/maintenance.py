"""`clusterctl maintenance`: stop managing resources without stopping them."""

from typing import Unpack

import click

from clusterd.api.protocol import Json
from clusterd.cli.changes import ChangeOptions, run_change
from clusterd.cli.click_types import Command
from clusterd.cli.options import (
    change_command,
    complete_nodes,
    complete_resources,
    expiry_options,
    expiry_time,
    message_option,
)
from clusterd.cli.session import Session


@click.command(cls=Command)
@click.argument("state", type=click.Choice(["on", "off"]))
@click.option(
    "--node",
    help="Apply to this node instead of the whole cluster.",
    shell_complete=complete_nodes,
)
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
    end = expiry_time(duration, until)
    args: dict[str, Json] = {
        "on": state == "on",
        **where,
        "message": message,
        "until_wall": end,
    }
    undo = f"clusterctl maintenance off{flags}" if state == "on" else ""
    return run_change(session, "maintenance", args, options, undo=undo)
