"""`clusterctl node attr`: list, set and delete node attributes."""

from typing import Unpack, cast

import click

from clusterd.api.protocol import Exit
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
from clusterd.state.documents import AttributeDocument

VALUE_SHOWN = 60
"""Longer values are truncated in the table; `-o json` prints them in full."""

_KINDS = click.Choice(("permanent", "transient", "utilization", "private", "cluster"))


@click.group(cls=Noun)
def attr() -> None:
    """List, set and delete node attributes.

    Configuration rules and promotion scores read them. Attributes set by agents are
    usually transient: they are deleted when their node leaves.

    Examples:
      clusterctl node attr list
      clusterctl node attr set node1 rack a4
    """


@attr.command("list")
@click.argument("name", required=False, shell_complete=complete_nodes)
@click.option("--kind", type=_KINDS, help="Only attributes of this kind.")
@session_options(*FORMATS)
def list_attributes(session: Session, name: str | None, kind: str | None) -> int:
    """List the attributes of node NAME, or of all nodes.

    Examples:
      clusterctl node attr list
      clusterctl node attr list node1 --kind transient
    """
    response = session.ask("attributes", {"node": name, "kind": kind})
    data = response["attributes"] if isinstance(response, dict) else []
    known = cast("list[AttributeDocument]", data)
    found = [each for each in known if each["kind"] != "cluster" or kind]
    if session.is_data:
        session.items(AttributeDocument, found)
    elif found:
        header = ("NODE", "ATTRIBUTE", "VALUE", "KIND", "BY")
        session.tabulate(header, [_row(each) for each in found])
    else:
        session.say("No attributes are set.")
    return int(Exit.DONE)


def _row(attribute: AttributeDocument) -> tuple[Cell, ...]:
    value = attribute["value"] or ""
    if len(value) > VALUE_SHOWN:
        value = value[: VALUE_SHOWN - 1] + "…"
    author = Span("pending", Ink.WARN) if attribute["pending"] else attribute["author"]
    return attribute["node"], attribute["name"], value, attribute["kind"], author


@attr.command("set")
@click.argument("name", shell_complete=complete_nodes)
@click.argument("attribute")
@click.argument("value")
@click.option(
    "--kind",
    type=_KINDS,
    default="permanent",
    help="Kind of attribute, which determines its lifetime.",
)
@changing_options
@session_options()
def set_attribute(
    session: Session,
    name: str,
    attribute: str,
    value: str,
    kind: str,
    **options: Unpack[MannerOptions],
) -> int:
    """Set an attribute of node NAME.

    Examples:
      clusterctl node attr set node1 rack a4
      clusterctl node attr set node1 maintenance-window open --kind transient
    """
    args = {"node": name, "name": attribute, "value": value, "kind": kind}
    undo = f"clusterctl node attr unset {name} {attribute} --kind {kind}"
    return carry_out(session, "attribute-set", args, Manner(**options), undo=undo)


@attr.command("unset")
@click.argument("name", shell_complete=complete_nodes)
@click.argument("attribute")
@click.option(
    "--kind", type=_KINDS, default="permanent", help="Kind of attribute to delete."
)
@changing_options
@session_options()
def unset_attribute(
    session: Session,
    name: str,
    attribute: str,
    kind: str,
    **options: Unpack[MannerOptions],
) -> int:
    """Delete an attribute of node NAME.

    Examples:
      clusterctl node attr unset node1 rack
    """
    args = {"node": name, "name": attribute, "value": None, "kind": kind}
    return carry_out(session, "attribute-set", args, Manner(**options))
