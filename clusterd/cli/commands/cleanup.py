"""`clusterctl cleanup`: clear failures and probe resources again."""

from typing import Unpack

import click

from clusterd.cli.changes import ChangeOptions, run_change
from clusterd.cli.click_types import Command
from clusterd.cli.options import change_command, complete_nodes, complete_resources
from clusterd.cli.session import Session


@click.command(cls=Command)
@click.argument("resource", required=False, shell_complete=complete_resources)
@click.option(
    "--node",
    help="Clear failures only on the given node.",
    shell_complete=complete_nodes,
)
@change_command
def cleanup(
    session: Session,
    resource: str | None,
    node: str | None,
    **options: Unpack[ChangeOptions],
) -> int:
    """Clear the failures of RESOURCE, or of all resources, and probe again.

    The cluster then retries what had failed. RESOURCE may also be a removed resource
    whose stop has failed.

    Examples:
      clusterctl cleanup                   all resources on all nodes
      clusterctl cleanup haproxy --node node2
    """
    args = {"resource": resource, "node": node}
    return run_change(session, "cleanup", args, options)
