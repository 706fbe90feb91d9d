"""`clusterctl node label` and `utilization`: what is configured of a node."""

from typing import Unpack, cast

import click

from clusterd.cli.agent_options import pairs
from clusterd.cli.options import complete_nodes, session_options
from clusterd.cli.rewriting import WritingOptions, rewrite, writing_options
from clusterd.cli.session import Session
from clusterd.cli.verb import Verb
from clusterd.config.editing.assignments import Edit, text_edits
from clusterd.config.editing.objects import UnknownObjectError, names_in


def _verb(name: str, field: str, story: str) -> click.Command:
    @click.command(cls=Verb, name=name, help=story)
    @click.argument("node", shell_complete=complete_nodes)
    @click.argument("given", nargs=-1, required=True, metavar="NAME=VALUE...")
    @writing_options
    @session_options()
    def command(
        session: Session,
        node: str,
        given: tuple[str, ...],
        **options: Unpack[WritingOptions],
    ) -> int:
        edits = list(text_edits(("nodes", node, field), pairs(given)))
        members = cast("dict[str, list[str]]", session.ask("names"))["nodes"]

        def edit(text: str) -> list[Edit]:
            known = dict.fromkeys((*members, *names_in(text, "nodes")))
            if node not in known:  # Else a typing error would be a node from now on.
                raise UnknownObjectError("node", node, tuple(known))
            return edits

        return rewrite(session, edit, options)

    return command


label = _verb(
    "label",
    "attributes",
    """Say in the configuration what NODE is; rules of constraints read it.

    What changes by the hour belongs to `node attr`. An empty value removes a label.

    Examples:
      clusterctl node label node1 rack=a4 disk=fast
      clusterctl node label node1 disk=
    """,
)
utilization = _verb(
    "utilization",
    "utilization",
    """Say how much NODE can take; resources say what they need.

    Examples:
      clusterctl node utilization node1 cpu=8 memory=64
    """,
)
