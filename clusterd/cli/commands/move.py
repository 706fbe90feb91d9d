"""`clusterctl move`: move a resource once, without adding a constraint."""

from typing import Unpack

import click

from clusterd.cli.changes import ChangeOptions, run_change
from clusterd.cli.click_types import Command
from clusterd.cli.options import (
    change_command,
    complete_nodes,
    complete_resources,
    message_option,
)
from clusterd.cli.session import Session


@click.command(cls=Command)
@click.argument("resource", shell_complete=complete_resources)
@click.argument("node", required=False, shell_complete=complete_nodes)
@message_option
@change_command
def move(
    session: Session,
    resource: str,
    node: str | None,
    message: str,
    **options: Unpack[ChangeOptions],
) -> int:
    """Move RESOURCE to NODE, or to the best other node.

    No constraint is added. If the resource would immediately move back, the command
    fails and says why. For a promotable clone, the promoted role moves.

    Examples:
      clusterctl move vip                  to the best other node
      clusterctl move vip node2 -m "disk swap"
      clusterctl move vip node2 --dry-run  preview the move
      clusterctl move db-clone node2       promote the instance on node2
    """
    args = {"resource": resource, "node": node, "message": message}
    return run_change(session, "move", args, options)
