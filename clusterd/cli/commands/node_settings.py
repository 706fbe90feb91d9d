"""`clusterctl node label` and `utilization`: set a node's attributes and capacity."""

import shlex
from collections.abc import Mapping
from typing import Unpack

import click

from clusterd.api.protocol import Exit, Json
from clusterd.cli.assignments import parse_assignments
from clusterd.cli.click_types import Command
from clusterd.cli.config_changes import ConfigEditOptions, config_command, edit_config
from clusterd.cli.errors import api_error
from clusterd.cli.options import complete_nodes
from clusterd.cli.session import Session
from clusterd.config.editing.assignments import Edit, text_edits
from clusterd.config.editing.objects import UnknownObjectError, names_in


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
