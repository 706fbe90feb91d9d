"""`clusterctl node attr`: list, set and delete node attributes."""

from typing import Unpack

import click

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
from clusterd.state.documents import AttributeDocument

VALUE_WIDTH = 60
"""Longer values are truncated in the table; `-o json` prints them in full."""

_KINDS = click.Choice(("permanent", "transient", "utilization", "private", "cluster"))


@click.group(cls=Group)
def attr() -> None:
    """List, set and delete node attributes.

    Configuration rules and promotion scores read them. Attributes set by agents are
    usually transient: they are deleted when their node goes offline.

    Examples:
      clusterctl node attr list
      clusterctl node attr set node1 rack a4
    """


@attr.command("list")
@click.argument("name", required=False, shell_complete=complete_nodes)
@click.option(
    "--kind",
    type=_KINDS,
    help="List only attributes of this kind, such as permanent or transient.",
)
@session_options(*FORMATS)
def list_attributes(session: Session, name: str | None, kind: str | None) -> None:
    """List the attributes of node NAME, or of all nodes.

    Examples:
      clusterctl node attr list
      clusterctl node attr list node1 --kind transient
    """
    known = session.query_list("attributes", "attributes", {"node": name, "kind": kind})
    found = [each for each in known if each["kind"] != "cluster" or kind]
    header, rows = ("NODE", "ATTRIBUTE", "VALUE", "KIND", "BY"), map(_row, found)
    session.print_rows(AttributeDocument, found, header, rows, "No attributes are set.")


def _row(attribute: AttributeDocument) -> tuple[Cell, ...]:
    value = attribute["value"] or ""
    if len(value) > VALUE_WIDTH:
        value = value[: VALUE_WIDTH - 1] + "…"
    author = (
        Span("pending", Style.WARN) if attribute["pending"] else attribute["author"]
    )
    return attribute["node"], attribute["name"], value, attribute["kind"], author


@attr.command("set")
@click.argument("name", shell_complete=complete_nodes)
@click.argument("attribute")
@click.argument("value")
@click.option(
    "--kind",
    type=_KINDS,
    default="permanent",
    help="Kind of attribute. permanent: kept until deleted; transient: deleted when"
    " the node goes offline; private: transient and hidden from the scheduler;"
    " utilization: a node capacity; cluster: permanent and cluster-wide.",
)
@change_command
def set_attribute(
    session: Session,
    name: str,
    attribute: str,
    value: str,
    kind: str,
    **options: Unpack[ChangeOptions],
) -> int:
    """Set an attribute of node NAME.

    Examples:
      clusterctl node attr set node1 rack a4
      clusterctl node attr set node1 maintenance-window open --kind transient
    """
    args = {"node": name, "name": attribute, "value": value, "kind": kind}
    undo = f"clusterctl node attr unset {name} {attribute} --kind {kind}"
    return run_change(session, "attribute-set", args, options, undo=undo)


@attr.command("unset")
@click.argument("name", shell_complete=complete_nodes)
@click.argument("attribute")
@click.option(
    "--kind",
    type=_KINDS,
    default="permanent",
    help="Kind of the attribute to delete, such as permanent or transient.",
)
@change_command
def unset_attribute(
    session: Session,
    name: str,
    attribute: str,
    kind: str,
    **options: Unpack[ChangeOptions],
) -> int:
    """Delete an attribute of node NAME.

    Examples:
      clusterctl node attr unset node1 rack
    """
    args = {"node": name, "name": attribute, "value": None, "kind": kind}
    return run_change(session, "attribute-set", args, options)
