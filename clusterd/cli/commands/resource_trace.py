"""`clusterctl resource trace`: what the cluster's own operations do, line by line."""

from collections.abc import Iterator
from typing import Unpack

import click

from clusterd.cli.commands.resource_edit import operation_path
from clusterd.cli.options import complete_resources, session_options
from clusterd.cli.rewriting import WritingOptions, rewrite, writing_options
from clusterd.cli.session import Session
from clusterd.cli.verb import Verb
from clusterd.config.editing.assignments import Drop, Edit, Put
from clusterd.config.editing.document import Path, YamlDocument
from clusterd.config.editing.objects import path_of

_ASKED = ("params", "trace_ra")
_FOLDER = "/var/lib/heartbeat/trace_ra"
"""Where the ClusterLabs agents write their traces."""


@click.command(cls=Verb)
@click.argument("name", shell_complete=complete_resources)
@click.argument("state", type=click.Choice(["on", "off"]))
@click.argument("operations", nargs=-1, metavar="[OPERATION]...")
@writing_options
@session_options()
def trace(
    session: Session,
    name: str,
    state: str,
    operations: tuple[str, ...],
    **options: Unpack[WritingOptions],
) -> int:
    """Turn agent tracing on or off for OPERATIONS of NAME (default: monitor).

    The ClusterLabs agents support this and write the trace on the node where they run.
    Tracing `start` restarts the resource. To trace any agent by hand, use `clusterctl
    agent trace`.

    Examples:
      clusterctl resource trace db on
      clusterctl resource trace db on start stop --dry-run
      clusterctl resource trace db off
    """

    def edit(text: str) -> Iterator[Edit]:
        path = (*path_of(text, name, "resources"), "operations")
        if state == "on":
            for each in operations or ("monitor",):
                yield Put((*operation_path(text, (*path, each)), *_ASKED), "1")
        else:
            yield from (Drop(each) for each in _traced(text, path, operations))

    code = rewrite(session, edit, options)
    if state == "on" and not options["dry_run"]:
        session.say(
            f"Traces are written to {_FOLDER} on the node that runs the resource."
        )
    return code


def _traced(text: str, path: Path, operations: tuple[str, ...]) -> Iterator[Path]:
    """Yield the paths of `trace_ra` parameters; in a list, the last one first."""
    sheet = YamlDocument.of(text)
    node = sheet.find(path)
    for entry in node.entries if node is not None else ():
        if operations and entry.key not in operations:
            continue
        several = range(len(entry.value.entries))
        places = [(*path, entry.key), *((*path, entry.key, n) for n in several)]
        for place in reversed(places):
            if sheet.find((*place, *_ASKED)) is not None:
                yield (*place, *_ASKED)
