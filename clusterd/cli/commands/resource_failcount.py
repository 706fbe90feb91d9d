"""`clusterctl resource failcount`: list the fail counts."""

import click

from clusterd.cli.click_types import Command
from clusterd.cli.commands.status import filter_status
from clusterd.cli.options import (
    FORMATS,
    complete_nodes,
    complete_resources,
    session_options,
)
from clusterd.cli.session import Session
from clusterd.state.documents import FailureDocument


@click.command(cls=Command)
@click.argument("name", required=False, shell_complete=complete_resources)
@click.option(
    "--node",
    help="Show only the given node's fail counts.",
    shell_complete=complete_nodes,
)
@session_options(*FORMATS)
def failcount(session: Session, name: str | None, node: str | None) -> None:
    """Show the current fail counts.

    To reset them, use `clusterctl cleanup`.

    Examples:
      clusterctl resource failcount
      clusterctl resource failcount db --node node1
    """
    status = session.status()
    # This rejects unknown names.
    filter_status(status, [each for each in (name, node) if each])
    found = [
        each
        for each in status["failures"]
        if name in (None, each["resource"].partition(":")[0])
        and node in (None, each["node"])
    ]
    rows = (
        (e["resource"], e["node"], str(e["count"]), e["operation"], e["reason"])
        for e in found
    )
    header = ("RESOURCE", "NODE", "FAILURES", "OPERATION", "REASON")
    session.print_rows(FailureDocument, found, header, rows, "no failures recorded")
