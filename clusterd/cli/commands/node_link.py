"""`clusterctl node link`: list, add and remove network links between nodes."""

from typing import TypedDict, Unpack

import click

from clusterd.api.protocol import Json
from clusterd.cli.changes import ChangeOptions, run_change
from clusterd.cli.click_types import Group
from clusterd.cli.layout import Cell, Span, Style
from clusterd.cli.options import (
    FORMATS,
    change_command,
    complete_nodes,
    session_options,
)
from clusterd.cli.session import Session


class LinkDocument(TypedDict):
    """A network link from the responding node to a peer. `rtt` is in seconds."""

    peer: str
    address: str
    state: str
    rtt: float | None
    loss: float
    trouble: str


@click.group(cls=Group)
def link() -> None:
    """List, add and remove network links between nodes.

    Heartbeats are sent over all links of a node; one working link is enough.

    Examples:
      clusterctl node link list
      clusterctl node link add node1 10.1.0.1
    """


@link.command("list")
@click.argument("name", required=False, shell_complete=complete_nodes)
@session_options(*FORMATS)
def list_links(session: Session, name: str | None) -> None:
    """List the links from this node to the others, with latency and loss.

    Examples:
      clusterctl node link list
      clusterctl node link list node2 -o json
    """
    known = session.query_list("links", "links")
    found = [each for each in known if name in (None, each["peer"])]
    header = ("TO", "ADDRESS", "STATE", "LATENCY", "LOSS", "PROBLEM")
    session.print_rows(LinkDocument, found, header, map(_row, found), "No links found.")


def _row(each: LinkDocument) -> tuple[Cell, ...]:
    style = {"up": Style.GOOD, "down": Style.BAD}.get(each["state"], Style.WARN)
    latency = "" if each["rtt"] is None else f"{each['rtt'] * 1000:.1f} ms"
    return (
        each["peer"],
        each["address"],
        Span(each["state"], style),
        latency,
        f"{each['loss']:.0%}",
        each["trouble"],
    )


@link.command()
@click.argument("name", shell_complete=complete_nodes)
@click.argument("address", metavar="HOST[:PORT]")
@change_command
def add(
    session: Session, name: str, address: str, **options: Unpack[ChangeOptions]
) -> int:
    """Add an address at which other nodes can reach node NAME.

    Examples:
      clusterctl node link add node1 10.1.0.1
    """
    args: dict[str, Json] = {"node": name, "add": [address]}
    return run_change(session, "node-link", args, options)


@link.command()
@click.argument("name", shell_complete=complete_nodes)
@click.argument("address", metavar="HOST[:PORT]")
@change_command
def remove(
    session: Session, name: str, address: str, **options: Unpack[ChangeOptions]
) -> int:
    """Remove an address of node NAME. Its last address cannot be removed.

    Examples:
      clusterctl node link remove node1 10.1.0.1
    """
    args: dict[str, Json] = {"node": name, "remove": [address]}
    return run_change(session, "node-link", args, options)
