"""`clusterctl node attr`, `label` and `utilization`: the attributes of nodes."""

import shlex
from collections.abc import Mapping
from typing import Unpack

import click

from clusterd.api.protocol import Exit, Json
from clusterd.cli.assignments import parse_assignments
from clusterd.cli.changes import ChangeOptions, run_change
from clusterd.cli.click_types import Command, Group
from clusterd.cli.config_apply import ConfigEditOptions, config_command
from clusterd.cli.config_changes import edit_config
from clusterd.cli.errors import api_error
from clusterd.cli.layout import Cell, Span, Style
from clusterd.cli.options import (
    FORMATS,
    change_command,
    complete_nodes,
    session_options,
)
from clusterd.cli.session import Session
from clusterd.config.editing.assignments import Edit, text_edits
from clusterd.config.editing.objects import UnknownObjectError, names_in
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


def _node_setting_command(name: str, field: str, help_text: str) -> click.Command:
    @click.command(cls=Command, name=name, help=help_text)
    @click.argument("node", shell_complete=complete_nodes)
    @click.argument("assignments", nargs=-1, required=True, metavar="NAME=VALUE...")
    @config_command
    def command(
        session: Session,
        node: str,
        assignments: tuple[str, ...],
        **options: Unpack[ConfigEditOptions],
    ) -> int:
        values = parse_assignments(assignments)
        edits = list(text_edits(("nodes", node, field), values))
        if field == "attributes":
            _refuse_token_labels(session, node, values)
        members = session.query_list("names", "nodes")

        def edit(text: str) -> list[Edit]:
            known = dict.fromkeys((*members, *names_in(text, "nodes")))
            if node not in known:  # Otherwise a typo would add a node.
                raise UnknownObjectError("node", node, tuple(known))
            return edits

        return edit_config(session, edit, options)

    return command


def _refuse_token_labels(
    session: Session, node: str, labels: Mapping[str, str]
) -> None:
    """Refuse a label of a remote member that a permanent attribute would override.

    The labels of a join token are such attributes. An ineffective change would leave
    the member with the resources and secrets that the old value selects it for.
    """
    members = session.query_list("members", "members")
    if not any(each["name"] == node and each.get("remote") for each in members):
        return
    args: dict[str, Json] = {"node": node, "kind": "permanent"}
    for each in session.query_list("attributes", "attributes", args):
        name, old = each["name"], each["value"]
        if (new := labels.get(name, old)) == old:
            continue
        text = (
            f"{name}={old} is a permanent attribute of {node} (from its join token or"
            " `node attr set`), and overrides a label in the configuration"
        )
        hint = f"clusterctl node attr set {node} {name} {shlex.quote(new)}"
        if not new:
            hint = f"clusterctl node attr unset {node} {name} --kind permanent"
        raise api_error("E-USAGE", text, hint, Exit.USAGE)


label = _node_setting_command(
    "label",
    "attributes",
    """Set labels (node attributes in the configuration) of NODE, for use in rules.

    An empty value removes a label. For values that change often, use `node attr`.
    Labels from a join token are permanent attributes; change those with `node attr`.

    Examples:
      clusterctl node label node1 rack=a4 disk=fast
      clusterctl node label node1 disk=
    """,
)
utilization = _node_setting_command(
    "utilization",
    "utilization",
    """Set the capacity of NODE, such as CPUs or memory, for resource placement.

    Examples:
      clusterctl node utilization node1 cpu=8 memory=64
    """,
)
