"""`clusterctl alert test`."""

from functools import partial
from typing import cast

import click

from clusterd.api.protocol import Exit, Json
from clusterd.cli.click_types import Group
from clusterd.cli.layout import Lines, Span, Style, table
from clusterd.cli.options import FORMATS, complete_resources, session_options
from clusterd.cli.session import Session
from clusterd.state.documents import DeliveryDocument

TEST_TIMEOUT = 45.0
"""Seconds; longer than one delivery may take."""


@click.group(cls=Group)
def alert() -> None:
    """Send a test alert.

    An alert is a resource with the agent `clusterd:Alert`. Create and change it like
    any other resource.

    Examples:
      clusterctl resource create mail clusterd:Alert events=incidents mail_to=root
      clusterctl alert test
    """


@alert.command()
@click.argument("name", required=False, shell_complete=complete_resources)
@click.option(
    "--all-nodes", is_flag=True, help="Send one from each node that may send alerts."
)
@session_options(*FORMATS)
def test(session: Session, name: str | None, *, all_nodes: bool) -> int:
    """Send a test alert to each receiver of the alert NAME, or of all alerts.

    Exits with 2 if a receiver does not accept it.

    Examples:
      clusterctl alert test
      clusterctl alert test pager --all-nodes
    """
    args: dict[str, Json] = {"resource": name or "", "all_nodes": all_nodes}
    response = session.query("alert-test", args, TEST_TIMEOUT)
    found = cast("dict[str, list[DeliveryDocument]]", response)["deliveries"]
    render = partial(_render, found, session.width)
    session.print_items(DeliveryDocument, found, render, "no alert was sent")
    return Exit.NO if any(each["error"] for each in found) else Exit.DONE


def _render(deliveries: list[DeliveryDocument], width: int) -> Lines:
    accepted = Span("accepted", Style.GOOD)
    rows = [
        (
            each["alert"],
            each["node"] or "-",
            each["receiver"] or "-",
            Span(each["error"], Style.BAD) if each["error"] else accepted,
        )
        for each in deliveries
    ]
    return table(("ALERT", "FROM", "TO", "RESULT"), rows, width)
