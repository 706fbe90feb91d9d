"""`clusterctl node address`: change the addresses of nodes."""

from typing import TypedDict, cast

import click

from clusterd.api.protocol import Json
from clusterd.cli.click_types import Command
from clusterd.cli.direct_changes import direct_change
from clusterd.cli.options import session_options
from clusterd.cli.session import Session

_TIMEOUT = 16.0
"""Seconds; the daemon waits half as long for quorum."""


class AddressDocument(TypedDict):
    """A node's new address; until it is `committed`, only this node knows of it."""

    name: str
    address: str
    committed: bool


class AddressesDocument(TypedDict):
    """The nodes whose addresses were given."""

    nodes: list[AddressDocument]


@click.command(cls=Command)
@click.argument("addresses", nargs=-1, required=True, metavar="NAME=HOST[:PORT]...")
@session_options()
@direct_change("set the addresses {addresses}")
def address(session: Session, addresses: tuple[str, ...]) -> None:
    """Change the IP addresses of nodes; works without quorum.

    Run it on each node that has a new address, once the machine has that address, and
    list all nodes that have moved. For a remote member's own address, run it on a full
    member. Separate the addresses of redundant links with commas.

    Examples:
      clusterctl node address node2=10.0.1.2
      clusterctl node address node1=10.0.1.1 node2=10.0.1.2 node3=10.0.1.3
    """
    args: dict[str, Json] = {"addresses": list(addresses)}
    done = cast("AddressesDocument", session.change("node-address", args, _TIMEOUT))
    if session.is_data_output:
        session.print_document(AddressesDocument, done)
        return
    for each in done["nodes"]:
        scope = "" if each["committed"] else " (not committed yet)"
        session.write(f"{each['name']} now uses {each['address']}{scope}")
    if not all(each["committed"] for each in done["nodes"]):
        session.inform(
            "run the same command on every node that has moved; each commits its own"
            " address as soon as it has quorum"
        )
