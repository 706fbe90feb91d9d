"""`clusterctl node link`: list, add and remove network links between nodes."""

from typing import TypedDict, Unpack, cast

import click

from clusterd.api.protocol import Exit, Json
from clusterd.cli.changing import Manner, MannerOptions, carry_out
from clusterd.cli.options import (
    FORMATS,
    changing_options,
    complete_nodes,
    session_options,
)
from clusterd.cli.picture import Cell, Ink, Span
from clusterd.cli.session import Session
from clusterd.cli.verb import Noun


class LinkDocument(TypedDict):
    """A network link from the responding node to a peer. `rtt` is in seconds."""

    peer: str
    address: str
    state: str
    rtt: float | None
    loss: float
    trouble: str


@click.group(cls=Noun)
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
def list_links(session: Session, name: str | None) -> int:
    """List the links from this node to the others, with latency and loss.

    Examples:
      clusterctl node link list
      clusterctl node link list node2 -o json
    """
    response = session.ask("links")
    data = response["links"] if isinstance(response, dict) else []
    known = cast("list[LinkDocument]", data)
    found = [each for each in known if name in (None, each["peer"])]
    if session.is_data:
        session.items(LinkDocument, found)
    elif found:
        header = ("TO", "ADDRESS", "STATE", "LATENCY", "LOSS", "PROBLEM")
        session.tabulate(header, [_row(each) for each in found])
    else:
        session.say("No links found.")
    return int(Exit.DONE)


def _row(each: LinkDocument) -> tuple[Cell, ...]:
    style = {"up": Ink.GOOD, "down": Ink.BAD}.get(each["state"], Ink.WARN)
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
@changing_options
@session_options()
def add(
    session: Session, name: str, address: str, **options: Unpack[MannerOptions]
) -> int:
    """Add an address at which other nodes can reach node NAME.

    Examples:
      clusterctl node link add node1 10.1.0.1
    """
    args: dict[str, Json] = {"node": name, "add": [address]}
    return carry_out(session, "node-link", args, Manner(**options))


@link.command()
@click.argument("name", shell_complete=complete_nodes)
@click.argument("address", metavar="HOST[:PORT]")
@changing_options
@session_options()
def remove(
    session: Session, name: str, address: str, **options: Unpack[MannerOptions]
) -> int:
    """Remove an address of node NAME. Its last address cannot be removed.

    Examples:
      clusterctl node link remove node1 10.1.0.1
    """
    args: dict[str, Json] = {"node": name, "remove": [address]}
    return carry_out(session, "node-link", args, Manner(**options))
